// Checks the invariants that span several members (support/raft/invariants.ts) in every cluster state,
// against everything committed on the path to it. They depend only on each member's `MemberSummary`, so
// each combination of summaries is checked once.
import { assert } from '../../../src/base/assert.ts'
import type { DiskId, Index, NodeId, Term } from '../../../src/base/ids.ts'
import type { Entry } from '../../../src/raft/entry.ts'
import { currentDisk } from '../../../src/raft/voter-disks.ts'
import type { Leader } from '../../../src/raft/state.ts'
import { bootstrappedWith } from '../../support/raft/bootstrap.ts'
import * as invariants from '../../support/raft/invariants.ts'
import { hasEntryIn } from '../../support/raft/invariants.ts'
import { votersAfter } from '../../support/raft/log-image.ts'
import { Interned } from './interned.ts'
import type { LedgerState, CommitHistory } from './ledger.ts'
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
  const leaders = new Map<Term, NodeId>()
  const logMatching = new invariants.LogMatching()
  const committed = past.committed.map(({ term, by }, at) => ({ index: at + 1, term, by }))
  members.forEach(({ log, disk, led, leads, commitIndex, readAt }, place) => {
    const id = allMembers[place] ?? self
    const has = hasEntryIn(log)
    for (const term of led) invariants.checkOneLeader(leaders, id, term)
    for (const entries of [log, disk.entries])
      entries.forEach((entry, at) => logMatching.add(entry, entries[at - 1]?.term ?? 0))
    invariants.checkSameCommit(id, commitIndex, committed.slice(0, commitIndex).every(has))
    if (readAt !== null) invariants.checkReadIndex(readAt, past.readFrom)
    if (leads === null) return
    const { term, beliefs } = leads
    invariants.checkLeaderHas(
      { id, term, has },
      committed.findLast(({ by }) => by < term),
    )
    for (const { of, disk: peerDisk, ...progress } of beliefs) {
      const peer = members[allMembers.indexOf(of)]
      if (peer === undefined) continue
      const { diskId, hardState, entries } = peer.disk
      invariants.checkProgress(
        { term, entries: log, peerDisk, ...progress },
        { id: of, diskId, term: hardState.currentTerm, entries, hasLostDisk: peer.lost.length > 0 },
      )
    }
  })
  checkStillDurable(members, committed)
}

/** Committed entries stay durable on a quorum of the voters' disks. A lost disk counts until it is replaced (H28). */
function checkStillDurable(members: readonly MemberSummary[], committed: readonly invariants.EntryId[]): void {
  const holds = (entries: readonly Entry[]): boolean => committed.every(hasEntryIn(entries))
  const logs = members.map(({ log }) => log).filter(holds)
  assert(logs[0] !== undefined, `6: no member has committed entry ${committed.length}`)
  const initial = bootstrappedWith(allMembers)
  const { on, of } = invariants.countVoterDisks(logs[0].slice(0, committed.length), initial, (id) => {
    const member = members[allMembers.indexOf(id)]
    return member === undefined ? [] : [member.disk, ...member.lost].filter(({ entries }) => holds(entries))
  })
  // During a membership change, the new configuration's quorum also commits earlier entries. That quorum may be only half
  // of the old voters.
  const isChanging = logs.some((log) => votersAfter(log, initial).length !== of)
  invariants.checkOnQuorum(committed.length, [{ on, of: isChanging ? of - 1 : of }])
}
