// What a node knows of the present process of another member, to notice when a whole machine went back to a snapshot
// with its memory.
import type { Introduction, LogEnd } from '../../codec/introduction.ts'
import { asIndex, asTerm } from '../../base/ids.ts'
import type { DiskId, ProcessEpoch } from '../../base/ids.ts'

/** How far a process has said to be: its log had at least this entry in this term. */
export interface PeerProcess extends LogEnd {
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
  /** Whether it says with every link where its log ends. 0.1.0 does not. */
  readonly tells: boolean
  /** It has denied an entry that it had acknowledged. */
  readonly hasDenied: boolean
}

/** What a process has before the cluster is founded. */
export const unfounded: LogEnd = { term: asTerm(0), lastIndex: asIndex(0) }

/** Whether the process that introduces itself is the one that we know, at an earlier time. */
export function hasGoneBack({ diskId, epoch, founding, now }: Introduction, process: PeerProcess): boolean {
  if (diskId !== process.diskId || epoch !== process.epoch) return false
  if (process.hasDenied) return true
  const end = founding.founded ? now : unfounded
  return end !== null && isBehind(end, process)
}

/** With a higher term a peer may have rightly truncated what it had in a lower one (H31). */
export function isBehind(end: LogEnd, known: LogEnd): boolean {
  return end.term < known.term || (end.term === known.term && end.lastIndex < known.lastIndex)
}
