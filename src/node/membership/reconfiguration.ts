// What the leader does about members: it promotes learners, and appends the changes that operators ask for. The core
// refuses what is unsafe (raft/member-changes.ts). Here is what is safe but unwise: changes after which the voters that
// answer are no majority, or a scarcer one than they need be. Only answers that come after the request count: a
// host that has just lost power was heard a moment ago.
import type { ChangeRefused, ChangeRequest } from '../../codec/member-frame.ts'
import type { Index, NodeId } from '../../base/ids.ts'
import type { RefuseChange } from '../../raft/effect.ts'
import type { MemberChange } from '../../raft/input.ts'
import { whyNotChange } from '../../raft/member-changes.ts'
import { isHeard } from '../../raft/members.ts'
import { isQuorum } from '../../raft/quorum.ts'
import type { RaftState } from '../../raft/state.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import { Promotions } from './promotions.ts'
import type { Roster } from './roster.ts'

/** How long voters have to answer, once a heartbeat has asked them. */
const answerMs = 400

export interface ReconfigurationParts {
  readonly core: RaftDriver
  readonly roster: Pick<Roster, 'committed'>
  /** Whether there is a link to the member, and it needs no snapshot. */
  isAvailable(member: NodeId): boolean
  refuse(to: NodeId, refusal: ChangeRefused): void
}

interface Pending {
  readonly from: NodeId
  readonly request: ChangeRequest
  /** The newest heartbeat round and the commit index when it came. Voters must get beyond the one, and up to the other. */
  readonly round: number
  readonly commitIndex: Index
  readonly until: number
}

export class Reconfiguration {
  readonly #parts: ReconfigurationParts
  readonly #promotions = new Promotions()
  #pending: readonly Pending[] = []

  constructor(parts: ReconfigurationParts) {
    this.#parts = parts
  }

  receive(from: NodeId, request: ChangeRequest): void {
    const { role, commitIndex, now, options } = this.#parts.core.raft
    const round = role.kind === 'leader' ? role.rounds.current : 0
    this.#pending = [
      ...this.#pending,
      { from, request, round, commitIndex, until: now + 2 * options.heartbeatMs + answerMs },
    ]
  }

  turn(now: number): void {
    const { raft } = this.#parts.core
    if (this.#pending.length > 0) this.#pending = this.#pending.filter((pending) => !this.#decide(pending, now))
    const learner = this.#promotions.due(
      raft,
      now,
      (member) => this.#parts.isAvailable(member) && isHeard(raft, member, now),
    )
    if (learner !== null) this.#append({ kind: 'promote', member: learner.id, diskId: learner.diskId }, now)
  }

  /** Appends the change or refuses it. Returns false if voters may still answer. */
  #decide({ from, request, round, commitIndex, until }: Pending, now: number): boolean {
    const { raft } = this.#parts.core
    const { id, change, isForced } = request
    const silent = raft.voters.filter((voter) => {
      const progress = raft.role.kind === 'leader' ? raft.role.progress.get(voter) : undefined
      if (progress === undefined) return false
      return (
        progress.roundAnswered <= round || progress.voterMatchIndex < commitIndex || !this.#parts.isAvailable(voter)
      )
    })
    const unsafe = whyNotChange(raft, change)
    const unwise = isForced ? null : whyUnwise(raft, change, silent)
    if (unsafe === null && unwise !== null && now < until) return false
    const reason = unsafe ?? unwise ?? this.#append(change, now)
    if (reason !== null) this.#parts.refuse(from, { kind: 'changeRefused', id, reason, silent })
    return true
  }

  #append(change: MemberChange, now: number): RefuseChange['reason'] | null {
    const { core, roster } = this.#parts
    const addresses = new Map(
      roster.committed().flatMap(({ id, address }) => (address === null ? [] : [[id, address]])),
    )
    return core.changeMembers({ change, addresses }, now)
  }
}

function whyUnwise(
  { voters }: RaftState,
  { kind, member }: MemberChange,
  silent: readonly NodeId[],
): ChangeRefused['reason'] | null {
  // Beside a dead voter a new one only raises the majority: three of four must answer, where two of three would do.
  if (kind === 'add' && silent.length > 0) return 'removeFirst'
  if (kind !== 'remove' || !voters.includes(member)) return null
  const left = voters.filter((voter) => voter !== member)
  return isQuorum({ voters: left }, new Set(left.filter((voter) => !silent.includes(voter)))) ? null : 'noMajority'
}
