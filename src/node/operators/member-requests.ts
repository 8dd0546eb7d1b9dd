// Requests of operators to add, remove or move a member. Any node accepts them. It reads, so that it judges by the
// present members; asks who is at the address; asks the leader; and sees in the log that the change is committed.
//
// What may pass by itself is tried again for a while: a node that is still starting, a change of leader, the change of
// another operator. Repeating a request has no further effect.
import type { ChangeRefused, ChangeRequest } from '../../codec/member-frame.ts'
import type { ClusterId, NodeId } from '../../base/ids.ts'
import { usedBytes } from '../../lockfsm/state/footprint.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { since } from '../../lockfsm/state/version.ts'
import { committedConfiguration, memberIn } from '../../raft/configuration.ts'
import type { Configuration } from '../../raft/entry.ts'
import type { MemberChange } from '../../raft/input.ts'
import type { RaftState } from '../../raft/state.ts'
import type { ReadRequest } from '../calls/read-rounds.ts'
import type { Host } from '../host/host.ts'
import type { Peers } from '../links/peers.ts'
import { whyUnfit } from '../membership/fitness.ts'
import type { Programs } from '../membership/programs.ts'
import type { Roster } from '../membership/roster.ts'

/** For how long a refusal that may pass is not final, and the pause before the next attempt. */
const patienceMs = 1500
const pauseMs = 100
/** After this time without an answer, the outcome is unknown. Clients give up a node that is silent for longer. */
const changeWaitMs = 3200

export type MemberRequest = { readonly member: NodeId; readonly isForced: boolean } & (
  | { readonly kind: 'add' | 'move'; readonly address: string }
  | { readonly kind: 'remove' }
)

/** All but the first two mean that nothing was done. */
export type MemberResult =
  | { readonly kind: 'done'; readonly isChanged: boolean }
  | { readonly kind: 'unknown' }
  | { readonly kind: 'oldVersion' }
  | { readonly kind: 'addressTaken'; readonly by: NodeId }
  | { readonly kind: 'unfit'; readonly why: string }
  | { readonly kind: ChangeRefused['reason']; readonly silent?: readonly NodeId[] }

const passing: readonly MemberResult['kind'][] = [
  'unfit',
  'notLeader',
  'transferring',
  'takingOver',
  'underWay',
  'removeFirst',
  'noMajority',
]

export interface MemberRequestsParts {
  readonly self: NodeId
  readonly clusterId: ClusterId
  readonly host: Host
  readonly raft: RaftState
  readonly lock: LockState
  readonly roster: Pick<Roster, 'committed'>
  readonly peers: Pick<Peers, 'inquire'>
  readonly programs: Pick<Programs, 'isFirstRaiseAhead'>
  read(request: ReadRequest): void
  /** Returns false if there is no leader to ask. */
  askLeader(request: ChangeRequest): boolean
}

interface Call {
  readonly request: MemberRequest
  readonly done: (result: MemberResult) => void
  readonly begunAt: number
  /** What a leader was asked and has not refused. */
  asked: ChangeRequest | null
  /** What was last asked, refused or not. Another operator may have it done meanwhile. */
  change: MemberChange | null
}

export class MemberRequests {
  readonly #parts: MemberRequestsParts
  readonly #calls = new Set<Call>()

  constructor(parts: MemberRequestsParts) {
    this.#parts = parts
  }

  begin(request: MemberRequest, done: (result: MemberResult) => void): void {
    const call: Call = { request, done, begunAt: this.#parts.host.now(), asked: null, change: null }
    this.#calls.add(call)
    this.#attempt(call)
  }

  refused({ id, reason, silent }: ChangeRefused): void {
    const call = [...this.#calls].find(({ asked }) => asked?.id === id)
    if (call === undefined) return
    call.asked = null
    // The members have changed since we read them, perhaps in the very way that is asked for.
    const isOvertaken = reason === 'alreadyMember' || reason === 'unknownMember'
    this.#refuse(call, { kind: isOvertaken ? 'underWay' : reason, silent })
  }

  turn(now: number): void {
    for (const call of this.#calls) {
      if (call.asked !== null && isDone(call.asked.change, committedConfiguration(this.#parts.raft)))
        this.#settle(call, { kind: 'done', isChanged: true })
      else if (now - call.begunAt >= changeWaitMs) this.#giveUp(call)
    }
  }

  /** To be called when this node learns that it was removed. Its own log may never say so. */
  removed(): void {
    for (const call of this.#calls) {
      const { kind, member } = call.request
      if (kind === 'remove' && member === this.#parts.self) this.#settle(call, { kind: 'done', isChanged: true })
    }
  }

  stop(): void {
    for (const call of this.#calls) this.#giveUp(call)
  }

  #attempt(call: Call): void {
    if (!this.#calls.has(call)) return
    this.#parts.read({ ready: () => this.#examine(call), noLeader: () => this.#giveUp(call) })
  }

  #examine(call: Call): void {
    const { lock, roster, peers, programs, clusterId } = this.#parts
    const { request } = call
    const { member } = request
    const members = roster.committed()
    const known = memberIn(members, member)
    if (lock.version < since.memberChanges)
      return this.#refuse(call, { kind: programs.isFirstRaiseAhead(lock.version) ? 'takingOver' : 'oldVersion' })
    if (call.change?.kind === 'remove') return this.#ask(call, call.change)
    if (request.kind === 'remove') {
      if (known === null) return this.#refuse(call, { kind: 'unknownMember' })
      return this.#ask(call, { kind: 'remove', member, diskId: known.diskId })
    }
    const { kind, address, isForced } = request
    if (kind === 'move' && known === null) return this.#refuse(call, { kind: 'unknownMember' })
    if (kind === 'add' && known !== null && known.address !== address)
      return this.#refuse(call, { kind: 'alreadyMember' })
    const tenant = members.find((other) => other.id !== member && other.address === address)
    if (tenant !== undefined) return this.#refuse(call, { kind: 'addressTaken', by: tenant.id })
    if (kind === 'move' && known !== null && isForced)
      return this.#ask(call, { kind, member, diskId: known.diskId, address })
    peers.inquire({ node: member, address }, (found) => {
      if (found.kind === 'noAnswer')
        return this.#refuse(call, { kind: 'unfit', why: `no node answers at ${address}: ${found.why}` })
      if (kind === 'add' && known !== null) {
        const isSame = found.diskId === known.diskId
        return this.#settle(call, isSame ? { kind: 'done', isChanged: false } : { kind: 'alreadyMember' })
      }
      const needs = { version: lock.version, neededBytes: usedBytes(lock) }
      const why = whyUnfit(found, { member, diskId: known?.diskId ?? null, clusterId, ...needs })
      if (why === null) this.#ask(call, { kind, member, diskId: found.diskId, address })
      else this.#refuse(call, { kind: 'unfit', why: `the node at ${address} ${why}` })
    })
  }

  #ask(call: Call, change: MemberChange): void {
    if (!this.#calls.has(call)) return
    if (isDone(change, committedConfiguration(this.#parts.raft)))
      return this.#settle(call, { kind: 'done', isChanged: false })
    call.change = change
    // Random, so that the refusal of an earlier process's request is not taken for that of ours (B71).
    const id = Math.floor(this.#parts.host.random() * 2 ** 48)
    const asked: ChangeRequest = { kind: 'changeRequest', id, change, isForced: call.request.isForced }
    if (this.#parts.askLeader(asked)) call.asked = asked
    else this.#refuse(call, { kind: 'notLeader' })
  }

  #refuse(call: Call, result: MemberResult): void {
    const { host } = this.#parts
    if (passing.includes(result.kind) && host.now() - call.begunAt < patienceMs)
      host.setTimer(pauseMs, () => this.#attempt(call))
    else this.#settle(call, result)
  }

  #giveUp(call: Call): void {
    this.#settle(call, { kind: call.asked === null ? 'notLeader' : 'unknown' })
  }

  #settle(call: Call, result: MemberResult): void {
    if (this.#calls.delete(call)) call.done(result)
  }
}

function isDone(change: MemberChange, members: Configuration): boolean {
  const member = memberIn(members, change.member)
  if (member?.diskId !== change.diskId) return change.kind === 'remove'
  return change.kind === 'add' || (change.kind === 'move' && member.address === change.address)
}
