// Checks that replicas are equal (S7), while the log grows and at its end. A second copy of the reference table applies
// the same entries, but is repeatedly saved and reloaded in shuffled order, so that any dependence on Map iteration
// order changes its outcomes (H25). Members are compared with the reference's digest at the same index.
import { createHash } from 'node:crypto'
import { assert } from '../../../../src/base/assert.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../../src/lockfsm/apply.ts'
import type { Outcome } from '../../../../src/lockfsm/state/outcome.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { createState } from '../../../../src/lockfsm/state/state.ts'
import type { FirstCounters, LockState } from '../../../../src/lockfsm/state/state.ts'
import type { Random } from '../../../support/random.ts'
import { isSameData } from '../../../support/same-data.ts'
import type { CheckFrequency } from './frequency.ts'
import { shuffled } from '../../../support/random.ts'
import { decodeRecord, encodeRecord } from '../../../../src/codec/record.ts'
import { checkState } from '../../../support/lockfsm/invariants.ts'
import { checkLoadedState } from '../../../support/lockfsm/loaded-state.ts'

/**
 * The interval, in entries, at which a digest is computed and the copy is reloaded. Checkpoint markers get digests,
 * too.
 */
const digestEvery = 32

export class ReplicaChecks {
  readonly #reference: LockState
  readonly #random: Random
  readonly #frequency: CheckFrequency
  #copy: LockState
  readonly #digests = new Map<number, string>()
  /** The entry at which each member was compared last. */
  readonly #compared = new Map<string, number>()
  #applied = 0
  #marks = 0

  constructor(reference: LockState, random: Random, frequency: CheckFrequency) {
    this.#reference = reference
    this.#random = random
    this.#frequency = frequency
    this.#copy = createState(reference.limits)
  }

  setFirstCounters({ token, sequence }: FirstCounters): void {
    Object.assign(this.#copy, { nextToken: token, nextSequence: sequence })
  }

  /** Called after the reference table has applied an entry. `isMark` is true for a checkpoint marker. */
  applied(
    index: number,
    entry: TableEntry,
    { outcomes, isMark }: { readonly outcomes: readonly Outcome[]; readonly isMark: boolean },
  ): void {
    const theirs = apply(this.#copy, entry)
    if (!isSameData(outcomes, theirs)) {
      const says = JSON.stringify(theirs)
      const not = JSON.stringify(outcomes)
      assert(false, () => `S7: reloaded from records, entry ${index} says ${says}, not ${not}`)
    }
    const isReload = ++this.#applied % digestEvery === 0
    const isLookedAt = isMark && ++this.#marks % this.#frequency.marks === 0
    if (!isReload && !isLookedAt) return
    const digest = digestOf(recordsOf(this.#reference))
    this.#digests.set(index, digest)
    if (!isReload) return
    this.compareAll(`reloaded from records, the state after entry ${index}`, this.#copy)
    const stored = [...toRecords(this.#copy)].map((record) => decodeRecord(encodeRecord(record)))
    this.#copy = fromRecords(shuffled(stored, this.#random), this.#reference.limits)
    checkLoadedState(this.#reference, this.#copy)
    checkState(this.#copy)
  }

  /** Compares a member's table at applied index `index` with the reference, if a digest exists for that index. */
  compareAt(member: string, index: number, state: LockState): void {
    const digest = this.#digests.get(index)
    if (digest === undefined || this.#compared.get(member) === index) return
    this.#compared.set(member, index)
    assert(digest === digestOf(recordsOf(state)), () => `S7: ${member} differs after entry ${index}`)
  }

  /** Compares all records of a member that has caught up with the reference, and reports the first difference. */
  compareAll(member: string, state: LockState): void {
    const ours = recordsOf(this.#reference)
    const theirs = recordsOf(state)
    const differing = ours.findIndex((record, position) => record !== theirs[position])
    const isEqual = ours.length === theirs.length && differing < 0
    assert(isEqual, () => `S7: ${member} differs: ${ours[differing]} is ${theirs[differing]}`)
  }
}

/** A decoded record may have its fields in another order. */
function recordsOf(state: LockState): readonly string[] {
  return [...toRecords(state)]
    .map((record) => JSON.stringify(Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))))
    .sort()
}

function digestOf(records: readonly string[]): string {
  const hash = createHash('sha1')
  for (const record of records) hash.update(record)
  return hash.digest('hex')
}
