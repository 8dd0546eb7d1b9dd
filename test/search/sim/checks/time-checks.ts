// Checks the rules of cluster time (DESIGN 4) after every event loop turn of a leader. Cluster time never runs faster
// than real time, even across leaders. One turn advances it by at most 200 ms, however long the pause before it (H5).
// It stops 2 s ahead of the last entry committed in the leader's term. The leader must also have heard from a quorum
// recently, by its own clock (check-quorum).
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { windowFirst } from '../../../../src/raft/log.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { Machine } from '../machines/machine.ts'
import { EntryMap } from './entry-map.ts'

/** The maximum rate of a `good` clock relative to virtual time. */
const clockRateMax = 1.001
const roundingMs = 2
const turnCountsMs = 200
const aheadMs = 2000
/** One election timeout plus the interval of the leader's quorum check. */
const silentMsMax = 1500

/** The state of a leading machine: when its leadership began, and its cluster time at the last check. */
interface Leadership {
  readonly raft: RaftState
  readonly term: number
  readonly since: number
  clock: number
}

export class TimeChecks {
  readonly #now: () => number
  readonly #isGood: boolean
  readonly #leaderships = new Map<NodeId, Leadership>()
  /** For each entry, the minimum of (timestamp - real time) over the log up to that entry. */
  readonly #minOffsets = new EntryMap<number>()

  /** `isGood`: clock drift is within its bound, so cluster time can be compared with real time. */
  constructor(now: () => number, isGood: boolean) {
    this.#now = now
    this.#isGood = isGood
  }

  /** Called after each event loop turn of a machine. */
  afterTurn(machine: Machine, raft: RaftState): void {
    const { role } = raft
    if (role.kind !== 'leader' || machine.process === null) {
      this.#leaderships.delete(machine.id)
      return
    }
    this.#noteEntries(machine.id, raft)
    const { process } = machine
    const known = this.#leaderships.get(machine.id)
    const clock = role.clock.time
    if (known?.raft !== raft || known.term !== raft.currentTerm) {
      const since = process.now()
      this.#leaderships.set(machine.id, { raft, term: raft.currentTerm, since, clock })
      return
    }
    // Adding the limit rounds as the core does, whereas the difference of the two times can round up.
    assert(
      clock <= known.clock + turnCountsMs,
      () => `H5: in one turn the time of ${machine.id} moved by ${clock - known.clock} ms`,
    )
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

  /**
   * Cluster time minus real time may decrease, while there is no leader or the leader is paused, but must never
   * increase.
   */
  #noteEntries(id: NodeId, { log, currentTerm }: RaftState): void {
    if (!this.#isGood) return
    const now = this.#now() * clockRateMax
    const { window } = log
    let position = window.length
    let least: number | undefined
    for (; position > 0; position--) {
      const before = window[position - 1]
      least = before === undefined ? undefined : this.#minOffsets.get(before)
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
      this.#minOffsets.set(entry, least)
    }
  }
}

/** B51: a leader that does not hear from a quorum must step down. */
function checkContact(machine: Machine, raft: RaftState, ledSince: number): void {
  // Use the clock as of the leader's last step. It may have jumped since, which the leader cannot have noticed yet.
  const { now } = raft
  // A membership change that the leader appended in this turn counts only from the next turn.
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
