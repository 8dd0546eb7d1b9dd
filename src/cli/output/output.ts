// Writes a command's result to stdout and its remarks (diagnostics) to stderr, as text or JSON. If the reader closes
// the pipe (`holdfast ls | head`), the command exits silently.
//
// Writes are synchronous. Node.js streams would lose buffered output at `process.exit`, and they make the pipe
// non-blocking, which causes EAGAIN errors in other programs that share it. A supervisor must never wait for a log
// reader, so it leaves its blocking writes to stderr to the thread pool.
import { write, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { printableJson } from '../../base/printable-json.ts'
import { MessageQueue } from './message-queue.ts'

/** Null while writes to stderr are synchronous. */
let stderrQueue: MessageQueue | null = null

export class StdoutError extends Error {
  override readonly name = 'StdoutError'
}

export class Output {
  readonly isJson: boolean

  constructor({ json }: { readonly json: boolean }) {
    this.isJson = json
  }

  /** Prints the result: `value` as one line of JSON with `--json`, or else the text from `lines`. */
  result(value: unknown, lines: () => readonly string[]): void {
    const text = this.isJson ? [printableJson(value)] : lines()
    if (text.length > 0) writeOut(`${text.join('\n')}\n`)
  }

  /** Prints a diagnostic line on stderr, as JSON with `--json`. */
  remark(line: string): void {
    writeErr(this.#remarkText(line))
  }

  /** Keeps later writes to stderr from blocking this thread. The process must call `flushStderr` before it exits. */
  queueStderr(): void {
    stderrQueue ??= new MessageQueue({
      write: writeErrInBackground,
      describeDropped: (count) => this.#remarkText(`messages dropped because stderr was not being read: ${count}`),
    })
  }

  #remarkText(line: string): string {
    return this.isJson ? `${printableJson({ remark: line })}\n` : `holdfast: ${line}\n`
  }
}

/** Writes to stdout. If the pipe is closed, exits with the code that SIGPIPE would cause. */
export function writeOut(text: string | Buffer): void {
  try {
    writeAll(1, text)
  } catch (error) {
    if (isSystemError(error, 'EPIPE')) process.exit(128 + constants.signals.SIGPIPE)
    const why = error instanceof Error ? error.message : String(error)
    throw new StdoutError(`cannot write to stdout (${why})`, { cause: error })
  }
}

/** Writes to stderr and ignores errors, so that a crashed log reader does not stop a command running under a lock. */
export function writeErr(text: string): void {
  if (stderrQueue !== null) return stderrQueue.add(text)
  try {
    writeAll(2, text)
  } catch {
    // A failure to write to stderr cannot be reported anywhere.
  }
}

/** Resolves when the queued messages have been written. */
export async function flushStderr(): Promise<void> {
  await stderrQueue?.flushed()
}

/** Writes the last message of the process synchronously, after any that are still queued. */
export function writeFinalErr(text: string): void {
  const queued = stderrQueue?.take() ?? ''
  stderrQueue = null
  writeErr(queued + text)
}

/** Node.js opens `process.stderr` by itself whenever a socket closes, so that stream must use `writeErr` too. */
export function keepStderrBlocking(): void {
  const value = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      writeErr(chunk.toString())
      done()
    },
  })
  Object.defineProperty(process, 'stderr', { value })
}

const retryMs = 5

function writeAll(file: number, text: string | Buffer): void {
  let rest = typeof text === 'string' ? Buffer.from(text) : text
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(file, rest))
    } catch (error) {
      // EAGAIN means that the pipe is full and another program has made it non-blocking. Sleep briefly and retry.
      if (!isSystemError(error, 'EAGAIN')) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs)
    }
  }
}

async function writeErrInBackground(text: string): Promise<void> {
  let rest = Buffer.from(text)
  while (rest.length > 0) {
    try {
      const { bytesWritten } = await promisify(write)(2, rest)
      rest = rest.subarray(bytesWritten)
    } catch (error) {
      if (!isSystemError(error, 'EAGAIN')) return
      await sleep(retryMs)
    }
  }
}

export function isSystemError(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code
}
