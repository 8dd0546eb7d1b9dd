// An in-memory disk for checkpoints of a lock table. Like the real store, it reads a delta in slices and commits it
// atomically. Each commit compares the disk with the records as of when the delta was taken, and the incrementally
// updated digest with one computed from scratch.
import { decodeRecord, encodeRecord, hashRecord, keyOf, expiredKeyRanges } from '../../../src/codec/record.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import { createDigestBuilder, digestChange, digestLoaded } from '../../../src/codec/digest.ts'
import type { DigestBuilder } from '../../../src/codec/digest.ts'
import type { RecordChange } from '../../../src/lockfsm/state/record-types.ts'
import { takeDelta } from '../../../src/lockfsm/checkpoint/delta.ts'
import type { Delta } from '../../../src/lockfsm/checkpoint/delta.ts'
import { beginLoading, finishLoading, loadRecord } from '../../../src/lockfsm/checkpoint/load.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import type { Limits, LockState } from '../../../src/lockfsm/state/state.ts'
import { shuffled } from './world.ts'
import { HarnessError } from '../../support/harness-error.ts'

export class Disk {
  /** Coverage of a history: the kinds of changes and records that were written, and whether the state was loaded. */
  readonly told = new Set<string>()
  /** Keys and values in hexadecimal. */
  #stored = new Map<string, string>()
  #digestBuilder: DigestBuilder = createDigestBuilder()
  #oldestBucket = 0
  #open: { readonly delta: Delta; readonly changes: RecordChange[]; readonly expected: Map<string, string> } | null =
    null

  get isReading(): boolean {
    return this.#open !== null
  }

  /** The digest of the last checkpoint. */
  get digest(): number {
    return this.#digestBuilder.digest
  }

  begin(state: LockState): void {
    this.#open = { delta: takeDelta(state), changes: [], expected: recordsOf(state) }
  }

  /** Reads up to `count` changes. Returns true once the delta is complete and committed. */
  take(count: number): boolean {
    if (this.#open === null) throw new HarnessError('a delta is open')
    const { delta, changes } = this.#open
    const taken = delta.take(count)
    changes.push(...taken)
    // Each change is encoded and counted as soon as it is read out, as in a checkpoint in slices.
    for (const change of taken) this.#write(change)
    if (taken.length === count) return false
    if (delta.take(1).length > 0) throw new Error('a delta that gives less than it was asked for has no more')
    this.#commit(this.#open)
    return true
  }

  /** Loads the last checkpoint from its records, shuffled by `seed`. The digest and record count are kept. */
  load(limits: Limits, seed: number): LockState {
    this.told.add('load')
    const loading = beginLoading(limits, this.#oldestBucket)
    this.#digestBuilder = createDigestBuilder()
    for (const bytes of shuffled([...this.#records()], seed)) {
      const record = decodeRecord(bytes)
      const digested = isInDroppedBucket(bytes.key, this.#oldestBucket)
        ? 0
        : digestLoaded(this.#digestBuilder, record, bytes)
      loadRecord(loading, record, digested)
    }
    const steps = finishLoading(loading)
    for (;;) {
      const step = steps.next()
      if (step.done === true) return step.value
    }
  }

  #write(change: RecordChange): void {
    this.told.add(change.kind === 'dropBucket' ? change.kind : `${change.kind} ${change.record.kind}`)
    if (change.kind === 'put') {
      const bytes = encodeRecord(change.record)
      digestChange(this.#digestBuilder, change, bytes)
      this.#stored.set(hex(bytes.key), hex(bytes.value))
      return
    }
    digestChange(this.#digestBuilder, change, null)
    if (change.kind === 'dropBucket') return
    if (!this.#stored.delete(hex(keyOf(change.record)))) throw new Error(`nothing to remove: ${JSON.stringify(change)}`)
  }

  #commit({
    delta,
    changes,
    expected,
  }: {
    delta: Delta
    changes: readonly RecordChange[]
    expected: Map<string, string>
  }) {
    this.#open = null
    this.#oldestBucket = delta.oldestBucket
    const names = changes.map((change) => (change.kind === 'dropBucket' ? change.bucket : hex(keyOf(change.record))))
    if (new Set(names).size !== names.length) throw new Error('a delta tells of each record once')
    const found = new Map<string, string>()
    let digest = 0
    for (const { key, value } of this.#records()) {
      if (isInDroppedBucket(key, delta.oldestBucket)) continue
      found.set(hex(key), hex(value))
      digest = (digest + hashRecord({ key, value })) % 2 ** 48
    }
    for (const key of new Set([...found.keys(), ...expected.keys()])) {
      if (found.get(key) !== expected.get(key)) throw new Error(`${key} is ${found.get(key)}, not ${expected.get(key)}`)
    }
    if (this.#digestBuilder.digest !== digest) throw new Error('the digest differs from the sum of the hashes')
    if (this.#digestBuilder.records !== found.size) throw new Error('records are counted wrongly')
  }

  *#records(): Generator<RecordBytes> {
    for (const [key, value] of this.#stored) yield { key: Buffer.from(key, 'hex'), value: Buffer.from(value, 'hex') }
  }
}

function recordsOf(state: LockState): Map<string, string> {
  const records = [...toRecords(state)].map(encodeRecord)
  return new Map(records.map(({ key, value }) => [hex(key), hex(value)]))
}

function isInDroppedBucket(key: Uint8Array, oldestBucket: number): boolean {
  return expiredKeyRanges(oldestBucket).some(
    ({ gte, lt }) => Buffer.compare(gte, key) <= 0 && Buffer.compare(key, lt) < 0,
  )
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
