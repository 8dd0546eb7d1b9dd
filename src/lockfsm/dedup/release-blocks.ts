// Packs the tombstones of released grants into blocks for checkpoints. Nearly all tombstones are releases, and one
// record for each would dominate the cost of a checkpoint. From cluster version 3 on, a release is appended to the last
// block of its bucket until that is full. Blocks depend only on the log, not on when a member checkpoints, so all
// members have the same blocks (S7). Lookups use the maps in `tombstones.ts` instead.
//
// Blocks are append-only. When a session ends, its tombstones leave the maps but stay in their blocks.
import { assert } from '../../base/assert.ts'
import type { LockName, RequestId, SessionId, Token } from '../../base/ids.ts'

/** Releases in chronological order, as parallel arrays: index i of each array describes the same release. */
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
  /** The block's number within its bucket, from 1. */
  readonly number: number
  readonly tokens: Token[]
  readonly locks: LockName[]
  readonly requestIds: RequestId[]
  readonly sessions: (SessionId | null)[]
  /** The block's hash as counted in the last checkpoint's digest; 0 if no checkpoint contains it. */
  digested: number
}

/** The capacity of a block. It determines the replicated records, so changing it requires a new cluster version. */
export const releasesPerBlock = 256

/** Adds a release to the last of the bucket's blocks, or to a new one. Returns the block. */
export function addRelease(
  blocks: ReleaseBlock[],
  bucket: number,
  { token, lock, requestId, session }: Release,
): ReleaseBlock {
  let block = blocks.at(-1)
  if (block === undefined || block.tokens.length >= releasesPerBlock) {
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
  return last === undefined ? 0 : (blocks.length - 1) * releasesPerBlock + last.tokens.length
}

/** Copies the first `count` releases. Blocks are append-only, so this equals the block's earlier state. */
export function firstReleases({ tokens, locks, requestIds, sessions }: Releases, count: number): Releases {
  return {
    tokens: tokens.slice(0, count),
    locks: locks.slice(0, count),
    requestIds: requestIds.slice(0, count),
    sessions: sessions.slice(0, count),
  }
}

export function* eachRelease({ tokens, locks, requestIds, sessions }: Releases): Generator<Release> {
  for (const [index, token] of tokens.entries()) {
    const lock = locks[index]
    const requestId = requestIds[index]
    const session = sessions[index]
    assert(
      lock !== undefined && requestId !== undefined && session !== undefined,
      'the lists of a block are equally long',
    )
    yield { token, lock, requestId, session }
  }
}
