// Lists all records of a lock table at once, so that tests can compare, shuffle and reload tables. A node writes only the
// records that have changed.
import { orderedFrom } from '../../../src/lockfsm/collections/ordered-set.ts'
import { unpackTombstone } from '../../../src/lockfsm/dedup/tombstones.ts'
import type { Bucket } from '../../../src/lockfsm/dedup/tombstones.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { countersRecord, liveRecord, nodeEpochRecord } from '../../../src/lockfsm/state/records.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'

export function* toRecords(state: LockState): Generator<StateRecord> {
  yield countersRecord(state)
  for (const [node, epoch] of state.epochs) yield nodeEpochRecord(node, epoch)
  if (state.identities !== null) yield state.identities
  if (state.keyUses !== null) yield state.keyUses
  for (const session of state.sessions.values()) {
    yield liveRecord(session)
    for (const request of session.requests.values()) yield liveRecord(request)
  }
  for (const request of state.sessionless.values()) yield liveRecord(request)
  for (const { runs, schedule } of state.jobs.byName.values()) {
    yield* orderedFrom(runs)
    if (schedule !== null) yield schedule
  }
  yield* state.groups.byName.values()
  yield* tombstoneRecords(state)
  for (const ended of state.endedTokens.byToken.values()) yield { kind: 'endedToken', ...ended }
}

function* tombstoneRecords(state: LockState): Generator<StateRecord> {
  for (const bucket of state.tombstones.buckets) yield* bucketRecords(bucket)
}

function* bucketRecords(of: Bucket): Generator<StateRecord> {
  const { number: bucket, sessionless, bySession, openings, released, blocks } = of
  for (const { number, tokens, locks, requestIds, sessions } of blocks)
    yield { kind: 'releaseBlock', bucket, number, tokens, locks, requestIds, sessions }
  const tokensInBlocks = new Set(blocks.flatMap(({ tokens }) => tokens))
  for (const [session, requests] of [[null, sessionless] as const, ...bySession]) {
    for (const [requestId, tombstone] of requests) {
      if (typeof tombstone === 'number' && tokensInBlocks.has(tombstone)) continue
      yield { kind: 'rememberedRequest', bucket, session, requestId, ...unpackTombstone(tombstone) }
    }
  }
  for (const [requestId, session] of openings) yield { kind: 'rememberedOpening', bucket, requestId, session }
  for (const [token, lock] of released)
    if (!tokensInBlocks.has(token)) yield { kind: 'releasedToken', bucket, token, lock }
}
