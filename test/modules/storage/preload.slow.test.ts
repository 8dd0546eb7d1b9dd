// Tests loading a checkpoint with real threads: the one in the node's bundle, and others that fail.
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { Worker } from 'node:worker_threads'
import { Level } from 'level'
import t from 'tap'
import type { Test } from 'tap'
import type { Checkpoint } from '../../../src/codec/checkpoint.ts'
import { expiredKeyRanges, hashRecord } from '../../../src/codec/record.ts'
import type { RecordBytes } from '../../../src/codec/record.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { loadState } from '../../../src/node/checkpoints/state-loader.ts'
import type { LoadedState, LoadStateDeps } from '../../../src/node/checkpoints/state-loader.ts'
import type { Report } from '../../../src/node/host/host.ts'
import { createProcessHost } from '../../../src/node/host/process-host.ts'
import { openLevelStateStore } from '../../../src/storage/level-state-store.ts'
import { chunksAhead, packChunk, startPreload } from '../../../src/storage/preload.ts'
import { recordKey } from '../../../src/storage/state-record.ts'
import { DamagedStateError } from '../../../src/storage/state-store.ts'
import type { StateStore } from '../../../src/storage/state-store.ts'
import { checkpointOf, lockTable, recordsOf, textOf } from '../node/lock-tables.ts'
import { built } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { checkpointOf as checkpointOfModel } from './state-builders.ts'

const realWorker = pathToFileURL(built('bundled/node/preload-worker.js'))
const rules = { hashRecord, expiredKeyRanges }
/** Enough for three chunks. */
const recordsMin = 2100
const small = lockTable(20)
const smallRecords = recordsOf(small)
const largeRecords = recordsOf(lockTable(recordsMin))
const { configuration } = checkpointOfModel(new Map())
const largeCheckpoint = checkpointOf(largeRecords, { configuration })
const largeDirectory = await stored(t, largeRecords, largeCheckpoint)
const smallDirectory = await stored(t, smallRecords, checkpointOf(smallRecords, { configuration }))

async function stored(t: Test, records: readonly RecordBytes[], checkpoint: Checkpoint): Promise<string> {
  const directory = join(temporaryDirectory(t), 'state')
  const store = await openLevelStateStore(directory, { rules })
  const writer = store.begin()
  for (const record of records) writer.put(record)
  await new Promise((resolve) => writer.commit(checkpoint, resolve))
  await store.close()
  return directory
}

async function open(t: Test, directory: string): Promise<StateStore> {
  const store = await openLevelStateStore(directory, { rules, preloading: { file: realWorker, recordsMin } })
  t.teardown(() => store.close())
  return store
}

function load(state: LoadStateDeps['state'], isStopped = () => false) {
  const reports: Report[] = []
  const host = createProcessHost({ report: (report) => reports.push(report), fatal: () => {} })
  return new Promise<{ error: Error | null; loaded: LoadedState | null; reports: Report[] }>((resolve) =>
    loadState({ host, state, limits: defaultLimits, isStopped }, (error, loaded) =>
      resolve({ error, loaded, reports }),
    ),
  )
}

/** Collects the threads that start during the test. Node.js announces each in the next tick. */
function threadsOf(t: Test): readonly Worker[] {
  const threads: Worker[] = []
  const add = (thread: Worker): void => void threads.push(thread)
  process.on('worker', add)
  t.teardown(() => void process.off('worker', add))
  return threads
}

function workerOf(source: string): URL {
  const prelude = "import { parentPort } from 'node:worker_threads';"
  return new URL(`data:text/javascript,${encodeURIComponent(prelude + source)}`)
}

/** Source code that sends these records as one chunk. */
function sending(records: readonly RecordBytes[], hashOf = hashRecord): string {
  const chunk = packChunk(records.map((record) => ({ ...record, hash: hashOf(record) })))
  return `parentPort.postMessage(Uint8Array.from([${new Uint8Array(chunk).join()}]).buffer);`
}

t.test('a large state is read by the thread alone, which then exits', async (t) => {
  const threads = threadsOf(t)
  const store = await open(t, largeDirectory)
  const result = await load({ stored: store.stored, preload: store.preload, load: () => t.fail('it was read again') })
  t.match(result, { error: null, reports: [] })
  t.match(result.loaded?.digestBuilder, { digest: largeCheckpoint.digest, records: largeRecords.length })
  t.equal(result.loaded?.table.held, recordsMin)
  t.equal(threads.length, 1)
  for (const thread of threads) while (thread.threadId !== -1) await nextTurn()
})

t.test('a small state starts no thread', async (t) => {
  const threads = threadsOf(t)
  t.match(await load(await open(t, smallDirectory)), { error: null, reports: [] })
  t.equal(threads.length, 0)
})

const failures: readonly [how: string, file: URL, reason: RegExp][] = [
  ['cannot be created', new URL('unknown:worker'), /scheme/],
  ['lacks its file', new URL('missing-worker.js', realWorker), /Cannot find module/],
  ['crashes halfway', workerOf(`${sending(smallRecords.slice(0, 9))} throw new Error('crashed')`), /crashed/],
  ['exits silently halfway', workerOf(sending(smallRecords.slice(0, 9))), /ended before the last record/],
  ['runs out of memory', workerOf('for (const kept = []; ; ) kept.push(Array(50_000).fill(0))'), /memory/],
  ['omits a record', workerOf(sending(smallRecords.slice(1)) + sending([])), /records, not/],
  ['computes wrong hashes', workerOf(sending(smallRecords, () => 1) + sending([])), /digest/],
]

for (const [how, file, reason] of failures) {
  t.test(`if the thread ${how}, the state is loaded without it, with a warning`, async (t) => {
    const store = await open(t, smallDirectory)
    const preload = startPreload(file, { directory: smallDirectory, generation: 0, checkpoint: largeCheckpoint })
    t.teardown(() => preload.stop())
    const { error, loaded, reports } = await load({
      stored: store.stored,
      preload: preload.load,
      load: (take, done) => store.load(take, done),
    })
    t.equal(error, null)
    t.equal(loaded && textOf(loaded.table), textOf(small))
    t.match(reports, [{ level: 'warn', details: { reason } }])
  })
}

t.test('a thread that crashes after the last record does no harm', async (t) => {
  const late = workerOf(`${sending([])} parentPort.on('message', (request) => {
    if (request === 'stop') throw new Error('crashed') })`)
  const preload = startPreload(late, { directory: smallDirectory, generation: 0, checkpoint: largeCheckpoint })
  t.equal(await new Promise((resolve) => preload.load(() => {}, resolve)), null)
  await preload.stop()
})

t.test('the thread is asked for a bounded number of chunks ahead, and each chunk has its own turn', async (t) => {
  const threads = threadsOf(t)
  // The thread reports the number of requests in its exit code.
  const endless = workerOf(`let count = 0; parentPort.on('message', (request) => {
    if (request === 'stop') process.exit(count); count++; ${sending(smallRecords.slice(0, 1))} })`)
  const preload = startPreload(endless, { directory: smallDirectory, generation: 0, checkpoint: largeCheckpoint })
  await nextTurn()
  const exitCode = new Promise((resolve) => threads[0]?.once('exit', resolve))
  let taken = 0
  const take = (): void => {
    if (++taken === 3) setImmediate(() => void preload.stop())
  }
  t.type(await new Promise((resolve) => preload.load(take, resolve)), Error)
  t.equal(taken, 3)
  t.equal(await exitCode, chunksAhead + 3)
})

t.test('closing the store during the load ends the thread first, and neither warns nor loads again', async (t) => {
  const threads = threadsOf(t)
  const store = await open(t, largeDirectory)
  let closing: Promise<void> | null = null
  const { preload } = store
  const result = await load(
    {
      stored: store.stored,
      preload: (_take, done) => preload?.(() => void (closing ??= store.close()), done),
      load: () => t.fail('a closed store was read'),
    },
    () => closing !== null,
  )
  t.match(result, { loaded: null, reports: [] })
  await store.close()
  t.match(threads, [{ threadId: -1 }])
})

t.test(
  'a store that was never loaded ends its thread when it closes, and offers no preload after a write',
  async (t) => {
    const threads = threadsOf(t)
    await (await open(t, largeDirectory)).close()
    t.match(threads, [{ threadId: -1 }])
    const store = await open(t, largeDirectory)
    await new Promise((resolve) => store.begin().commit(largeCheckpoint, resolve))
    t.equal(store.preload, undefined)
  },
)

t.test('a damaged record in a large state is still damage', async (t) => {
  const database = new Level<Buffer, Buffer>(largeDirectory, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
  await database.put(recordKey(0, Buffer.of(1)), Buffer.from('not the counters'))
  await database.close()
  const { error, reports } = await load(await open(t, largeDirectory))
  t.type(error, DamagedStateError)
  t.match(reports, [{ level: 'warn', details: { reason: /wrong checksum/ } }])
})
