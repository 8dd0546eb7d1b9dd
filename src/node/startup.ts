// Loads a node's state from disk at startup (DESIGN 6): finishes or discards an interrupted snapshot install, loads the
// checkpoint's records, and checks log and state against each other. If the state is corrupt or the log does not
// connect to it, only the state is lost: the node keeps voting with its log and gets a snapshot.
import { assert } from '../base/assert.ts'
import { createDigestBuilder } from '../codec/digest.ts'
import type { DigestBuilder } from '../codec/digest.ts'
import { asIndex } from '../base/ids.ts'
import type { DiskId, Index, NodeId } from '../base/ids.ts'
import type { Limits, LockState } from '../lockfsm/state/state.ts'
import { initialConfiguration } from '../raft/configuration.ts'
import type { Configuration, HardState } from '../raft/entry.ts'
import type { StoredLog as RaftLog } from '../raft/log.ts'
import { createRaft } from '../raft/start.ts'
import type { RaftState } from '../raft/state.ts'
import type { RaftOptions } from '../raft/options.ts'
import { checkChain, checkStateAgainstLog } from '../storage/startup-checks.ts'
import type { InstallMarker, LogMeta, LogStore, StoredLog } from '../storage/log-store.ts'
import type { StateStore } from '../storage/state-store.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'
import type { DiskWriter } from './core/disk-writer.ts'
import type { Host } from './host/host.ts'
import { loadState } from './checkpoints/state-loader.ts'

export interface StartupDeps {
  readonly self: NodeId
  readonly diskId: DiskId
  readonly host: Host
  readonly store: LogStore
  /** The content of `store`. */
  readonly stored: StoredLog
  readonly state: StateStore
  readonly disk: DiskWriter
  readonly limits: Limits
  /** Creates the lock table of a new cluster. */
  readonly newLock: () => LockState
  /** The initial members and their disks. */
  readonly initialMembers: Configuration
  /** Whether the stores are being closed and must no longer be used. */
  readonly isStopped: () => boolean
}

/** The state with which a replica starts. */
export interface LoadedReplica {
  readonly table: LockState
  readonly digestBuilder: DigestBuilder
  readonly log: RaftLog
  /** The index of the loaded checkpoint. */
  readonly applied: Index
  readonly configuration: Configuration
  readonly hasState: boolean
}

/** Calls `done` once, unless the node stops. If only the state is corrupt, the error is a DamagedStateError. */
export function loadFromDisk(
  deps: StartupDeps,
  done: (error: Error | null, loaded: LoadedReplica | null) => void,
): void {
  const { self, stored, state, disk } = deps
  const checked = attempt(() => checkStateAgainstLog(self, stored, state.stored))
  if (checked instanceof Error) return done(checked, null)
  switch (checked.kind) {
    case 'ok':
      return load(deps, stored, done)
    case 'noState':
      return done(null, withoutState(deps, stored))
    case 'discardInstall':
      return disk.store({ installing: null }, () => {
        if (checked.hasState) load(deps, stored, done)
        else done(null, withoutState(deps, stored))
      })
    case 'finishInstall':
      return finishInstall(deps, done)
  }
}

/**
 * Finishes an interrupted snapshot install. The records are loaded first, so that if they are corrupt the log is still
 * unchanged and the node can continue with the log alone.
 */
function finishInstall(deps: StartupDeps, done: (error: Error | null, loaded: LoadedReplica | null) => void): void {
  const { stored, state, disk, host } = deps
  const start = stored.installing
  const { checkpoint } = state.stored
  assert(start !== null && checkpoint !== null, 'an install that can be finished has a mark and a state')
  const keepsTail = containsEntry(stored, start)
  loadAs(deps, { checkpoint, log: asInstalled(stored, start, keepsTail) }, (error, loaded) => {
    if (loaded === null) return done(error, null)
    const durable = (): void => {
      host.report({ level: 'info', message: 'finished installing a snapshot', details: { index: start.index } })
      done(null, loaded)
    }
    // The state store already switched to the snapshot's records before the crash.
    const prepare = (prepared: (error: null) => void): void => prepared(null)
    disk.install({
      writeNumber: null,
      installed: { start, keepsTail, version: loaded.table.version },
      prepare,
      durable,
    })
    disk.start()
  })
}

function load(
  deps: StartupDeps,
  log: RaftLog,
  done: (error: Error | null, loaded: LoadedReplica | null) => void,
): void {
  const { self, store, state, isStopped } = deps
  const { checkpoint } = state.stored
  if (checkpoint === null) return done(null, withoutState(deps, log))
  store.chainAt(checkpoint.index, (unreadable, chain) => {
    if (isStopped()) return
    const problem = unreadable ?? attempt(() => checkChain(self, checkpoint, chain))
    if (problem instanceof Error) return done(problem, null)
    loadAs(deps, { checkpoint, log }, done)
  })
}

function loadAs(
  deps: StartupDeps,
  { checkpoint, log }: { readonly checkpoint: Checkpoint; readonly log: RaftLog },
  done: (error: Error | null, loaded: LoadedReplica | null) => void,
): void {
  loadState(deps, (error, loaded) => {
    if (deps.isStopped()) return
    if (error !== null || loaded === null) return done(error, null)
    const { table, digestBuilder } = loaded
    const { configuration } = checkpoint
    done(null, { table, digestBuilder, log, applied: checkpoint.index, configuration, hasState: true })
  })
}

export interface RaftStartOptions {
  readonly self: NodeId
  readonly raft: RaftOptions
  readonly host: Host
  readonly hardState: HardState
  readonly meta: LogMeta
}

/** Creates the Raft state from the data loaded from disk. */
export function createRaftState(
  loaded: LoadedReplica,
  { self, raft, host, hardState, meta }: RaftStartOptions,
): RaftState {
  const { log, applied, configuration, hasState } = loaded
  return createRaft({
    self,
    options: raft,
    random: () => host.random(),
    now: host.now(),
    stored: { ...log, hardState },
    applied,
    configuration,
    diskId: meta.diskId,
    voterSince: meta.voterSince,
    hasState,
  })
}

/**
 * Starts without a checkpoint. A log that begins at the first entry needs none. Otherwise the compacted entries are
 * lost, including the membership, so the node recognizes no voter but itself and does not lead until it has a snapshot.
 */
function withoutState({ newLock, initialMembers, self, diskId }: StartupDeps, log: RaftLog): LoadedReplica {
  const hasState = log.start.index === 0
  const configuration = hasState ? initialMembers : initialConfiguration([{ id: self, diskId }])
  const { index: applied } = log.start
  return { table: newLock(), digestBuilder: createDigestBuilder(), log, applied, configuration, hasState }
}

/** Whether the log contains the last entry of the snapshot. */
function containsEntry({ start, lastIndex, spans }: StoredLog, { index, term }: InstallMarker): boolean {
  if (index === start.index) return term === start.term
  if (index < start.index || index > lastIndex) return false
  return spans.findLast(({ firstIndex }) => firstIndex <= index)?.term === term
}

/** The log as it will be after the snapshot install's final write. */
function asInstalled(stored: StoredLog, { index, term, time }: InstallMarker, keepsTail: boolean): RaftLog {
  const start = { index, term, time }
  if (!keepsTail || stored.lastIndex === index) return { start, lastIndex: index, lastTime: time, spans: [], notes: [] }
  const first = index + 1
  const behind = stored.spans.filter(({ firstIndex }) => firstIndex > first)
  const cut = stored.spans.findLast(({ firstIndex }) => firstIndex <= first)
  const spans = cut === undefined ? behind : [{ term: cut.term, firstIndex: asIndex(index + 1) }, ...behind]
  const notes = stored.notes.filter((note) => note.index > index)
  return { start, lastIndex: stored.lastIndex, lastTime: stored.lastTime, spans, notes }
}

function attempt<T>(run: () => T): T | Error {
  try {
    return run()
  } catch (error) {
    if (error instanceof Error) return error
    throw error
  }
}
