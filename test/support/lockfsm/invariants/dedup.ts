// The invariants of the deduplication records: tombstones, release blocks and ended tokens.
import { assert } from '../../../../src/base/assert.ts'
import { releasesPerBlock, eachRelease } from '../../../../src/lockfsm/dedup/release-blocks.ts'
import { bucketNumber } from '../../../../src/lockfsm/dedup/tombstones.ts'
import type { Bucket } from '../../../../src/lockfsm/dedup/tombstones.ts'
import { isBounded } from '../../../../src/lockfsm/rules/work-budget.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'

export function checkTombstones(state: LockState): void {
  const { buckets, count } = state.tombstones
  let counted = 0
  buckets.forEach((bucket, index) => {
    const before = buckets[index - 1]
    assert(before === undefined || before.number < bucket.number, 'buckets ascend')
    const age = bucketNumber(state.time) - bucket.number
    assert(age >= 0 && age < 7, 'no tombstone is older than 70 s')
    for (const id of bucket.sessionless.keys()) assert(!state.sessionless.has(id), 'a living request has not ended')
    for (const id of bucket.openings.keys()) assert(!state.openings.has(id), 'a living session has not ended')
    let unreleased = bucket.openings.size
    for (const tombstoneList of [
      bucket.sessionless,
      ...bucket.bySession.values(),
      ...bucket.inBlocksBySession.values(),
    ]) {
      for (const tombstone of tombstoneList.values())
        if (typeof tombstone !== 'number') unreleased += 1
        else assert(bucket.released.has(tombstone), 'a released request has a tombstone for its token')
    }
    assert(bucket.count === bucket.released.size + unreleased, 'a bucket counts the ended requests in it')
    checkBlocks(state, bucket)
    counted += bucket.count
    for (const [id, tombstoneList] of [...bucket.bySession, ...bucket.inBlocksBySession]) {
      const session = state.sessions.get(id)
      assert(session !== undefined, 'the tombstones of a session are deleted with it')
      for (const requestId of tombstoneList.keys())
        assert(!session.requests.has(requestId), 'a living request has not ended')
    }
  })
  assert(count === counted, 'tombstones are counted')
}

/** Checks that release blocks agree with the tombstone maps, and that no release is in two blocks. */
function checkBlocks({ sessions }: LockState, { number: bucket, blocks, released, ...requests }: Bucket): void {
  const seen = new Set<number>()
  blocks.forEach((block, index) => {
    const isLast = index === blocks.length - 1
    const { length } = block.tokens
    assert(block.bucket === bucket && block.number === index + 1, 'blocks are counted from 1')
    assert(
      isLast ? length > 0 && length <= releasesPerBlock : length === releasesPerBlock,
      'only the last block has room',
    )
    for (const { token, lock, requestId, session } of eachRelease(block)) {
      const ofSession = session === null ? requests.sessionless : requests.inBlocksBySession.get(session)
      const isForgotten = session !== null && !sessions.has(session)
      assert(released.get(token) === lock && !seen.has(token), 'a release is in one block')
      assert(isForgotten || ofSession?.get(requestId) === token, 'a request is in a block with its token')
      seen.add(token)
    }
  })
}

export function checkEndedTokens(state: LockState): void {
  const ended = state.endedTokens
  const { byToken, order, first } = ended
  const kept = order.slice(first)
  assert(
    ended.forgotten.every(({ ordinal }) => ordinal < ended.deltaOrdinal),
    'only evicted tokens that were in a delta are tracked',
  )
  assert(kept.length === byToken.size && kept.length <= state.limits.endedTokensMax, 'ended tokens are limited')
  kept.forEach((token, index) => {
    const before = kept[index - 1]
    assert(byToken.get(token.token) === token, 'an ended token is found by itself')
    assert(before === undefined || before.ordinal < token.ordinal, 'ended tokens are sorted by ordinal')
    assert(token.ordinal < state.nextEnding, 'ordinals lie below the counter')
    // From cluster version 5 on, eviction per entry is capped, so older tokens may remain.
    assert(isBounded(state) || state.time - token.endedAt < 3_600_000, 'ended tokens are kept for an hour')
  })
}
