// Builders for StateStore tests: opaque records, their checkpoints, and promise wrappers for the store's callbacks.
// Under the rules below, a key that starts with `b` belongs to the bucket given by its second byte.
import type { Test } from 'tap'
import { crc32 } from 'node:zlib'
import { asClusterTime, asDigest, asDiskId, asIndex, asNodeId, asTerm } from '../../../src/base/ids.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import type {
  InstallCheck,
  RecordRules,
  StateInstall,
  StateStore,
  StateView,
} from '../../../src/storage/state-store.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'

export const someRules: RecordRules = {
  hashRecord: ({ key, value }) => 1 + crc32(value, crc32(key)) * 2 ** 15,
  expiredKeyRanges: (oldestBucket) => [{ gte: Buffer.of(0x62, 0), lt: Buffer.of(0x62, oldestBucket) }],
}

/** Records by key. */
export type Model = ReadonlyMap<string, string>

export function someRecord(key: string, value: string): RecordBytes {
  return { key: Buffer.from(key, 'latin1'), value: Buffer.from(value) }
}

/** The checkpoint of exactly these records, except for the given fields. */
export function checkpointOf(model: Model, fields: Partial<Checkpoint> = {}): Checkpoint {
  const records = [...model].map(([key, value]) => someRecord(key, value))
  return {
    index: asIndex(10),
    term: asTerm(2),
    time: asClusterTime(100),
    chain: 'ab'.repeat(16),
    digest: asDigest(records.reduce((sum, record) => (sum + someRules.hashRecord(record)) % 2 ** 48, 0)),
    records: records.length,
    oldestBucket: 0,
    configuration: initialConfiguration([{ id: asNodeId('n1'), diskId: asDiskId('1'.repeat(32)) }]),
    ...fields,
  }
}

/** Writes a checkpoint with these changes; null deletes a record. */
export function commit(
  store: StateStore,
  changes: Readonly<Record<string, string | null>>,
  checkpoint: Checkpoint,
): Promise<void> {
  const writer = store.begin()
  for (const [key, value] of Object.entries(changes)) {
    if (value === null) writer.delete(Buffer.from(key, 'latin1'))
    else writer.put(someRecord(key, value))
  }
  return new Promise((resolve, reject) => {
    writer.commit(checkpoint, (error) => (error === null ? resolve() : reject(error)))
  })
}

export function load(store: StateStore): Promise<Map<string, string>> {
  const found = new Map<string, string>()
  return new Promise((resolve, reject) => {
    store.load(
      (records) => records.forEach((record) => addTo(found, record)),
      (error) => (error === null ? resolve(found) : reject(error)),
    )
  })
}

export async function readView(view: StateView, bytesMax = 2 ** 20): Promise<Map<string, string>> {
  const found = new Map<string, string>()
  for (;;) {
    const { records, isLast } = await readChunk(view, bytesMax)
    for (const record of records) addTo(found, record)
    if (isLast) return found
  }
}

export function readChunk(
  view: StateView,
  bytesMax: number,
): Promise<{ records: readonly RecordBytes[]; isLast: boolean }> {
  return new Promise((resolve, reject) => {
    view.read(bytesMax, (error, records, isLast) => (error === null ? resolve({ records, isLast }) : reject(error)))
  })
}

export function put(install: StateInstall, model: Model): Promise<void> {
  const records = [...model].map(([key, value]) => someRecord(key, value))
  return new Promise((resolve, reject) => {
    install.put(records, (error) => (error === null ? resolve() : reject(error)))
  })
}

export function finish(install: StateInstall, checkpoint: Checkpoint): Promise<InstallCheck> {
  return new Promise((resolve, reject) => {
    install.finish(checkpoint, (error, verdict) => (error === null ? resolve(verdict) : reject(error)))
  })
}

export function end(install: StateInstall, how: 'flip' | 'discard'): Promise<void> {
  return new Promise((resolve, reject) => {
    install[how]((error) => (error === null ? resolve() : reject(error)))
  })
}

/** Installs these records as a snapshot and activates it. */
export async function installAll(store: StateStore, model: Model, checkpoint: Checkpoint): Promise<void> {
  const install = store.install(store.nextGeneration)
  await put(install, model)
  const verdict = await finish(install, checkpoint)
  if (verdict !== 'sound') throw new Error(`the verdict is ${verdict}`)
  await end(install, 'flip')
}

function addTo(found: Map<string, string>, { key, value }: RecordBytes): void {
  const text = Buffer.from(key).toString('latin1')
  if (found.has(text)) throw new Error(`the record ${text} comes twice`)
  found.set(text, Buffer.from(value).toString())
}

/** Creates an empty disk, and returns a function that opens the store on it. */
export type NewStateDisk = (t: Test) => () => Promise<StateStore>
