// What each thing in the lock table counts towards its memory limit, in bytes. `apply` must not look at a heap, which is
// different on every member, so it counts by this list. The numbers are a little above what V8 takes with all indexes
// (bench/memory.ts compares them), and they are part of the rules: another number needs another cluster version.

export const costs = {
  session: 720,
  /** With the record of its lock, although requests for one lock have that in common. */
  request: 560,
  /** Besides that, for a request with terms of its own, and its place among those who share a lock. */
  terms: 360,
  /** Besides that, for each further name in a request for several locks. */
  otherLock: 32,
  /** Besides that, while a request waits: its call, which any one node may have to keep open. */
  call: 8192,
  /** Each entry in the list of grants that were taken from a session. */
  takenGrant: 80,
  /** An ended request or session, whatever the length of its id. */
  remembered: 280,
  endedToken: 200,
  job: 480,
  run: 280,
} as const

/** Whether V8 keeps a text in one or in two bytes a character depends on how it was made, so we count two. */
export function textBytes(text: string | null): number {
  return text === null ? 0 : 2 * text.length
}
