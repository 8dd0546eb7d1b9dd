// The leader's replication progress and flow control for one follower (§5.3, thesis §10.2.1).
//
// `probe`: the match point is unknown, so one append is sent at a time. `replicate`: appends are pipelined, bounded in
// messages and bytes; `nextIndex` runs ahead of `matchIndex`, which moves only when the member acknowledges durable
// entries. `snapshot`: the member needs entries that our log no longer has (§7), and gets only heartbeats until the
// shell has sent it a snapshot.
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import type { RaftOptions } from './options.ts'

export interface Progress {
  mode: 'probe' | 'replicate' | 'snapshot'
  /** The highest index that the member has acknowledged as durable in this term. */
  matchIndex: Index
  /** Like `matchIndex`, but only from the member's confirmed voter disk (voter-disks.ts). Commits use this index. */
  voterMatchIndex: Index
  nextIndex: Index
  /** Appends with entries that are not acknowledged, oldest first. */
  readonly inflight: SentAppend[]
  inflightBytes: number
  /** In `probe` mode: the append in flight, until its response arrives or the next heartbeat is due. */
  probe: SentAppend | null
  /** Newest round and commit index that the member was sent. */
  roundSent: number
  commitSent: Index
  /** The highest index whose commit a client of the member is waiting for. */
  commitAwaited: Index
  /** The newest heartbeat round for which a response of the member confirms reads. */
  roundAnswered: number
  /** When the newest round that the member responded to began. */
  contactAt: number
  /** Number of the pending `loadEntries` for this member; null if there is none. */
  load: number | null
}

/** An append that carried entries up to `lastIndex`. It was empty if `lastIndex` is below `nextIndex`. */
interface SentAppend {
  readonly lastIndex: Index
  readonly bytes: number
}

export function createProgress(lastIndex: Index, now: number): Progress {
  return {
    mode: 'probe',
    matchIndex: asIndex(0),
    voterMatchIndex: asIndex(0),
    nextIndex: asIndex(lastIndex + 1),
    inflight: [],
    inflightBytes: 0,
    probe: null,
    roundSent: 0,
    commitSent: asIndex(0),
    commitAwaited: asIndex(0),
    roundAnswered: 0,
    contactAt: now,
    load: null,
  }
}

/** Switches to probing from `nextIndex`, treating all appends in flight as lost. */
export function probeFrom(progress: Progress, nextIndex: Index): void {
  progress.mode = 'probe'
  progress.nextIndex = nextIndex
  progress.inflight.length = 0
  progress.inflightBytes = 0
  progress.probe = null
  progress.load = null
}

/** Only heartbeats are sent until the snapshot has arrived. */
export function awaitSnapshot(progress: Progress): void {
  probeFrom(progress, progress.nextIndex)
  progress.mode = 'snapshot'
}

/** Whether another append with entries may be sent now. */
export function hasRoom(progress: Progress, options: RaftOptions): boolean {
  if (progress.load !== null || progress.mode === 'snapshot') return false
  if (progress.mode === 'probe') return progress.probe === null
  return progress.inflight.length < options.inflightMessagesMax && progress.inflightBytes < options.inflightBytesMax
}

/** Records a sent append. In `probe` mode, `nextIndex` does not advance until the response arrives. */
export function appendSent(progress: Progress, append: SentAppend): void {
  const isEmpty = append.lastIndex < progress.nextIndex
  if (progress.mode === 'probe') {
    if (progress.probe === null || !isEmpty) progress.probe = append
  } else if (progress.mode === 'replicate' && !isEmpty) {
    progress.inflight.push(append)
    progress.inflightBytes += append.bytes
    progress.nextIndex = asIndex(append.lastIndex + 1)
  }
}

/**
 * Records an acknowledgment up to `matchIndex`. A probing member switches to `replicate`, and its probe joins the
 * pipeline. A member in `snapshot` mode stays there, or it would get both entries and the snapshot.
 */
export function acknowledged(progress: Progress, matchIndex: Index): void {
  if (progress.mode === 'probe') progress.mode = 'replicate'
  if (progress.probe !== null) appendSent(progress, progress.probe)
  progress.probe = null
  progress.matchIndex = asIndex(Math.max(progress.matchIndex, matchIndex))
  progress.nextIndex = asIndex(Math.max(progress.nextIndex, progress.matchIndex + 1))
  while ((progress.inflight[0]?.lastIndex ?? Infinity) <= progress.matchIndex) {
    progress.inflightBytes -= progress.inflight.shift()?.bytes ?? 0
  }
}
