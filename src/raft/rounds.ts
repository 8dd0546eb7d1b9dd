// Heartbeat rounds are numbered broadcasts. A response to round r proves that its sender followed us at some time after
// r *began*, however late it arrives. Check-quorum and linearizable reads rely only on this. So a response that sat in
// a socket while we were stalled counts as contact at the start of its round, not on arrival (B54, B67).

export interface Rounds {
  /** Number of the newest round; the first of each term is 1. */
  current: number
  /** When each of the newest rounds began; the last is the current one. */
  readonly startedAt: number[]
}

export function createRounds(): Rounds {
  return { current: 0, startedAt: [] }
}

/** Begins a round at `now` and forgets those that began before `now - keepMs`. */
export function beginRound(rounds: Rounds, now: number, keepMs: number): void {
  rounds.current++
  rounds.startedAt.push(now)
  let old = 0
  while ((rounds.startedAt[old] ?? now) < now - keepMs) old++
  // Drop old rounds in batches, because each removal from the front of the array is O(n).
  if (old > 64 || old === rounds.startedAt.length - 1) rounds.startedAt.splice(0, old)
}

/** When `round` began; -Infinity if it is forgotten or never began. */
export function roundStartedAt(rounds: Rounds, round: number): number {
  const position = rounds.startedAt.length - 1 - (rounds.current - round)
  return (position >= 0 ? rounds.startedAt[position] : undefined) ?? -Infinity
}
