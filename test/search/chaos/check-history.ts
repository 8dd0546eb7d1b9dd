// Checks the history that the clients recorded, against the rules for grants (grants.ts) and for linearizability of
// each lock (test/search/linearizability). The servers' own reports are not used.
import { exclusive } from '../linearizability/lock-model.ts'
import { HistoryRecorder } from '../linearizability/recorder.ts'
import type { RecordedCall } from '../linearizability/recorder.ts'
import type { TimedRecord } from './clients/records.ts'
import { violationsIn } from './grants.ts'
import type { Grant } from './grants.ts'

/** The state limit of the linearizability search. An inconclusive search fails the round. */
const statesMax = 1_000_000

/** Returns a description of each violation; empty for a correct history. */
export function checkHistory(records: readonly TimedRecord[]): readonly string[] {
  const inOrder = records.toSorted((a, b) => a.at - b.at)
  const { broken, undecided } = historyOf(inOrder).check(statesMax)
  return [
    ...inOrder.flatMap((record) => (record.kind === 'strange' ? [record.what] : [])),
    ...violationsIn(grantsOf(inOrder)),
    ...overlappingKeys(inOrder),
    ...broken.map((what) => `S6: ${what}`),
    ...(undecided === 0 ? [] : [`the histories of ${undecided} locks are too tangled to be judged`]),
  ]
}

/** Describes each time that a Redis client got a key while another still relied on it. */
function overlappingKeys(records: readonly TimedRecord[]): readonly string[] {
  const holds = records.flatMap((record) => (record.kind === 'heldKey' && record.since < record.until ? [record] : []))
  const heldUntil = new Map<string, number>()
  return holds
    .toSorted((a, b) => a.since - b.since)
    .flatMap(({ key, since, until }) => {
      const earlier = heldUntil.get(key) ?? -Infinity
      heldUntil.set(key, Math.max(earlier, until))
      return since < earlier ? [`S1: two Redis clients held ${key} at ${(since / 1000).toFixed(1)} s`] : []
    })
}

export function grantsOf(inOrder: readonly TimedRecord[]): readonly Grant[] {
  const asked = new Map<string, { readonly lock: string; readonly at: number }>()
  const assured = leaseEnds(inOrder)
  const releasedAt = new Map<number, number>()
  const lostAs = new Map<number, string>()
  for (const record of inOrder) {
    if (record.kind === 'asks' && !asked.has(record.call)) asked.set(record.call, record)
    if (record.kind === 'releases' && !releasedAt.has(record.token)) releasedAt.set(record.token, record.at)
    // `released` is the correct response to a retried release, so it does not count as a lost lock.
    if (record.kind !== 'over' || record.endedBy === 'released') continue
    if (record.at < (assured.get(record.token) ?? 0)) lostAs.set(record.token, record.why)
  }
  return inOrder.flatMap((record) => {
    const request = record.kind === 'granted' ? asked.get(record.call) : undefined
    if (record.kind !== 'granted' || request === undefined) return []
    const { token, call, at } = record
    const countedUntil = Math.min(assured.get(token) ?? 0, releasedAt.get(token) ?? Infinity)
    const { lock, at: sentAt } = request
    return [{ lock, token, requestId: call, sentAt, answeredAt: at, countedUntil, lostAs: lostAs.get(token) ?? null }]
  })
}

/** Returns the end of each grant's lease as known to its client, by token. */
function leaseEnds(records: readonly TimedRecord[]): ReadonlyMap<number, number> {
  const assured = new Map<number, number>()
  for (const record of records) {
    if (record.kind !== 'granted' && record.kind !== 'counts') continue
    assured.set(record.token, Math.max(assured.get(record.token) ?? 0, record.until))
  }
  return assured
}

/** Converts the records to the invocations and responses that the linearizability checker takes. */
function historyOf(inOrder: readonly TimedRecord[]): HistoryRecorder {
  const assured = leaseEnds(inOrder)
  const requests = new Map<string, { readonly lock: string; readonly called: RecordedCall }>()
  const releases = new Map<number, RecordedCall>()
  const canceledCalls = new Set(inOrder.flatMap((record) => (record.kind === 'cancels' ? [record.call] : [])))
  const cancellations = new Map<string, RecordedCall>()
  let now = 0
  const history = new HistoryRecorder(() => now)
  for (const record of inOrder) {
    now = record.at
    switch (record.kind) {
      case 'asks': {
        const { call, lock } = record
        const requestId = canceledCalls.has(call) ? call : undefined
        requests.set(call, { lock, called: history.acquire(lock, exclusive, requestId) })
        break
      }
      case 'cancels':
        cancellations.set(record.call, history.cancel(record.lock, record.call))
        break
      case 'canceled':
        cancellations.get(record.call)?.answered({ kind: 'cancel', requestId: record.call })
        break
      case 'reads':
        requests.set(record.call, { lock: record.lock, called: history.beginRead(record.lock) })
        break
      case 'granted': {
        const { call, token } = record
        const request = requests.get(call)
        request?.called.answered({ kind: 'acquire', token })
        if (request !== undefined) history.endsBy(request.lock, token, () => assured.get(token) ?? 0)
        break
      }
      case 'refused':
        requests.get(record.call)?.called.answered({ kind: 'acquire', token: 'refused' })
        break
      case 'read':
        requests.get(record.call)?.called.answered({ kind: 'read', result: record.holder })
        break
      case 'checked':
        requests.get(record.call)?.called.answered({ kind: 'check', token: record.token, result: record.valid })
        break
      case 'releases':
        releases.set(record.token, history.release(record.lock, record.token))
        break
      case 'released':
        releases.get(record.token)?.answered({ kind: 'release', token: record.token, result: 'released' })
        break
      case 'over':
        // If the client only concluded this from its own clock, the node may still have the grant.
        if (record.endedBy === null) break
        releases.get(record.token)?.answered({
          kind: 'release',
          token: record.token,
          result: record.endedBy === 'released' ? 'released' : 'stale',
        })
        break
      case 'counts':
      case 'heldKey':
      case 'failedKeyCall':
      case 'stuckKey':
      case 'strange':
        break
    }
  }
  return history
}
