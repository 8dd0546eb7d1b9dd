// Startup checks of a data directory. The log and the bootstrap file together show whether the disk is new,
// bootstrapping, a member's or damaged (DESIGN 6, Identity). Bootstrap writes the meta record with the IDs, then the
// file, then the meta record again with `bootstrapped` set. A crash may leave any prefix of these writes (H32); any
// other combination means data loss.
//
// The critical case is a bootstrap file with an empty log. If such a node passed as new, two of them out of three would
// bootstrap a second cluster, which would grant the same locks (H27).
//
// The remaining checks verify that the state database matches the log.
import type { ChainHash, Index, Term } from '../base/ids.ts'
import type { TermSpan } from '../raft/log.ts'
import { damaged, damagedState } from './damage.ts'
import type { BootstrapRecord } from '../codec/bootstrap-record.ts'
import type { LogMeta, StoredLog } from './log-store.ts'
import type { StoredState } from './state-store.ts'
import type { Checkpoint } from '../codec/checkpoint.ts'

export type DiskStart =
  /** Nothing was ever written, so the node generates new IDs. */
  | { readonly kind: 'empty' }
  /** Bootstrap was interrupted and resumes with the same IDs. `record` is null until this disk has stored it. */
  | { readonly kind: 'founding'; readonly meta: LogMeta; readonly record: BootstrapRecord | null }
  | { readonly kind: 'founded'; readonly meta: LogMeta; readonly record: BootstrapRecord }

/** Classifies the disk, or throws DamagedError. `directory` is used only in error messages. */
export function checkDisk(directory: string, log: StoredLog, record: BootstrapRecord | null): DiskStart {
  const { meta, hardState } = log
  const hasVotedOrStored = hardState.currentTerm > 0 || log.lastIndex >= log.firstIndex
  if (meta === null) {
    if (record !== null) throw damaged(directory, 'the bootstrap file exists, but the log is empty')
    // The log store has already rejected a hard state or entries without a meta record.
    return { kind: 'empty' }
  }
  if (record === null) {
    if (hasVotedOrStored) throw damaged(directory, 'the log has a term or entries, but the bootstrap file is missing')
    if (meta.bootstrapped)
      throw damaged(directory, 'the log says that the cluster is bootstrapped, but the bootstrap file is missing')
    return { kind: 'founding', meta, record }
  }
  const own = record.members.find((member) => member.id === meta.node)
  // A disk that joins after bootstrap records that it is not a voter before it copies the bootstrap record.
  const isInitialMember = own?.diskId === meta.diskId
  if (
    (own === undefined && meta.voterSince === 0) ||
    (!isInitialMember && meta.voterSince !== null && !meta.bootstrapped)
  ) {
    throw damaged(directory, `the bootstrap file belongs to another disk: this one is ${meta.diskId} of ${meta.node}`)
  }
  if (meta.bootstrapped) return { kind: 'founded', meta, record }
  // A member votes and stores entries only after it has persisted that bootstrap is complete.
  if (hasVotedOrStored)
    throw damaged(directory, 'the log has a term or entries, but says that the cluster is not bootstrapped')
  return { kind: 'founding', meta, record }
}

export type StateStart =
  /** The state matches the log, which holds all entries after the checkpoint. */
  | { readonly kind: 'ok' }
  /** No checkpoint covers the trimmed part of the log, so the node needs a snapshot from a peer. */
  | { readonly kind: 'noState' }
  /** The snapshot is installed except for the last write to the log. */
  | { readonly kind: 'finishInstall' }
  /** The snapshot was received only in part. Its install marker is cleared from the log, and nothing else changes. */
  | { readonly kind: 'discardInstall'; readonly hasState: boolean }

/**
 * Checks that the log and the state database are consistent (DESIGN 6). A checkpoint is written once the log is durable
 * up to it, and the log is trimmed once the checkpoint is durable. So the checkpoint always lies between the log's
 * start and end, except during a snapshot install, which is first marked in the log. A state ahead of the log means
 * that the log lost acknowledged entries, so the damage is not limited to the state (H30).
 *
 * Throws DamagedError, or DamagedStateError if the log is intact. Comparing the entry at the checkpoint needs a disk
 * read and is left to `checkChain`.
 */
export function checkStateAgainstLog(directory: string, log: StoredLog, state: StoredState): StateStart {
  const { installing } = log
  const { generation, checkpoint } = state
  if (installing === null) return { kind: checkCheckpoint(directory, log, checkpoint) ? 'ok' : 'noState' }
  if (generation === installing.generation) {
    const isInstalled = checkpoint?.index === installing.index && checkpoint.chain === installing.chain
    if (isInstalled) return checkFinishedInstall(directory, log, installing.term)
    throw damagedState(
      directory,
      `generation ${generation} is not the snapshot at entry ${installing.index} that was being installed`,
    )
  }
  if (generation > installing.generation) {
    throw damaged(
      directory,
      `the state has generation ${generation}, but the log only ${installing.generation}: the log has lost writes`,
    )
  }
  return { kind: 'discardInstall', hasState: checkCheckpoint(directory, log, checkpoint) }
}

/** A snapshot's term is persisted before the snapshot becomes current, though possibly after the snapshot install marker. */
function checkFinishedInstall(directory: string, { hardState: { currentTerm } }: StoredLog, term: Term): StateStart {
  if (term <= currentTerm) return { kind: 'finishInstall' }
  throw damaged(
    directory,
    `the state is a snapshot of term ${term}, but the log knows only of term ${currentTerm}: the log has lost writes`,
  )
}

/** Throws DamagedError if the log's `chain` hash differs from the checkpoint's, since either one could be wrong. */
export function checkChain(directory: string, checkpoint: Checkpoint, chain: ChainHash): void {
  if (checkpoint.chain === chain) return
  throw damaged(directory, `entry ${checkpoint.index} in the log is not the one that the checkpoint contains`)
}

/** Checks the checkpoint against the log. Returns false if the log is trimmed and there is no checkpoint. */
function checkCheckpoint(directory: string, log: StoredLog, checkpoint: Checkpoint | null): boolean {
  const { start, lastIndex } = log
  if (checkpoint === null) return start.index === 0
  const { index, term } = checkpoint
  if (index > lastIndex) {
    throw damaged(
      directory,
      `the checkpoint is at entry ${index}, but the log ends at entry ${lastIndex}: the log has lost entries`,
    )
  }
  if (index < start.index) {
    throw damagedState(directory, `the checkpoint is at entry ${index}, but the log begins after entry ${start.index}`)
  }
  const found = index === start.index ? start.term : termAt(log.spans, index)
  if (found === term) return true
  throw damaged(directory, `entry ${index} has term ${found} in the log, but ${term} in the checkpoint`)
}

function termAt(spans: readonly TermSpan[], index: Index): Term | null {
  return spans.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? null
}
