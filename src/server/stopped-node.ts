// Reads the data directory of a node that is not running, and makes an offline backup of it.
//
// The backup has the whole log, unlike one from a running node. The commit index is not stored, and a follower learns
// of a commit only after the client does, so the last entries may have been acknowledged. They may also never have been
// committed; a restore is correct either way (DESIGN 6, Recovery).
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { asIndex } from '../base/ids.ts'
import type { ChainHash, Index, NodeId, Term } from '../base/ids.ts'
import { expiredKeyRanges, hashRecord } from '../codec/record.ts'
import { initialConfiguration, sortedById } from '../raft/configuration.ts'
import type { Configuration, Entry } from '../raft/entry.ts'
import { BackupEncoder } from '../storage/backup-format.ts'
import type { BackupPart } from '../storage/backup-format.ts'
import { BootstrapFile } from '../storage/bootstrap-store.ts'
import type { BootstrapRecord } from '../codec/bootstrap-record.ts'
import { damaged } from '../storage/damage.ts'
import { exists } from '../storage/level-directory.ts'
import { openLevelLogStore } from '../storage/level-log-store.ts'
import { openLevelStateStore } from '../storage/level-state-store.ts'
import type { LogStore } from '../storage/log-store.ts'
import { checkChain, checkDisk, checkStateAgainstLog } from '../storage/startup-checks.ts'
import { DamagedStateError } from '../storage/state-store.ts'
import type { StateStore, StateView } from '../storage/state-store.ts'
import type { RecordBytes } from '../codec/record.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'

/** The directory cannot be used for this purpose. Nothing was changed. */
export class DataDirectoryError extends Error {
  override readonly name = 'DataDirectoryError'
  readonly code = 'data_directory'
}

const chunkBytes = 256 * 1024
const chunkEntries = 8192

interface Contents {
  readonly id: NodeId
  readonly record: BootstrapRecord
  readonly log: LogStore
  /** Null if the state is damaged, and the log makes up for it. */
  readonly state: StateStore | null
  /** The last entry of the data: that of the log, or of a snapshot that was about to replace the log. */
  readonly last: { readonly index: Index; readonly term: Term }
}

export class StoppedNode implements AsyncDisposable {
  readonly id: NodeId
  readonly record: BootstrapRecord
  readonly last: Contents['last']
  readonly #log: LogStore
  readonly #state: StateStore | null

  private constructor({ id, record, log, state, last }: Contents) {
    this.id = id
    this.record = record
    this.last = last
    this.#log = log
    this.#state = state
  }

  /** Locks the directory and checks it as a starting node does. Throws DataDirectoryError or an error of damage.ts. */
  static async open(directory: string): Promise<StoppedNode> {
    const record = await readBootstrapRecord(directory)
    // Opening a store would create it.
    if (!(await exists(join(directory, 'log')))) throw damaged(directory, 'its log is missing')
    const log = await openLevelLogStore(join(directory, 'log'))
    let state: StateStore | null = null
    try {
      const disk = checkDisk(directory, log.stored, record)
      if (disk.kind !== 'founded') throw new DataDirectoryError(`${directory} has not completed its bootstrap`)
      state = await openState(directory, log)
      const last = await lastEntry(directory, log, state)
      return new StoppedNode({ id: disk.meta.node, record, log, state, last })
    } catch (error) {
      await Promise.all([log.close(), state?.close()])
      throw error
    }
  }

  /**
   * Every node that may consider itself a member. The newest membership change may not be committed, unless the
   * checkpoint includes it, so a member that it removes still counts.
   */
  get members(): Configuration {
    const checkpoint = this.#checkpoint
    const configurations = [checkpoint?.configuration ?? initialConfiguration(this.record.members)]
    for (const { index, note } of this.#log.stored.notes) {
      const isInTail = index > (checkpoint?.index ?? 0) && index <= this.last.index
      if (isInTail && note.kind === 'membersChanged') configurations.push(note.configuration)
    }
    const byId = new Map(configurations.slice(-2).flatMap((members) => members.map((member) => [member.id, member])))
    return sortedById([...byId.values()])
  }

  /** The content of a backup of this node. */
  async *parts(): AsyncGenerator<BackupPart> {
    const checkpoint = this.#checkpoint
    yield { kind: 'header', ...this.record, checkpoint, version: this.#log.version }
    const view = this.#state?.openView() ?? null
    if (view !== null) yield* recordsOf(view)
    const read = promisify<Parameters<LogStore['read']>[0], readonly Entry[]>(this.#log.read.bind(this.#log))
    for (let from = (checkpoint?.index ?? 0) + 1; from <= this.last.index;) {
      const to = asIndex(Math.min(this.last.index, from + chunkEntries - 1))
      const entries = await read({ from: asIndex(from), to, bytesMax: chunkBytes })
      yield { kind: 'entries', entries }
      from += entries.length
    }
  }

  /** The bytes of a backup of this node. */
  async *backup(): AsyncGenerator<Uint8Array> {
    const encoder = new BackupEncoder()
    for await (const part of this.parts()) {
      if (part.kind === 'header') yield encoder.open(part)
      else yield part.kind === 'records' ? encoder.records(part.records) : encoder.entries(part.entries)
    }
    yield encoder.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#log.close(), this.#state?.close()])
  }

  get #checkpoint(): Checkpoint | null {
    return this.#state?.stored.checkpoint ?? null
  }
}

/** Also checks the caller: opening a database creates files, which the node could not use if they were root's. */
export async function readBootstrapRecord(directory: string): Promise<BootstrapRecord> {
  const path = join(directory, 'founding')
  if (!(await exists(path)))
    throw new DataDirectoryError(`${directory} is not the data directory of a cluster member. Check --data`)
  const { uid } = await stat(path)
  if (uid !== (process.geteuid?.() ?? uid))
    throw new DataDirectoryError(`${directory} belongs to user ${uid}. Run this command as that user`)
  const record = new BootstrapFile(path).read()
  if (record === null) throw damaged(path, 'it is missing')
  return record
}

/** Returns null for a damaged state if the log has all entries from the first on. */
async function openState(directory: string, log: LogStore): Promise<StateStore | null> {
  try {
    return await openLevelStateStore(join(directory, 'state'), { rules: { hashRecord, expiredKeyRanges } })
  } catch (error) {
    if (error instanceof DamagedStateError && log.stored.start.index === 0) return null
    throw error
  }
}

async function lastEntry(directory: string, log: LogStore, state: StateStore | null): Promise<Contents['last']> {
  const { start, lastIndex, spans } = log.stored
  const endOfLog = { index: lastIndex, term: spans.at(-1)?.term ?? start.term }
  if (state === null) return endOfLog
  const { kind } = checkStateAgainstLog(directory, log.stored, state.stored)
  const { checkpoint } = state.stored
  if (checkpoint === null) {
    if (start.index === 0) return endOfLog
    throw damaged(directory, `it has no checkpoint, and its log begins after entry ${start.index}`)
  }
  const isInLog = checkpoint.index >= start.index && checkpoint.index <= lastIndex
  const chain = isInLog ? await promisify<Index, ChainHash>(log.chainAt.bind(log))(checkpoint.index) : ''
  // The node stopped while it installed a snapshot. The old log continues the snapshot only if it has its last entry.
  if (kind === 'finishInstall' && chain !== checkpoint.chain) return { index: checkpoint.index, term: checkpoint.term }
  checkChain(directory, checkpoint, chain)
  return endOfLog
}

async function* recordsOf(view: StateView): AsyncGenerator<BackupPart> {
  try {
    for (let isLast = false; !isLast;) {
      const records = await new Promise<readonly RecordBytes[]>((resolve, reject) =>
        view.read(chunkBytes, (error, chunk, isAtEnd) => {
          isLast = isAtEnd
          if (error === null) resolve(chunk)
          else reject(error)
        }),
      )
      yield { kind: 'records', records }
    }
  } finally {
    view.close()
  }
}
