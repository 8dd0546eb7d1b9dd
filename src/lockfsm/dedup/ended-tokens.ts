// A bounded history of tokens whose grants ended other than by release, kept for an hour. It only lets rejections
// report why a token is stale and which lock it belonged to. The oldest tokens are evicted first, by an ordinal from a
// replicated counter, so a node that reloaded its records evicts the same ones.
import { assert } from '../../base/assert.ts'
import type { ClusterTime, LockName, Token } from '../../base/ids.ts'
import type { NonReleaseEndReason } from '../../base/enums.ts'
import { costs, textBytes } from '../collections/memory-costs.ts'

export interface EndedToken {
  readonly token: Token
  readonly lock: LockName
  readonly endedBy: NonReleaseEndReason
  /** The reason given by the client that broke or revoked the grant. */
  readonly reason: string | null
  readonly endedAt: ClusterTime
  /** Increases with each grant that ends. */
  readonly ordinal: number
}

export interface EndedTokens {
  readonly byToken: Map<Token, EndedToken>
  /** Sorted by ordinal. Items before index `first` have been evicted and await compaction. */
  order: EndedToken[]
  first: number
  /** The bytes that the retained tokens count toward the memory limit. */
  bytes: number
  /** Tokens with a lower ordinal existed at the last checkpoint delta (`delta.ts`). */
  deltaOrdinal: number
  /** Tokens that existed at the last delta and have been evicted since. */
  forgotten: EndedToken[]
}

/** The tokens to write to a checkpoint (`kept`) and to delete from it (`forgotten`). */
export interface EndedTokensDelta {
  readonly kept: readonly EndedToken[]
  readonly forgotten: readonly EndedToken[]
}

const keptMs = 3_600_000

export function createEndedTokens(): EndedTokens {
  return { byToken: new Map(), order: [], first: 0, bytes: 0, deltaOrdinal: 1, forgotten: [] }
}

/** Adds a token, whose ordinal must be the highest so far. Evicts the oldest if there are more than `max`. */
export function addEndedToken(ended: EndedTokens, token: EndedToken, max: number): void {
  ended.byToken.set(token.token, token)
  ended.order.push(token)
  ended.bytes += endedTokenBytes(token)
  if (ended.byToken.size > max) evictOldest(ended)
}

/** Evicts up to `countMax` of the oldest tokens, until the rest are under an hour old and fit in `bytesMax`. */
export function evictOldTokens(ended: EndedTokens, time: ClusterTime, bytesMax = Infinity, countMax = Infinity): void {
  for (let count = 0; count < countMax; count++) {
    const oldest = ended.order[ended.first]
    if (oldest === undefined || (time - oldest.endedAt < keptMs && ended.bytes <= bytesMax)) return
    evictOldest(ended)
  }
}

export function endedTokenBytes({ lock, reason }: EndedToken): number {
  return costs.endedToken + textBytes(lock) + textBytes(reason)
}

/** Returns how the grant of `lock` with this token ended, or null if that is unknown. */
export function findEndedToken(ended: EndedTokens, lock: LockName, token: Token): EndedToken | null {
  const found = ended.byToken.get(token)
  return found !== undefined && found.lock === lock ? found : null
}

/** `nextOrdinal` is the ordinal that the next ended token will get. */
export function takeEndedTokensDelta(ended: EndedTokens, nextOrdinal: number): EndedTokensDelta {
  // Ordinals have no gaps, so the tokens added since the last delta are the tail of the list.
  const from = Math.max(ended.first, ended.order.length - (nextOrdinal - ended.deltaOrdinal))
  const delta = { kept: ended.order.slice(from), forgotten: ended.forgotten }
  ended.deltaOrdinal = nextOrdinal
  ended.forgotten = []
  return delta
}

function evictOldest(ended: EndedTokens): void {
  const oldest = ended.order[ended.first]
  assert(oldest !== undefined, 'there is a token to evict')
  ended.byToken.delete(oldest.token)
  ended.bytes -= endedTokenBytes(oldest)
  if (oldest.ordinal < ended.deltaOrdinal) ended.forgotten.push(oldest)
  ended.first += 1
  // Compacting when half of the list is evicted gives amortized constant time and at most twice the space.
  if (ended.first * 2 < ended.order.length) return
  ended.order = ended.order.slice(ended.first)
  ended.first = 0
}
