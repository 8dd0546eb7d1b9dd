// What the leader knows about one other member, and how much it may have in flight to it (§5.3, thesis §10.2.1).
//
// `probe`: we do not know where the logs agree, so one append is sent at a time. `replicate`: appends are pipelined,
// bounded in messages and bytes; `nextIndex` runs ahead of `matchIndex`, which moves only when the member acknowledges
// durable entries. `snapshot`: the member needs entries that our log no longer has (§7), and gets only heartbeats until
// the shell has sent it a snapshot.
import { asIndex } from '../base/ids.ts'
import type { Index } from '../base/ids.ts'
import type { RaftOptions } from './options.ts'

export interface Progress {
  mode: 'probe' | 'replicate' | 'snapshot'
  /** Up to here the member's durable log equals ours, as it has said in this term. */
  matchIndex: Index
  /**
   * The part of it that was acknowledged by the member's current disk as a voter (members.ts), so it may help to
   * commit.
   */
  voterMatchIndex: Index
  nextIndex: Index
  /** Appends with entries that are not acknowledged, oldest first. */
  readonly inflight: SentAppend[]
  inflightBytes: number
  /** In `probe`: the append in flight, until it is answered or the next heartbeat is due. */
  probe: SentAppend | null
  /** Newest round and commit index that the member was sent. */
  roundSent: number
  commitSent: Index
  /** Somebody at the member waits for the commit of the entries up to here. */
  commitAwaited: Index
  /** Newest round that the member answered, and when that round began. */
  roundAnswered: number
  contactAt: number
  /** The `loadEntries` under way for what the member lacks; null if there is none. */
  load: number | null
}

/** Entries up to `lastIndex`, or none if that is below `nextIndex`. */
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

/** Starts over from `nextIndex`: whatever is in flight may be lost. */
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

/** An append was sent. In `probe` the next one starts where this one did, until it is answered. */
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
 * The member acknowledged its durable log up to `matchIndex`: the logs agree, and the entries of a probe join the
 * pipeline. A member that waits for a snapshot keeps waiting, or it would be sent both.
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
