// Operator requests to add, remove or move a member. The node checks the request against the current membership after
// a read barrier, probes the node at the given address, sends the change to the leader, and waits until it is committed.
//
// Transient rejections are retried: the new node may still be starting, the leader may change, or another change may
// be in progress. Requests are idempotent.
import type { ChangeRejection, ChangeRequest } from '../../codec/member-frame.ts'
import type { NodeId } from '../../base/ids.ts'
import { memberChangeWaitMs } from '../../base/timeouts.ts'
import { usedBytes } from '../../lockfsm/state/usage.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import { committedConfiguration, memberIn } from '../../raft/configuration.ts'
import type { Configuration } from '../../raft/entry.ts'
import type { MemberChange } from '../../raft/input.ts'
import type { Peers } from '../links/peers.ts'
import { checkNode } from '../membership/new-member-check.ts'
import type { Roster } from '../membership/roster.ts'
import { OperatorRequests } from './requests.ts'
import type { OperatorDeps, PendingRequest, RequestPolicy } from './requests.ts'

export type MemberRequest = { readonly member: NodeId; readonly isForced: boolean } & (
  | { readonly kind: 'add' | 'move'; readonly address: string }
  | { readonly kind: 'remove' }
)

/** Every kind except `done` and `unknown` means that nothing was changed. */
export type MemberResult =
  | { readonly kind: 'done'; readonly isChanged: boolean }
  | { readonly kind: 'unknown' }
  | { readonly kind: 'addressTaken'; readonly by: NodeId }
  | { readonly kind: 'unfit'; readonly why: string }
  | { readonly kind: ChangeRejection['reason']; readonly silent?: readonly NodeId[] }

const transientKinds: readonly MemberResult['kind'][] = [
  'unfit',
  'notLeader',
  'transferring',
  'takingOver',
  'underWay',
  'removeFirst',
  'noMajority',
]

export interface MemberRequestsDeps extends OperatorDeps {
  readonly roster: Pick<Roster, 'committed'>
  readonly peers: Pick<Peers, 'inquire'>
  readonly wake: () => void
}

interface MemberCall {
  readonly request: MemberRequest
  readonly done: (result: MemberResult) => void
  /** The change last sent, even if it was rejected. Another operator may complete the same change before the retry. */
  change?: MemberChange
}

type Pending = PendingRequest<MemberCall, ChangeRequest>

export class MemberRequests extends OperatorRequests<MemberResult, MemberCall, ChangeRequest, MemberRequestsDeps> {
  protected readonly policy: RequestPolicy<MemberResult> = {
    timeoutMs: memberChangeWaitMs,
    noLeader: { kind: 'notLeader' },
    unknown: { kind: 'unknown' },
    readsFirst: true,
    isTransient: ({ kind }) => transientKinds.includes(kind),
  }

  rejected({ id, reason, silent }: ChangeRejection): void {
    const pending = [...this.pending].find(({ sent }) => sent?.id === id)
    // The membership has changed since the read barrier, possibly in the requested way, so check again.
    const isOutdated = reason === 'alreadyMember' || reason === 'unknownMember'
    if (pending !== undefined) this.settleOrRetry(pending, { kind: isOutdated ? 'underWay' : reason, silent })
  }

  /** Completes requests to remove this node, when a peer reports its removal. That entry may never reach its log. */
  removed(): void {
    this.settleAll(
      { kind: 'done', isChanged: true },
      ({ call: { request } }) => request.kind === 'remove' && request.member === this.deps.self,
    )
  }

  protected override poll({ change }: ChangeRequest): MemberResult | null {
    return isDone(change, committedConfiguration(this.deps.core.raft)) ? { kind: 'done', isChanged: true } : null
  }

  protected attempt(pending: Pending): MemberResult | null {
    const { table, roster, peers, clusterId } = this.deps
    const { request, change } = pending.call
    const { member } = request
    const members = roster.committed()
    const known = memberIn(members, member)
    if (table.version < oldestServedVersion) return { kind: 'takingOver' }
    if (change?.kind === 'remove') return this.#send(pending, change)
    if (request.kind === 'remove') {
      if (known === null) return { kind: 'unknownMember' }
      return this.#send(pending, { kind: 'remove', member, diskId: known.diskId })
    }
    const { kind, address, isForced } = request
    if (kind === 'move' && known === null) return { kind: 'unknownMember' }
    if (kind === 'add' && known !== null && known.address !== address) return { kind: 'alreadyMember' }
    const occupant = members.find((other) => other.id !== member && other.address === address)
    if (occupant !== undefined) return { kind: 'addressTaken', by: occupant.id }
    if (kind === 'move' && known !== null && isForced)
      return this.#send(pending, { kind, member, diskId: known.diskId, address })
    peers.inquire({ node: member, address }, (found) => {
      const end = (result: MemberResult | null): void => {
        if (result !== null) this.settleOrRetry(pending, result)
      }
      if (found.kind === 'noAnswer') return end({ kind: 'unfit', why: `no node responds at ${address}: ${found.why}` })
      if (kind === 'add' && known !== null)
        return end(found.diskId === known.diskId ? { kind: 'done', isChanged: false } : { kind: 'alreadyMember' })
      const needs = { version: table.version, neededBytes: usedBytes(table) }
      const why = checkNode(found, { member, diskId: known?.diskId ?? null, clusterId, ...needs })
      if (why !== null) end({ kind: 'unfit', why: `the node at ${address} ${why}` })
      else if (this.pending.has(pending)) end(this.#send(pending, { kind, member, diskId: found.diskId, address }))
    })
    return null
  }

  #send(pending: Pending, change: MemberChange): MemberResult | null {
    const { self, host, core, isConnected, send, wake } = this.deps
    if (isDone(change, committedConfiguration(core.raft))) return { kind: 'done', isChanged: false }
    pending.call.change = change
    // A random id, so that a rejection meant for an earlier process of this node matches no request (B71).
    const id = Math.floor(host.random() * 2 ** 48)
    const leader = this.deps.leader()
    if (leader === null || (leader !== self && !isConnected(leader))) return { kind: 'notLeader' }
    pending.sent = { kind: 'changeRequest', id, change, isForced: pending.call.request.isForced }
    send(leader, pending.sent)
    wake()
    return null
  }
}

function isDone(change: MemberChange, members: Configuration): boolean {
  const member = memberIn(members, change.member)
  if (member?.diskId !== change.diskId) return change.kind === 'remove'
  return change.kind === 'add' || (change.kind === 'move' && member.address === change.address)
}
