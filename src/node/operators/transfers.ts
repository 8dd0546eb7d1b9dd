// Operator requests to transfer leadership. The Raft core performs the transfer. A request completes as soon as this
// node learns of a matching new leader, whatever caused the change.
import type { NodeId } from '../../base/ids.ts'
import { noLeaderAfterMs } from '../../base/timeouts.ts'
import type { RejectTransfer } from '../../raft/effect.ts'
import type { Fitness } from '../health/fitness.ts'
import { OperatorRequests } from './requests.ts'
import type { OperatorDeps, PendingRequest, RequestPolicy } from './requests.ts'

type TransferResult = 'done' | 'noLeader' | 'unknownMember' | 'timedOut'

export interface TransferCall {
  /** Null lets the leader choose. */
  readonly to: NodeId | null
  done(result: TransferResult): void
}

export type TransfersDeps = OperatorDeps & { readonly fitness: Pick<Fitness, 'successor'> }

/** A request's `sent` is the leader that it was sent to. */
export class Transfers extends OperatorRequests<TransferResult, TransferCall, NodeId, TransfersDeps> {
  protected readonly policy: RequestPolicy<TransferResult> = {
    timeoutMs: noLeaderAfterMs,
    noLeader: 'noLeader',
    unknown: 'timedOut',
  }

  protected attempt(request: PendingRequest<TransferCall, NodeId>): TransferResult | null {
    const { to } = request.call
    if (to !== null && !this.deps.core.raft.voters.includes(to)) return 'unknownMember'
    const leader = this.deps.leader()
    if (to !== null && to === leader) return 'done'
    if (leader !== null) this.#send(request, leader)
    return null
  }

  /** Completes the requests that the new leader satisfies, and sends it those that have waited for a leader. */
  leaderChanged(leader: NodeId): void {
    for (const request of [...this.pending].filter(({ isReading }) => !isReading)) {
      const { call, sent } = request
      if (call.to === leader || (call.to === null && sent !== null && sent !== leader)) this.settle(request, 'done')
      else if (sent === null) this.#send(request, leader)
    }
  }

  /** Handles a request that was sent to this node as the leader. */
  receive(to: NodeId | null): void {
    const { core, fitness } = this.deps
    const { role } = core.raft
    if (role.kind !== 'leader') return
    const requested = role.transfer?.isRequested === true ? role.transfer.to : null
    core.receive({ kind: 'transferLeadership', to: to ?? requested ?? fitness.successor() })
  }

  /** Handles the Raft core's rejection of a transfer. */
  rejected(reason: RejectTransfer['reason']): void {
    this.deps.host.report({ level: 'info', message: `leadership was not transferred: ${reason}` })
    // If this node no longer leads, the next leader change decides the requests.
    if (reason !== 'notLeader') this.#timeOutAll()
  }

  override stop(): void {
    this.#timeOutAll()
    super.stop()
  }

  #timeOutAll(): void {
    this.settleAll('timedOut', ({ isReading }) => !isReading)
  }

  #send(request: PendingRequest<TransferCall, NodeId>, leader: NodeId): void {
    request.sent = leader
    this.deps.send(leader, { kind: 'transferRequest', to: request.call.to })
  }
}
