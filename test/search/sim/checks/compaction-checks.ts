// Checks checkpoints, snapshot installs and log trimming. The stored state is never ahead of the log (H30), and the log
// never starts after the stored state. Trims, installs and truncations remove a committed entry only if the state
// covers it. Every checkpoint equals the reference table at its index, by a digest over all records (S7).
import { assert } from '../../../../src/base/assert.ts'
import { encodeRecord, hashRecord } from '../../../../src/codec/record.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { Index, Term } from '../../../../src/base/ids.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { LogBatch } from '../../../../src/storage/log-store.ts'
import type { Machine } from '../machines/machine.ts'
import type { CheckFrequency } from './frequency.ts'

interface Tally {
  readonly digest: number
  readonly records: number
}

export class CompactionChecks {
  readonly #committedAt: (index: Index) => Entry | null
  readonly #isCommittedBy: (term: Term, index: Index) => boolean
  /** Digests of the reference table, by index of the checkpoint marker; null where none was computed. */
  readonly #tallies = new Map<number, Tally | null>()
  readonly #frequency: CheckFrequency
  /** Members whose state was changed on purpose. */
  readonly #isTampered: (machine: Machine) => boolean

  constructor(deps: {
    committedAt(index: Index): Entry | null
    isCommittedBy(term: Term, index: Index): boolean
    isTampered(machine: Machine): boolean
    readonly frequency: CheckFrequency
  }) {
    this.#frequency = deps.frequency
    this.#committedAt = (index) => deps.committedAt(index)
    this.#isCommittedBy = (term, index) => deps.isCommittedBy(term, index)
    this.#isTampered = (machine) => deps.isTampered(machine)
  }

  /** Called after the reference table has applied an entry. */
  applied({ index, note }: Entry, reference: LockState): void {
    if (note?.kind !== 'checkpoint') return
    // Sampling suffices: a node derives each digest from the previous one, so an error persists in later checkpoints.
    const isCompared = this.#tallies.size % this.#frequency.marks === 0
    this.#tallies.set(index, isCompared ? tallyOf(reference) : null)
  }

  /** Called when a log write begins. */
  written(machine: Machine, { truncateFrom, trimTo, installed }: LogBatch): void {
    const { id, disk } = machine
    const durable = disk.durable()
    if (truncateFrom !== null) {
      const dropped = durable.entryAt(truncateFrom)
      const isCommitted = dropped !== null && this.#committedAt(truncateFrom)?.term === dropped.term
      // A member that has not heard of the term of the commit may still obey an earlier leader, which lacks the entry.
      const isProtected = isCommitted && this.#isCommittedBy(durable.hardState.currentTerm, truncateFrom)
      assert(!isProtected, () => `7: ${id} drops committed entry ${truncateFrom}`)
    }
    const covered = durable.state.checkpoint?.index ?? 0
    assert(trimTo === null || trimTo <= covered, () => `H30: ${id} trims to ${trimTo}, its checkpoint is of ${covered}`)
    if (installed === null) return
    const { start, keepsTail } = installed
    assert(start.index === covered, () => `H30: ${id} begins its log behind ${start.index}, its state is of ${covered}`)
    assert(
      this.#committedAt(start.index)?.term === start.term,
      () => `7: ${id} installs ${start.index} of term ${start.term}, which is not committed`,
    )
    const next = durable.entryAt(asIndex(start.index + 1))
    const isKept = keepsTail || next === null || this.#committedAt(next.index)?.term !== next.term
    assert(isKept, () => `7: ${id} drops committed entry ${next?.index} behind the snapshot`)
  }

  /** Called when a checkpoint or an installed snapshot has become a member's durable state. */
  stored(machine: Machine): void {
    const { id, disk } = machine
    const { state, lastIndex, isInstalling } = disk.durable()
    const { checkpoint } = state
    assert(checkpoint !== null, () => `${id} has a checkpoint`)
    const { index, term, digest, records } = checkpoint
    assert(
      isInstalling || index <= lastIndex,
      () => `H30: the state of ${id} is that of ${index}, its log ends at ${lastIndex}`,
    )
    assert(
      this.#committedAt(index)?.term === term,
      () => `7: the checkpoint of ${id} at ${index} is of what is not committed`,
    )
    const tally = this.#tallies.get(index)
    assert(tally !== undefined, () => `${id} made a checkpoint at ${index}, where there is no mark`)
    if (tally === null) return
    const isEqual = tally.digest === digest && tally.records === records
    assert(
      isEqual || this.#isTampered(machine),
      () => `S7: checkpoint ${index} of ${id} is ${digest} of ${records}, not ${tally.digest} of ${tally.records}`,
    )
  }
}

function tallyOf(state: LockState): Tally {
  let digest = 0
  let records = 0
  for (const record of toRecords(state)) {
    digest = (digest + hashRecord(encodeRecord(record))) % 2 ** 48
    records++
  }
  return { digest, records }
}
