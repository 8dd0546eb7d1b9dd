// The rules of cluster time (DESIGN 4), checked from outside after every turn of a leader. Time never runs faster than
// real time, whoever leads. A turn counts for 200 ms at most, however long the pause before it (H5). Without commits in
// the leader's own term, time stops 2 s ahead. Also checked is that a leader has heard a majority lately, by its own
// clock (check-quorum).
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { windowFirst } from '../../../src/raft/log.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import type { Machine } from '../machines/machine.ts'
import { EntryMap } from './entry-map.ts'

/** Virtual time runs at most this much slower than a good clock. */
const clockRateMax = 1.001
const roundingMs = 2
const turnCountsMs = 200
const aheadMs = 2000
/** An election timeout, and the time until the leader looks. */
const silentMsMax = 1500

/** For a machine that leads: since when, and its clock when it was last checked. */
interface Led {
  readonly raft: RaftState
  readonly term: number
  readonly since: number
  clock: number
}

export class TimeChecks {
  readonly #now: () => number
  readonly #isGood: boolean
  readonly #led = new Map<NodeId, Led>()
  /** By (index, term): the smallest difference between stamp and real time in the log up to that entry. */
  readonly #lead = new EntryMap<number>()

  /** `isGood`: clocks keep to their bound, so cluster time can be compared with real time. */
  constructor(now: () => number, isGood: boolean) {
    this.#now = now
    this.#isGood = isGood
  }

  /** A machine has finished a turn. */
  turned(machine: Machine, raft: RaftState): void {
    const { role } = raft
    if (role.kind !== 'leader' || machine.process === null) {
      this.#led.delete(machine.id)
      return
    }
    this.#noteEntries(machine.id, raft)
    const { process } = machine
    const known = this.#led.get(machine.id)
    const clock = role.clock.time
    if (known?.raft !== raft || known.term !== raft.currentTerm) {
      const since = process.now()
      this.#led.set(machine.id, { raft, term: raft.currentTerm, since, clock })
      return
    }
    const voterSince = clock - known.clock
    assert(voterSince <= turnCountsMs, () => `H5: in one turn the time of ${machine.id} moved by ${voterSince} ms`)
    known.clock = clock
    this.#checkAhead(machine.id, raft, role.termStart)
    checkContact(machine, raft, known.since)
  }

  #checkAhead(id: NodeId, raft: RaftState, termStart: number): void {
    const { commitIndex, log } = raft
    if (commitIndex < termStart) return
    const committed = log.window[commitIndex - windowFirst(log)]
    if (committed === undefined) return
    const ahead = log.lastTime - committed.time
    assert(ahead <= aheadMs, () => `H5: ${id} is ${ahead} ms ahead of what is committed`)
  }

  /** The difference between cluster time and real time may shrink, while nobody leads or a leader sleeps, but never grow. */
  #noteEntries(id: NodeId, { log, currentTerm }: RaftState): void {
    if (!this.#isGood) return
    const now = this.#now() * clockRateMax
    const { window } = log
    let position = window.length
    let least: number | undefined
    for (; position > 0; position--) {
      const before = window[position - 1]
      least = before === undefined ? undefined : this.#lead.get(before)
      if (least !== undefined) break
    }
    for (; position < window.length; position++) {
      const entry = window[position]
      if (entry === undefined || entry.term !== currentTerm) continue
      const lead = entry.time - now
      assert(
        least === undefined || lead <= least + roundingMs,
        () => `S5: ${id} makes cluster time run ${lead - (least ?? 0)} ms fast`,
      )
      least = Math.min(lead, least ?? Infinity)
      this.#lead.set(entry, least)
    }
  }
}

/** B51: a leader that hears no majority steps down. */
function checkContact(machine: Machine, raft: RaftState, ledSince: number): void {
  // The clock as of its last step: it may have jumped since, which the leader cannot have noticed yet.
  const { now } = raft
  // A change that it has appended in this turn counts from the next.
  if (raft.log.changes.some(({ index }) => index > raft.durability.durableIndex)) return
  let heard = raft.voters.includes(raft.self) ? 1 : 0
  for (const [member, heardAt] of machine.heardAt) {
    if (member !== raft.self && raft.voters.includes(member) && now - heardAt <= silentMsMax) heard++
  }
  const isFresh = now - ledSince <= silentMsMax
  assert(
    isFresh || heard * 2 > raft.voters.length,
    () => `B51: ${machine.id} leads, and has heard ${heard} of ${raft.voters.length}`,
  )
}
