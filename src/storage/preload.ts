// Starts the thread that reads a large checkpoint at startup (preload-worker.ts), and receives its records. The thread
// takes over the reading, the checksums and the hashes, which are a third of the work of loading a checkpoint.
//
// The thread sends one chunk for each request, so it is never more than `chunksAhead` ahead of the lock table. An error
// from here says nothing about the disk: the caller must then load the records with `StateStore.load`.
import { on } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { asError } from '../base/assert.ts'
import { packageFile } from '../base/package-files.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'
import type { LoadedRecordBytes } from '../codec/record.ts'
import type { LoadRecords } from './state-store.ts'

export interface PreloadOptions {
  /** The compiled preload-worker.ts, which has the rules of codec/record.ts. */
  readonly file: URL
  /** A checkpoint with fewer records starts no thread. */
  readonly recordsMin: number
}

/** The `workerData` of the thread. The database must be open in this process until the thread has exited. */
export interface PreloadSource {
  readonly directory: string
  readonly generation: number
  readonly checkpoint: Checkpoint
}

export type PreloadRequest = 'next' | 'stop'

export interface Preload {
  /** Call it at most once. */
  readonly load: LoadRecords
  /** Resolves when the thread has exited. A load in progress fails. */
  stop(): Promise<void>
}

export const defaultPreloadOptions: PreloadOptions = {
  file: packageFile('build/bundled/node/preload-worker.js'),
  // For a smaller checkpoint, the thread's start would use more CPU time than the main thread saves.
  recordsMin: 20_000,
}

/** A chunk has about 256 KiB at most. A thread that ran further ahead would take the CPU from the loading of modules. */
export const chunksAhead = 4
/** The thread keeps only its current chunk. */
const resourceLimits = { maxOldGenerationSizeMb: 64 }

export function startPreload(file: URL, source: PreloadSource): Preload {
  try {
    return preloadFrom(new Worker(file, { workerData: source, resourceLimits }))
  } catch (error) {
    return { load: (_take, done) => process.nextTick(done, asError(error)), stop: () => Promise.resolve() }
  }
}

function preloadFrom(worker: Worker): Preload {
  const request = (what: PreloadRequest): void => worker.postMessage(what)
  // The iterator keeps the chunks and the error that arrive before `load`. An error after the last chunk is harmless.
  const chunks = on(worker, 'message', { close: ['exit'] })
  worker.on('error', () => {})
  const exited = new Promise<void>((resolve) => worker.once('exit', () => resolve()))
  let isStopped = false
  for (let count = 0; count < chunksAhead; count++) request('next')

  const receive = async (take: (records: readonly LoadedRecordBytes[]) => void): Promise<null> => {
    for await (const [chunk] of chunks) {
      if (isStopped) break
      const records = unpackChunk(chunk)
      if (records.length === 0) return null
      request('next')
      take(records)
      await nextTurn()
    }
    throw new Error('the thread ended before the last record')
  }
  // `terminate` could interrupt LevelDB's native code, so the thread is asked to close its handle and exit.
  const stop = (): Promise<void> => {
    isStopped = true
    request('stop')
    return exited
  }
  return {
    load: (take, done) =>
      void receive(take)
        .catch(asError)
        .then((error) => {
          void stop()
          process.nextTick(done, error)
        }),
    stop,
  }
}

/** The hash, the length of the key and the length of the value. */
const headerBytes = 12

/** Packs records into one buffer, which can move between threads without a copy. An empty chunk ends the records. */
export function packChunk(records: readonly Required<LoadedRecordBytes>[]): ArrayBuffer {
  const chunk = new ArrayBuffer(
    records.reduce((sum, { key, value }) => sum + headerBytes + key.length + value.length, 0),
  )
  const view = new DataView(chunk)
  const bytes = new Uint8Array(chunk)
  let at = 0
  for (const { key, value, hash } of records) {
    view.setUint32(at, hash)
    view.setUint32(at + 4, key.length)
    view.setUint32(at + 8, value.length)
    bytes.set(key, at + headerBytes)
    bytes.set(value, at + headerBytes + key.length)
    at += headerBytes + key.length + value.length
  }
  return chunk
}

function unpackChunk(chunk: ArrayBuffer): LoadedRecordBytes[] {
  const view = new DataView(chunk)
  const records: LoadedRecordBytes[] = []
  for (let at = 0; at < chunk.byteLength;) {
    const key = Buffer.from(chunk, at + headerBytes, view.getUint32(at + 4))
    const value = new Uint8Array(chunk, at + headerBytes + key.length, view.getUint32(at + 8))
    records.push({ key, value, hash: view.getUint32(at) })
    at += headerBytes + key.length + value.length
  }
  return records
}
