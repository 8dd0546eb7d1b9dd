// Membership changes on the leader: promotes learners and appends the changes that operators request. The Raft core
// rejects unsafe changes (raft/member-changes.ts). This file also rejects safe changes that endanger availability:
// those that leave the responsive voters without a quorum, or with less margin than necessary. A voter counts as
// responsive only if it responds after the request, because a host that just lost power was still heard recently.
import type { Member } from '../../raft/entry.ts'
import type { Progress } from '../../raft/progress.ts'
import type { ChangeRejection, ChangeRequest } from '../../codec/member-frame.ts'
import type { Index, NodeId } from '../../base/ids.ts'
import type { RejectChange } from '../../raft/effect.ts'
import type { MemberChange } from '../../raft/input.ts'
import { whyNotChange } from '../../raft/member-changes.ts'
import { isInContact } from '../../raft/voter-disks.ts'
import { isQuorum } from '../../raft/quorum.ts'
import type { RaftState } from '../../raft/state.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { Roster } from './roster.ts'

/** How long voters have to respond to a heartbeat, in addition to a round trip. */
const responseTimeoutMs = 400

export interface ReconfigurationDeps {
  readonly core: RaftDriver
  readonly roster: Pick<Roster, 'committed'>
  /** Whether the member is connected and needs no snapshot. */
  isAvailable(member: NodeId): boolean
  /** The time that slow links add to a response. */
  allowanceMs(): number
  reject(to: NodeId, rejection: ChangeRejection): void
}

interface PendingChange {
  readonly from: NodeId
  readonly request: ChangeRequest
  /** The heartbeat round and commit index on arrival. Voters must acknowledge a later round and that index. */
  readonly round: number
  readonly commitIndex: Index
  readonly until: number
}

export class Reconfiguration {
  readonly #deps: ReconfigurationDeps
  readonly #promotions = new LearnerPromotion(() => this.#deps.allowanceMs())
  #pending: readonly PendingChange[] = []

  constructor(deps: ReconfigurationDeps) {
    this.#deps = deps
  }

  receive(from: NodeId, request: ChangeRequest): void {
    const { role, commitIndex, now, options } = this.#deps.core.raft
    const round = role.kind === 'leader' ? role.rounds.current : 0
    this.#pending = [
      ...this.#pending,
      {
        from,
        request,
        round,
        commitIndex,
        until: now + 2 * options.heartbeatMs + responseTimeoutMs + this.#deps.allowanceMs(),
      },
    ]
  }

  turn(now: number): void {
    const { raft } = this.#deps.core
    if (this.#pending.length > 0) this.#pending = this.#pending.filter((pending) => !this.#decide(pending, now))
    const learner = this.#promotions.due(
      raft,
      now,
      (member) => this.#deps.isAvailable(member) && isInContact(raft, member, now - this.#deps.allowanceMs()),
    )
    if (learner !== null) this.#append({ kind: 'promote', member: learner.id, diskId: learner.diskId }, now)
  }

  /** Appends or rejects the change. Returns false to keep waiting for voters to respond. */
  #decide({ from, request, round, commitIndex, until }: PendingChange, now: number): boolean {
    const { raft } = this.#deps.core
    const { id, change, isForced } = request
    const silent = raft.voters.filter((voter) => {
      const progress = raft.role.kind === 'leader' ? raft.role.progress.get(voter) : undefined
      if (progress === undefined) return false
      return progress.roundAnswered <= round || progress.voterMatchIndex < commitIndex || !this.#deps.isAvailable(voter)
    })
    const unsafe = whyNotChange(raft, change)
    const risk = isForced ? null : availabilityRisk(raft, change, silent)
    if (unsafe === null && risk !== null && now < until) return false
    const reason = unsafe ?? risk ?? this.#append(change, now)
    if (reason !== null) this.#deps.reject(from, { kind: 'changeRefused', id, reason, silent })
    return true
  }

  #append(change: MemberChange, now: number): RejectChange['reason'] | null {
    const { core, roster } = this.#deps
    const addresses = new Map(
      roster.committed().flatMap(({ id, address }) => (address === null ? [] : [[id, address]])),
    )
    return core.changeMembers({ change, addresses }, now)
  }
}

function availabilityRisk(
  { voters }: RaftState,
  { kind, member }: MemberChange,
  silent: readonly NodeId[],
): ChangeRejection['reason'] | null {
  // Adding a voter while one is down only raises the quorum: three of four must respond instead of two of three.
  if (kind === 'add' && silent.length > 0) return 'removeFirst'
  if (kind !== 'remove' || !voters.includes(member)) return null
  const left = voters.filter((voter) => voter !== member)
  return isQuorum({ voters: left }, new Set(left.filter((voter) => !silent.includes(voter)))) ? null : 'noMajority'
}

const roundsNeeded = 2

interface CatchUpRound {
  /** How many consecutive rounds the learner passed before this one. */
  readonly passed: number
  readonly target: Index
  readonly endsAt: number
}

/**
 * Decides when a learner becomes a voter (thesis §4.2.1). In each round the leader notes its commit index, and checks
 * an election timeout and a round trip later whether the learner has reached it. A learner that passes consecutive
 * rounds without losing contact will not delay commits. One that keeps disconnecting is never promoted (B96).
 */
class LearnerPromotion {
  /** Keyed by the learner's Progress object, so that the rounds restart with each new term or disk. */
  readonly #rounds = new WeakMap<Progress, CatchUpRound>()
  /** Each learner's latest `contactAt`, and when the leader first saw it. */
  readonly #responses = new WeakMap<Progress, { readonly contactAt: number; readonly seenAt: number }>()
  readonly #allowanceMs: () => number

  constructor(allowanceMs: () => number) {
    this.#allowanceMs = allowanceMs
  }

  /** Returns a learner that is ready for promotion, or null. Call in every turn. */
  due(raft: RaftState, now: number, isResponsive: (member: NodeId) => boolean): Member | null {
    const { role, configuration, voters } = raft
    if (role.kind !== 'leader' || voters.length === configuration.length) return null
    let due: Member | null = null
    for (const member of configuration) {
      const progress = role.progress.get(member.id)
      if (!member.isLearner || progress === undefined) continue
      if (this.#silentMs(progress, now) >= raft.options.electionTimeoutMinMs || !isResponsive(member.id))
        this.#rounds.delete(progress)
      else if (this.#passed(raft, progress, now) >= roundsNeeded) due ??= member
    }
    return due
  }

  /**
   * The time since the learner's last response arrived. Outages inflate the measured round trip just as distance does, but
   * only outages leave gaps between the responses.
   */
  #silentMs(progress: Progress, now: number): number {
    const last = this.#responses.get(progress)
    if (last?.contactAt === progress.contactAt) return now - last.seenAt
    this.#responses.set(progress, { contactAt: progress.contactAt, seenAt: now })
    return 0
  }

  #passed({ commitIndex, options }: RaftState, progress: Progress, now: number): number {
    const round = this.#rounds.get(progress)
    if (round !== undefined && now < round.endsAt) return round.passed
    const passed = round !== undefined && progress.voterMatchIndex >= round.target ? round.passed + 1 : 0
    this.#rounds.set(progress, {
      passed,
      target: commitIndex,
      endsAt: now + options.electionTimeoutMinMs + this.#allowanceMs(),
    })
    return passed
  }
}
