// Finds out at the start whether a disk is new, in a founding, a member's or damaged, from the log and the founding
// file together (DESIGN 6, Identity). A founding writes the meta record with the ids, then the file, then the meta
// record again, with `founded`. Any prefix of that, as a crash may leave it, is a legal start (H32); any other
// combination is a disk that lost something.
//
// The important case is the file without a log. With an empty log the node would pass for a new one, two such nodes out
// of three would found a second cluster beside the first, and its tokens would start at 1 (H27).
//
// After that, it checks that the state belongs to the log.
import type { Index, Term } from '../base/ids.ts'
import type { TermSpan } from '../raft/log.ts'
import { damaged, damagedState } from './damage.ts'
import type { FoundingRecord } from './founding-store.ts'
import type { ChainHash, LogMeta, StoredLog } from './log-store.ts'
import type { Checkpoint, StoredState } from './state-store.ts'

export type DiskStart =
  /** Nothing was ever written: the node draws its ids. */
  | { readonly kind: 'empty' }
  /** The founding was interrupted and goes on with the same ids. `record` is null until this disk has stored it. */
  | { readonly kind: 'founding'; readonly meta: LogMeta; readonly record: FoundingRecord | null }
  | { readonly kind: 'founded'; readonly meta: LogMeta; readonly record: FoundingRecord }

/** `folder` is only for the message. Throws DamagedError. */
export function checkDisk(folder: string, log: StoredLog, record: FoundingRecord | null): DiskStart {
  const { meta, hardState } = log
  const hasVotedOrStored = hardState.currentTerm > 0 || log.lastIndex >= log.firstIndex
  if (meta === null) {
    if (record !== null) throw damaged(folder, 'the founding file is there, but the log beside it is empty')
    // The log store itself refuses a hard state or entries without a meta record.
    return { kind: 'empty' }
  }
  if (record === null) {
    if (hasVotedOrStored) throw damaged(folder, 'the log has a term or entries, but the founding file is missing')
    if (meta.founded)
      throw damaged(folder, 'the log says that the cluster is founded, but the founding file is missing')
    return { kind: 'founding', meta, record }
  }
  const own = record.members.find((member) => member.id === meta.node)
  // A disk that comes later records that it is not a voter before it stores the founding of the others.
  const isFounder = own?.diskId === meta.diskId
  if ((own === undefined && meta.voterSince === 0) || (!isFounder && meta.voterSince !== null && !meta.founded)) {
    throw damaged(folder, `the founding file belongs to another disk: this one is ${meta.diskId} of ${meta.node}`)
  }
  if (meta.founded) return { kind: 'founded', meta, record }
  // A member votes and stores entries only after it has stored that every member has the record.
  if (hasVotedOrStored) throw damaged(folder, 'the log has a term or entries, but says that the cluster is not founded')
  return { kind: 'founding', meta, record }
}

export type StateStart =
  /** The state belongs to the log, which holds all entries after its checkpoint. */
  | { readonly kind: 'ok' }
  /** No checkpoint covers what comes before the start of the log: the node needs a snapshot from another. */
  | { readonly kind: 'noState' }
  /** The snapshot is installed except for the last write to the log. */
  | { readonly kind: 'finishInstall' }
  /** The snapshot did not arrive completely: its install is cleared from the log, and everything is as before. */
  | { readonly kind: 'discardInstall'; readonly hasState: boolean }

/**
 * Checks that log and state belong together (DESIGN 6). A checkpoint is written once the log is durable up to it, and
 * the log is trimmed once the checkpoint is durable. So the state is never ahead of the log, and the start of the log
 * never ahead of the state, except between the writes of an install, which is first recorded in the log. If the state
 * is ahead of the log, the log has lost entries that it had confirmed, and the damage is not in the state alone (H30).
 *
 * `folder` is only for the message. Throws DamagedError, or DamagedStateError if the log is intact. That log and state
 * have the same entry at the checkpoint is for `checkChain` to see, because it takes a read.
 */
export function checkStateAgainstLog(folder: string, log: StoredLog, state: StoredState): StateStart {
  const { installing } = log
  const { generation, checkpoint } = state
  if (installing === null) return { kind: goesWithLog(folder, log, checkpoint) ? 'ok' : 'noState' }
  if (generation === installing.generation) {
    const isInstalled = checkpoint?.index === installing.index && checkpoint.chain === installing.chain
    if (isInstalled) return finishing(folder, log, installing.term)
    throw damagedState(
      folder,
      `generation ${generation} is not the snapshot at entry ${installing.index} that was being installed`,
    )
  }
  if (generation > installing.generation) {
    throw damaged(
      folder,
      `the state has generation ${generation}, but the log only ${installing.generation}: the log has lost writes`,
    )
  }
  return { kind: 'discardInstall', hasState: goesWithLog(folder, log, checkpoint) }
}

/** The term of a snapshot is stored before the snapshot becomes the state, though perhaps after the install's mark. */
function finishing(folder: string, { hardState: { currentTerm } }: StoredLog, term: Term): StateStart {
  if (term <= currentTerm) return { kind: 'finishInstall' }
  throw damaged(
    folder,
    `the state is a snapshot of term ${term}, but the log knows only of term ${currentTerm}: the log has lost writes`,
  )
}

/** `chain` is that of the log's entry at the checkpoint. Throws DamagedError: nobody can say which of the two is wrong. */
export function checkChain(folder: string, checkpoint: Checkpoint, chain: ChainHash): void {
  if (checkpoint.chain === chain) return
  throw damaged(folder, `entry ${checkpoint.index} in the log is not the one that the checkpoint contains`)
}

/** False if the state lacks what came before the start of the log. */
function goesWithLog(folder: string, log: StoredLog, checkpoint: Checkpoint | null): boolean {
  const { start, lastIndex } = log
  if (checkpoint === null) return start.index === 0
  const { index, term } = checkpoint
  if (index > lastIndex) {
    throw damaged(
      folder,
      `the checkpoint is at entry ${index}, but the log ends at entry ${lastIndex}: the log has lost entries`,
    )
  }
  if (index < start.index) {
    throw damagedState(folder, `the checkpoint is at entry ${index}, but the log begins after entry ${start.index}`)
  }
  const found = index === start.index ? start.term : termAt(log.spans, index)
  if (found === term) return true
  throw damaged(folder, `entry ${index} has term ${found} in the log, but ${term} in the checkpoint`)
}

function termAt(spans: readonly TermSpan[], index: Index): Term | null {
  return spans.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? null
}
