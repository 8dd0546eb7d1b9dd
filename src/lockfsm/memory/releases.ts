// Releases in blocks. Nearly everything that is remembered is that a request held a lock and released it. A record for
// each would cost more than the rest of a checkpoint, so from cluster version 3 on they share records: every release
// joins the last block of its bucket until that is full. Blocks follow from the log alone, not from the checkpoints that
// a member made, so all members have the same (S7). They are only for checkpoints; `remembered.ts` answers questions.
//
// A block never changes what it has. When a session ends, its requests are forgotten, and stay in their blocks.
import { assert } from '../../base/assert.ts'
import type { LockName, RequestId, SessionId, Token } from '../../base/ids.ts'

/** The releases in the order in which they happened: element i of each list belongs to the same one. */
export interface Releases {
  readonly tokens: readonly Token[]
  readonly locks: readonly LockName[]
  readonly requestIds: readonly RequestId[]
  /** Null for a request without a session. */
  readonly sessions: readonly (SessionId | null)[]
}

export interface Release {
  readonly token: Token
  readonly lock: LockName
  readonly requestId: RequestId
  readonly session: SessionId | null
}

export interface ReleaseBlock extends Releases {
  readonly bucket: number
  /** Counts the blocks of the bucket, from 1. */
  readonly number: number
  readonly tokens: Token[]
  readonly locks: LockName[]
  readonly requestIds: RequestId[]
  readonly sessions: (SessionId | null)[]
  /** What the last checkpoint added to the digest for it; 0 if no checkpoint has it. */
  digested: number
}

/** Part of the rules: with another number members would have other records. */
export const blockReleases = 256

/** Adds a release to the last of the bucket's blocks, or to a new one. Returns the block. */
export function addRelease(
  blocks: ReleaseBlock[],
  bucket: number,
  { token, lock, requestId, session }: Release,
): ReleaseBlock {
  let block = blocks.at(-1)
  if (block === undefined || block.tokens.length >= blockReleases) {
    block = { bucket, number: blocks.length + 1, tokens: [], locks: [], requestIds: [], sessions: [], digested: 0 }
    blocks.push(block)
  }
  block.tokens.push(token)
  block.locks.push(lock)
  block.requestIds.push(requestId)
  block.sessions.push(session)
  return block
}

export function countReleases(blocks: readonly ReleaseBlock[]): number {
  const last = blocks.at(-1)
  return last === undefined ? 0 : (blocks.length - 1) * blockReleases + last.tokens.length
}

/** The first `count` releases. A block only grows, so this is how it was when it had as many. */
export function firstReleases({ tokens, locks, requestIds, sessions }: Releases, count: number): Releases {
  return {
    tokens: tokens.slice(0, count),
    locks: locks.slice(0, count),
    requestIds: requestIds.slice(0, count),
    sessions: sessions.slice(0, count),
  }
}

export function* eachRelease({ tokens, locks, requestIds, sessions }: Releases): Generator<Release> {
  for (const [place, token] of tokens.entries()) {
    const [lock, requestId, session] = [locks[place], requestIds[place], sessions[place]]
    assert(
      lock !== undefined && requestId !== undefined && session !== undefined,
      'the lists of a block are equally long',
    )
    yield { token, lock, requestId, session }
  }
}
