// Invariants that span several members (C01, C03-C08, C15 and C27 of test/CATALOGUE.md). They are checked in every
// cluster state, against everything committed on the path to it. They depend only on each member's `MemberSummary`, so
// each combination of summaries is checked once.
import { assert } from '../../src/base/assert.ts'
import type { DiskId, Index, NodeId, Term } from '../../src/base/ids.ts'
import type { Entry } from '../../src/raft/entry.ts'
import { currentDisk } from '../../src/raft/voter-disks.ts'
import { majority } from '../../src/raft/quorum.ts'
import type { Leader } from '../../src/raft/state.ts'
import { bootstrappedWith } from '../support/raft/bootstrap.ts'
import { namingIn, votersAfter } from '../support/raft/log-image.ts'
import { Interned } from './interned.ts'
import type { LedgerState, CommitHistory } from './ledger.ts'
import { isSameUpTo } from './member-checks.ts'
import { logOf } from './member.ts'
import type { Disk, Member } from './member.ts'
import { allMembers, renamed, self, rotatedBy } from './symmetry.ts'
import { PairCache } from './pair-cache.ts'
import { Rows } from './rows.ts'

/** The part of a member's state that cluster-wide invariants depend on. */
interface MemberSummary {
  /** The in-memory log, including compacted entries. */
  readonly log: readonly Entry[]
  readonly disk: Disk
  readonly lost: readonly Disk[]
  readonly commitIndex: Index
  readonly led: readonly Term[]
  readonly readAt: Index | null
  readonly leads: { readonly term: Term; readonly beliefs: readonly FollowerProgress[] } | null
}

/** A leader's view of a follower's log: the reported match index, and the one that counts toward commits. */
interface FollowerProgress {
  readonly of: NodeId
  /** The follower's disk according to the leader's configuration. */
  readonly disk: DiskId | null
  readonly matchIndex: Index
  readonly voterMatchIndex: Index
}

/** Checks the cluster-wide invariants, skipping combinations that it has already checked. */
export class ClusterChecks {
  readonly #summaries = new Interned<MemberSummary>()
  readonly #pasts = new Interned<CommitHistory>()
  readonly #summaryOf: PairCache
  readonly #pastOf: PairCache
  readonly #checked = new Rows(4)
  readonly #combination = new Int32Array(4)

  constructor(members: Interned<Member>, pages: Interned<LedgerState>) {
    this.#summaryOf = new PairCache((member, place) =>
      this.#summaries.numberOf(renamed(summaryOf(members.at(member)), rotatedBy(place))),
    )
    this.#pastOf = new PairCache((page) => this.#pasts.numberOf(pages.at(page).past))
  }

  /** Checks a state given as the interned numbers of its three members, in ring order, and of its ledger state. */
  check(first: number, second: number, third: number, page: number): void {
    const combination = this.#combination
    combination[0] = this.#summaryOf.of(first, 0)
    combination[1] = this.#summaryOf.of(second, 1)
    combination[2] = this.#summaryOf.of(third, 2)
    combination[3] = this.#pastOf.of(page, 0)
    if (this.#checked.get(combination) !== null) return
    const [a = 0, b = 0, c = 0, past = 0] = combination
    checkCluster([this.#summaries.at(a), this.#summaries.at(b), this.#summaries.at(c)], this.#pasts.at(past))
    this.#checked.add(combination, 0)
  }
}

function summaryOf(member: Member): MemberSummary {
  const { state, disk, lost, led, readAt } = member
  const { role, currentTerm: term, commitIndex } = state
  const beliefs = (progress: Leader['progress']): readonly FollowerProgress[] =>
    [...progress].map(([of, { matchIndex, voterMatchIndex }]) => ({
      of,
      disk: currentDisk(state, of),
      matchIndex,
      voterMatchIndex,
    }))
  const leads = role.kind === 'leader' ? { term, beliefs: beliefs(role.progress) } : null
  return { log: logOf(member), disk, lost, commitIndex, led, readAt, leads }
}

/** Checks all invariants. `members` is ordered by ID, n1 first. */
export function checkCluster(members: readonly MemberSummary[], past: CommitHistory): void {
  members.forEach((member, place) => {
    const id = allMembers[place]
    for (const other of members.slice(place + 1)) {
      const term = member.led.find((each) => other.led.includes(each))
      assert(term === undefined, `election safety: two members have led term ${term}`)
    }
    for (const other of members) checkLogMatching([member.log, other.log, other.disk.entries])
    const missing = lackedBy(member, past)
    assert(
      missing === null,
      `leader completeness: ${id} leads term ${member.leads?.term} without committed entry ${missing}`,
    )
    const isSafe = past.committed.slice(0, member.commitIndex).every(({ term }, at) => member.log[at]?.term === term)
    assert(isSafe, `state machine safety: ${id} commits another entry at or before ${member.commitIndex}`)
    for (const belief of member.leads?.beliefs ?? []) checkProgress(member, belief, members)
    const isFresh = member.readAt === null || member.readAt >= past.readFrom
    assert(isFresh, `stale read: at ${member.readAt}, ${past.readFrom} were committed when it was asked for`)
  })
  checkStillDurable(members, past)
}

/** If two logs have an entry with the same term and index, they are equal up to it (§5.3). */
function checkLogMatching([log, ...others]: readonly (readonly Entry[])[]): void {
  for (const other of others) {
    let at = Math.min(log?.length ?? 0, other.length)
    while (at > 0 && log?.[at - 1]?.term !== other[at - 1]?.term) at--
    assert(isSameUpTo(log ?? [], other, at), `log matching: two logs differ at or before ${at}`)
  }
}

/** Returns the index of the first entry that was committed before a leader's term but is missing from its log. */
function lackedBy({ leads, log }: MemberSummary, { committed }: CommitHistory): number | null {
  if (leads === null) return null
  const at = committed.findIndex(({ term, by }, position) => by < leads.term && log[position]?.term !== term)
  return at < 0 ? null : at + 1
}

/**
 * Checks that a follower's disk has the entries that the leader thinks it has, unless the follower is in a later term.
 */
function checkProgress(
  { leads, log }: MemberSummary,
  belief: FollowerProgress,
  members: readonly MemberSummary[],
): void {
  const member = members[allMembers.indexOf(belief.of)]
  if (leads === null || member === undefined || member.disk.hardState.currentTerm > leads.term) return
  const isVoter = member.disk.diskId === belief.disk
  const upTo = member.lost.length === 0 ? belief.matchIndex : isVoter ? belief.voterMatchIndex : 0
  assert(
    isSameUpTo(log, member.disk.entries, upTo),
    `the leader of term ${leads.term} believes that ${belief.of} has ${upTo}`,
  )
}

/**
 * Checks that committed entries stay durable on a majority of the voters' disks. A lost disk still counts until it is
 * replaced (H28).
 */
function checkStillDurable(members: readonly MemberSummary[], { committed }: CommitHistory): void {
  const holds = (entries: readonly Entry[]): boolean => committed.every(({ term }, at) => entries[at]?.term === term)
  const log = members.find((member) => holds(member.log))?.log.slice(0, committed.length)
  assert(log !== undefined, `nobody has committed entry ${committed.length}`)
  const voters = votersAfter(log, bootstrappedWith(allMembers))
  const durableOn = members.filter(({ disk, lost }, place) => {
    const id = allMembers[place] ?? self
    const naming = namingIn({ entries: log }, id)
    const named = voters.find((voter) => voter.id === id)?.diskId
    const knows = ({ voterSince, start }: Disk): boolean => voterSince !== null && Math.max(voterSince, start) >= naming
    return [disk, ...lost].some((each) => each.diskId === named && knows(each) && holds(each.entries))
  }).length
  // During a membership change, the new configuration's majority also commits earlier entries. That majority may be
  // only half of the old voters.
  const isChanging = members.some(
    (member) => holds(member.log) && votersAfter(member.log, bootstrappedWith(allMembers)).length !== voters.length,
  )
  assert(
    durableOn >= majority(voters.length) || (isChanging && durableOn * 2 === voters.length),
    `committed entry ${committed.length} is durable on ${durableOn} disks only`,
  )
}
