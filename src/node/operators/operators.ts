// Everything that operators ask of a replica: leadership transfers, disk replacements, membership changes, upgrades and
// the status of the members. Each request works at any node. This class routes calls and frames to their components.
import { unreachable } from '../../base/assert.ts'
import type { NodeId } from '../../base/ids.ts'
import type { Frame } from '../../codec/frame.ts'
import type { StatusFrame } from '../../codec/status-frame.ts'
import { Finalizations } from './finalizations.ts'
import type { FinalizeCall } from './finalizations.ts'
import { MemberRequests } from './member-requests.ts'
import type { MemberRequest, MemberRequestsDeps, MemberResult } from './member-requests.ts'
import { MemberStatuses } from './member-statuses.ts'
import type { MemberStatusesDeps } from './member-statuses.ts'
import { Replacements } from './replacements.ts'
import type { ReplaceCall } from './replacements.ts'
import { Transfers } from './transfers.ts'
import type { TransferCall, TransfersDeps } from './transfers.ts'

type RequestKind = 'transferRequest' | 'replaceRequest' | 'replaceRefused' | 'raiseRequest' | 'changeRefused'
type OperatorFrame = Extract<Frame, { kind: RequestKind }> | StatusFrame

export type OperatorsDeps = MemberRequestsDeps &
  MemberStatusesDeps &
  TransfersDeps & { readonly isStopping: () => boolean }

export class Operators {
  readonly transfers: Transfers
  readonly replacements: Replacements
  readonly memberRequests: MemberRequests
  readonly statuses: MemberStatuses
  readonly #finalizations: Finalizations
  readonly #components: readonly { turn(now: number): void; stop(): void }[]
  readonly #isStopping: () => boolean

  constructor(deps: OperatorsDeps) {
    this.transfers = new Transfers(deps)
    this.replacements = new Replacements(deps)
    this.memberRequests = new MemberRequests(deps)
    this.statuses = new MemberStatuses(deps)
    this.#finalizations = new Finalizations(deps)
    this.#components = [this.transfers, this.replacements, this.#finalizations, this.memberRequests, this.statuses]
    this.#isStopping = deps.isStopping
  }

  /** Transfers leadership. */
  transfer(call: TransferCall): void {
    if (this.#isStopping()) call.done('noLeader')
    else this.transfers.begin(call)
  }

  /** Replaces the disk of a member. */
  replace(call: ReplaceCall): void {
    if (this.#isStopping()) call.done('noLeader')
    else this.replacements.begin(call)
  }

  /** Adds, removes or moves a member. */
  changeMembers(request: MemberRequest, done: (result: MemberResult) => void): void {
    this.memberRequests.begin({ request, done })
  }

  /** Upgrades the cluster to the newest version that all its members support. */
  finalize(call: FinalizeCall): void {
    if (this.#isStopping()) call.done({ kind: 'noLeader' })
    else this.#finalizations.begin(call)
  }

  receive(from: NodeId, frame: OperatorFrame): void {
    switch (frame.kind) {
      case 'transferRequest':
        return this.transfers.receive(frame.to)
      case 'replaceRequest':
        return this.replacements.receive(from, frame)
      case 'replaceRefused':
        return this.replacements.rejected(from, frame, frame.reason)
      case 'raiseRequest':
        return this.#finalizations.receive(frame)
      case 'changeRefused':
        return this.memberRequests.rejected(frame)
      case 'statusRequest':
      case 'statusDetails':
        return this.statuses.receive(from, frame)
      default:
        return unreachable(frame)
    }
  }

  turn(now: number): void {
    for (const component of this.#components) component.turn(now)
  }

  /** Responds to all open requests. */
  stop(): void {
    for (const component of this.#components) component.stop()
  }
}
