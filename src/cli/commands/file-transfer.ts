// Streams a guarded file to stdout, or through a command and back, for `holdfast file`. This module and the guard are
// bundled apart from the rest of the CLI, so that other commands do not load them. It must not import the CLI's
// modules, whose classes and state would be duplicated.
import { spawn } from 'node:child_process'
import { closeSync, fstatSync, read } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, pipeline } from 'node:stream'
import { promisify } from 'node:util'
import { fingerprintOf, inTurn, locateFile, readFenced, writeFenced } from '../../guard/internal.ts'
import type { FileRequest, LocatedFile } from '../../guard/internal.ts'
import { openPipe } from './file-pipe.ts'

export interface Producer {
  readonly command: readonly string[]
  /** The descriptors from stderr on. */
  readonly otherStdio: readonly (number | 'ignore')[]
  /** Abandons the update, and sends SIGTERM to the command. */
  readonly signal: AbortSignal
  /** Whether a command that prints nothing may empty the file. */
  readonly allowEmpty: boolean
}

type CommandEnd =
  | { readonly kind: 'exited'; readonly code: number }
  | { readonly kind: 'killed'; readonly signal: NodeJS.Signals }
  | { readonly kind: 'not_started'; readonly reason: string }

export type UpdateEnd =
  | { readonly kind: 'written' }
  /** The command printed nothing, and the file kept its content. */
  | { readonly kind: 'no_output' }
  /** The command of another update of this file has started this one, which would wait for it forever. */
  | { readonly kind: 'nested' }
  | { readonly kind: 'abandoned' }
  /** The file changed while the command ran, and was left as it is. */
  | { readonly kind: 'conflict' }
  | CommandEnd

const chunkBytes = 256 * 1024
/** Tells the descendants of a command the turns of the updates that wait for them. */
const turnsVariable = 'HOLDFAST_FILE_TURNS'
const silentWaitMs = 10_000

/** Returns false if the file does not exist. `print` must be done with each chunk when it returns. */
export async function printFile(file: FileRequest, print: (chunk: Buffer) => void): Promise<boolean> {
  return await readFenced(await locateFile(file), async (opened) => {
    if (opened === null) return false
    const buffer = Buffer.allocUnsafe(chunkBytes)
    for (;;) {
      const { bytesRead } = await promisify(read)(opened.fd, buffer, 0, buffer.length, null)
      if (bytesRead === 0) return true
      print(buffer.subarray(0, bytesRead))
    }
  })
}

/** Thrown into the write, so that it stores nothing. */
class UpdateFailure extends Error {
  readonly end: UpdateEnd

  constructor(end: UpdateEnd) {
    super('the update failed')
    this.end = end
  }
}

/** Replaces the file with the output of a command that reads its present content. */
export async function updateFile(file: FileRequest, producer: Producer): Promise<UpdateEnd> {
  const located = await locateFile(file)
  const outerTurns = process.env[turnsVariable]?.split(' ') ?? []
  const waitStart = performance.now()
  let hasReported = false
  const onWait = (others: readonly { readonly name: string }[]): void => {
    if (others.some(({ name }) => outerTurns.includes(name))) throw new UpdateFailure({ kind: 'nested' })
    if (hasReported || performance.now() - waitStart < silentWaitMs) return
    hasReported = true
    const paths = others.map(({ name }) => join(located.fence, name)).join(' and ')
    const advice = `If it was killed on another machine or in another container, delete ${paths}`
    file.warn(`waiting for another update of ${file.path} with the same token. ${advice}`)
  }
  try {
    await inTurn(located, { signal: producer.signal, onWait }, (turn) => {
      const env = { ...process.env, [turnsVariable]: [...outerTurns, turn].join(' ') }
      return replaceWithOutput(located, { ...producer, env })
    })
    return { kind: 'written' }
  } catch (error) {
    if (error instanceof UpdateFailure) return error.end
    if (error === producer.signal.reason) return { kind: 'abandoned' }
    throw error
  }
}

interface ProducerInTurn extends Producer {
  readonly env: NodeJS.ProcessEnv
}

async function replaceWithOutput(located: LocatedFile, producer: ProducerInTurn): Promise<void> {
  const stopped = new AbortController()
  const signal = AbortSignal.any([producer.signal, stopped.signal])
  // The read happens inside the write, whose pin keeps the old content readable on NFS for as long as the command runs.
  async function* produce(): AsyncGenerator<Uint8Array> {
    const { hadContent, before, output, ended } = await readFenced(located, async (opened) => ({
      hadContent: opened !== null && fstatSync(opened.fd).size > 0,
      before: located.usesNfs ? openFingerprint(opened?.fd) : await fingerprintByName(located),
      ...start({ ...producer, signal }, opened?.fd),
    }))
    let hasEmptied = hadContent
    for await (const chunk of output) {
      hasEmptied = false
      yield chunk
    }
    const end = await ended
    signal.throwIfAborted()
    // A command that edits the file in place, such as `sed -i`, succeeds without printing the content.
    if (isSuccess(end) && !(await hasChanged(located, { before, hasEmptied }))) {
      if (hasEmptied && !producer.allowEmpty) throw new UpdateFailure({ kind: 'no_output' })
      return
    }
    // A successor changes the file, and removes the old content on NFS. The stale token is then the cause to report.
    await readFenced(located, () => Promise.resolve())
    throw new UpdateFailure(isSuccess(end) ? { kind: 'conflict' } : end)
  }
  try {
    await writeFenced(located, produce())
  } finally {
    stopped.abort()
  }
}

/** Whether the file has changed since it had the fingerprint `before`, which is null for a missing file. */
async function hasChanged(
  file: LocatedFile,
  { before, hasEmptied }: { readonly before: string | null; readonly hasEmptied: boolean },
): Promise<boolean> {
  if (!file.usesNfs) return (await fingerprintByName(file)) !== before
  // A command such as `mv` removes the file and prints nothing, and the read below would hide that by repairing it. A
  // missing file alone is no sign of a change, because a former holder's NFS client can move it aside.
  if (hasEmptied && (await fingerprintByName(file)) === null) return true
  // Only a guarded read gets past the client's caches.
  return (await readFenced(file, async (opened) => openFingerprint(opened?.fd))) !== before
}

async function fingerprintByName({ fileSystem, path }: LocatedFile): Promise<string | null> {
  return (await fileSystem.stat(path))?.fingerprint ?? null
}

function openFingerprint(fd: number | undefined): string | null {
  return fd === undefined ? null : fingerprintOf(fstatSync(fd, { bigint: true }))
}

function isSuccess(end: CommandEnd): boolean {
  return end.kind === 'exited' && end.code === 0
}

/**
 * The command reads the file directly. Its output passes through this process, because many commands ignore a failed
 * write, and would leave a truncated file on a full disk.
 */
function start(
  { command: [name = '', ...args], otherStdio, signal, env }: ProducerInTurn,
  input: number | undefined,
): { readonly output: AsyncIterable<Uint8Array>; readonly ended: Promise<CommandEnd> } {
  signal.throwIfAborted()
  const pipe = openPipe()
  const child = spawn(name, args, { stdio: [input ?? 'ignore', pipe?.writer ?? 'pipe', ...otherStdio], signal, env })
  if (pipe !== null) closeSync(pipe.writer)
  const ended = new Promise<CommandEnd>((resolve) => {
    child.on('error', (error) => resolve({ kind: 'not_started', reason: error.message }))
    child.once('exit', (code, killer) =>
      resolve(killer === null ? { kind: 'exited', code: code ?? 1 } : { kind: 'killed', signal: killer }),
    )
  })
  // Node.js discards the output of a child that exits before anything reads it.
  const output = new PassThrough()
  const source = pipe?.reader ?? child.stdout
  if (source) pipeline(source, output, () => {})
  else output.end()
  signal.addEventListener('abort', () => output.destroy(signal.reason))
  return { output: untilFailure(output, ended), ended }
}

/** Ends as soon as the command has failed, because a background process may keep its output open forever. */
async function* untilFailure(output: PassThrough, ended: Promise<CommandEnd>): AsyncGenerator<Uint8Array> {
  const failure = new Error('the command failed')
  void ended.then((end) => isSuccess(end) || output.destroy(failure))
  try {
    yield* output
  } catch (error) {
    if (error !== failure) throw error
  }
}
