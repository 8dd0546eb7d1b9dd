// The bytes that each kind of record counts toward the memory limit. `apply` must be deterministic, so it uses these
// estimates instead of the heap size. They are slightly above V8's actual usage including indexes (bench/memory.ts
// and bench/waiting.ts compare them). Changing a value requires a new cluster version.

export const costs = {
  session: 720,
  /** Includes the lock's record, although all requests for one lock share it. */
  request: 560,
  /** Extra for a request with non-default options, including its entry in the lock's holder set. */
  options: 360,
  /** Extra for each additional lock name in a multi-lock request. */
  otherLock: 32,
  /** Extra while a request waits, for the long poll that any one node may have to keep open. */
  call: 8192,
  /** The same on a multiplexed connection, where a call has no socket, HTTP request or HTTP response of its own. */
  multiplexedCall: 2048,
  /** Each entry in the list of grants that were taken from a session. */
  takenGrant: 80,
  /** The tombstone of a request or session, regardless of the length of its id. */
  tombstone: 280,
  endedToken: 200,
  job: 480,
  run: 280,
  schedule: 200,
  /** A cron expression with its time zone, without the texts. */
  expression: 40,
  group: 200,
  /** Each failed attempt that a run lists. */
  runFailure: 160,
} as const

/** Counts two bytes per character, because V8 may store any string in its two-byte form. */
export function textBytes(text: string | null): number {
  return text === null ? 0 : 2 * text.length
}
