// Describes the log position that a peer's current process has reported, in order to detect that its VM was rolled back
// to a memory snapshot.
import type { Handshake, LogEnd } from '../../codec/handshake.ts'
import { asIndex, asTerm } from '../../base/ids.ts'
import type { DiskId, ProcessEpoch } from '../../base/ids.ts'

/** A peer's process, with the highest term that it reported and the last log index that it had in that term. */
export interface PeerProcess extends LogEnd {
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
}

/** The log position of a process before the cluster is bootstrapped. */
export const emptyLogEnd: LogEnd = { term: asTerm(0), lastIndex: asIndex(0) }

/** Whether the handshake is from the known process, but shows an earlier state than it had already reported. */
export function wasRolledBack({ diskId, epoch, bootstrap, now }: Handshake, process: PeerProcess): boolean {
  if (diskId !== process.diskId || epoch !== process.epoch) return false
  const end = bootstrap.bootstrapped ? now : emptyLogEnd
  return end !== null && isBehind(end, process)
}

/** Whether `end` is older than `known`. A log in a higher term never is: it may be validly truncated (H31). */
export function isBehind(end: LogEnd, known: LogEnd): boolean {
  return end.term < known.term || (end.term === known.term && end.lastIndex < known.lastIndex)
}
