// The thread that preload.ts starts. It reads the records of a checkpoint through the main thread's open database,
// verifies their checksums and hashes them. It never writes. Any error ends the thread, and reaches preload.ts.
import { on } from 'node:events'
import { parentPort, workerData } from 'node:worker_threads'
import { Level } from 'level'
import { assert } from '../base/assert.ts'
import { expiredKeyRanges, hashRecord } from '../codec/record.ts'
import { packChunk } from './preload.ts'
import type { PreloadRequest, PreloadSource } from './preload.ts'
import { LevelStateView } from './state-view.ts'

const chunkBytes = 256 * 1024

async function sendRecords({ directory, generation, checkpoint }: PreloadSource): Promise<void> {
  assert(parentPort !== null, 'this file runs in a worker thread')
  const options = { keyEncoding: 'buffer', valueEncoding: 'buffer', createIfMissing: false, multithreading: true }
  const database = new Level<Buffer, Buffer>(directory, options)
  await database.open()
  try {
    const rules = { hashRecord, expiredKeyRanges }
    const view = new LevelStateView(generation, checkpoint, { directory, database, rules, snapshot: null })
    for await (const message of on(parentPort, 'message')) {
      const request: PreloadRequest = message[0]
      if (request === 'stop') return
      const records = await view.next(chunkBytes)
      const chunk = packChunk(
        records.map((record) => ({ key: record.key, value: record.value, hash: hashRecord(record) })),
      )
      parentPort.postMessage(chunk, [chunk])
      if (records.length === 0) return
    }
  } finally {
    await database.close()
  }
}

// `exit` ends only this thread. A module that was preloaded with `--require` could otherwise keep it running.
sendRecords(workerData).then(
  () => process.exit(),
  (error: unknown) =>
    process.nextTick(() => {
      throw error
    }),
)
