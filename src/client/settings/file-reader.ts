// Reads a file without blocking the current thread. Node's thread pool does that cheaply, but the application may fill
// it, for example with password hashes. Once a read is late, the file gets a thread of its own, which all clients share.
import { readFile } from 'node:fs/promises'
import { Worker } from 'node:worker_threads'
import { clearTimeout, setTimeout } from '../../base/real-timers.ts'
import { prepareThreadSource } from '../../base/thread-source.ts'

const poolWaitMaxMs = 20
const idleMaxMs = 60_000

/** This is text, because an installation may replace the package's files before the thread starts. */
const program = `
  const { readFileSync } = require('node:fs')
  const { parentPort, workerData: file } = require('node:worker_threads')
  parentPort.on('message', () => {
    try {
      parentPort.postMessage({ bytes: new Uint8Array(readFileSync(file)) })
    } catch ({ code }) {
      parentPort.postMessage({ code })
    }
  })`

type ReadResult = { readonly bytes: Uint8Array } | { readonly code: string }

const threadsByFile = new Map<string, ReaderThread>()

export async function readInBackground(file: string): Promise<Buffer> {
  const thread = threadsByFile.get(file)
  if (thread !== undefined) return (await thread.read()) ?? readFile(file)
  const pooled = readFile(file)
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, poolWaitMaxMs)))
  try {
    return (await Promise.race([pooled, late.then(() => threadFor(file)?.read())])) ?? (await pooled)
  } finally {
    clearTimeout(timer)
  }
}

/** Returns null if no thread can be started. The read then waits for the pool, and `Reloader` reports a long wait. */
function threadFor(file: string): ReaderThread | null {
  try {
    return threadsByFile.getOrInsertComputed(file, () => new ReaderThread(file, () => threadsByFile.delete(file)))
  } catch {
    return null
  }
}

class ReaderThread {
  readonly #worker: Worker
  readonly #pending: ((result: ReadResult | null) => void)[] = []
  #idleTimer: NodeJS.Timeout | undefined

  constructor(file: string, onExit: () => void) {
    const { code, options } = prepareThreadSource(program)
    this.#worker = new Worker(code, {
      ...options,
      name: 'holdfast file reader',
      workerData: file,
      env: {},
      // Without these options Node.js would open this process's stdout, which makes a shared pipe non-blocking.
      stdout: true,
      stderr: true,
    })
    this.#worker.on('message', (result: ReadResult) => {
      this.#pending.shift()?.(result)
      if (this.#pending.length > 0) return
      this.#idleTimer = setTimeout(() => void this.#worker.terminate(), idleMaxMs).unref()
    })
    // An error is followed by `exit`, which returns the pending reads to the pool.
    this.#worker.on('error', () => {})
    this.#worker.on('exit', () => {
      onExit()
      for (const resolve of this.#pending) resolve(null)
    })
    this.#worker.unref()
  }

  /** Resolves to null if the thread ends first. */
  async read(): Promise<Buffer | null> {
    clearTimeout(this.#idleTimer)
    this.#worker.postMessage('read')
    const result = await new Promise<ReadResult | null>((resolve) => this.#pending.push(resolve))
    if (result === null) return null
    if ('code' in result) throw Object.assign(new Error('the file cannot be read'), result)
    return Buffer.from(result.bytes)
  }
}
