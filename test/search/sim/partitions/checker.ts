// The properties that a user can rely on, each judged from the clients' calls alone. docs/concepts/guarantees.md has their
// exact conditions. A check yields one result for each case: a part of the history that could have violated the property.
import {
  givesUp,
  grantsOf,
  hasSucceeded,
  holdersInWords,
  holdsOf,
  includes,
  isViewCurrent,
  queuedSequenceOf,
  resultOf,
  sessionOf,
  showsLease,
  showsSessionEnd,
} from './history.ts'
import type { Call, Grant, History, Hold, Probe, Read, Removal } from './history.ts'
import { shortPollMs, ttlMs, waitMaxMs } from './schedule.ts'
import { timeInWords } from './words.ts'

/** How long a majority may take to reconnect and to elect a leader. It leaves room for several split votes. */
export const electionBoundMs = 10_000
/** L1, without an election. */
export const expiryBoundMs = ttlMs + 1000
/** After the election, abandoned requests time out, and the last grant to one of them expires. */
export const recoveryBoundMs = electionBoundMs + waitMaxMs + expiryBoundMs
/** If the response to its offer of a snapshot is lost, the leader repeats the offer only after this time. */
export const snapshotRetryMs = 15_000
/** How long the healed and settled cluster may take for a read. */
export const readBoundMs = 2500
/** S4 lasts for a minute after a request has ended. This much is left of it with any clock that S5 allows. */
export const deduplicationMs = 59_000
/** A waiter without a call stays queued for at least 2 s, which covers a poll and two delays of this length. */
const promptMs = 200

/** The time bound for a history in which a node may have had to wait for a second offer of a snapshot. */
export function boundFor({ hasStalledSnapshot }: History, usualMs: number): number {
  return hasStalledSnapshot ? usualMs + snapshotRetryMs : usualMs
}

/** A history, with what follows from it. */
interface Evidence extends History {
  readonly grants: readonly Grant[]
  readonly holds: readonly Hold[]
}

/** The result of a case in which the property holds. */
const upheld = null

/** For each case, a sentence that describes its violation, or `upheld`. */
type Cases = Iterable<string | typeof upheld>

interface Property {
  readonly statement: string
  readonly checks: readonly ((evidence: Evidence) => Cases)[]
}

export const properties = {
  exclusion: { statement: 'No two clients hold a lock at once (S1).', checks: [overlappingHolds] },
  tokens: { statement: 'Fencing tokens only increase (S2).', checks: [reusedTokens, earlierTokens, outdatedHolds] },
  durability: {
    statement: 'An acknowledged grant survives until its release or its deadline (S3, S5, S6).',
    checks: [missedHolds, earlyEnds, releasedHolders],
  },
  sessions: {
    statement: "A session's locks last as long as the session, and end with it (S8).",
    checks: [survivorsOfSessions, withheldGrants],
  },
  fairness: {
    statement: 'Waiters are served in the order of their sequence numbers (L2).',
    checks: [grantsOutOfOrder, overtakenWaiters, earlierSequences, lostPositions],
  },
  minority: { statement: 'While a clean split lasts, the minority grants no new request.', checks: [minorityLeases] },
  majority: { statement: 'While a clean split lasts, the majority keeps granting (L3).', checks: [stalledMajorities] },
  recovery: { statement: 'The healed cluster recovers (L3).', checks: [blockedLocks, unansweredCalls, failedReads] },
  expiry: {
    statement: 'A lease that is not renewed ends within its TTL and one second (L1).',
    checks: [unexpiredLeases],
  },
  retries: { statement: 'A retried request takes effect once (S4).', checks: [repeatedGrants, repeatedOpenings] },
  removals: { statement: 'A holder that has left a view no longer counts on its lock (S9).', checks: [earlyRemovals] },
  views: { statement: "Without faults, a view catches up with the cluster's holders.", checks: [outdatedViews] },
} as const satisfies Record<string, Property>

export type PropertyName = keyof typeof properties
export const propertyNames = Object.keys(properties) as readonly PropertyName[]

/** What a history shows about one property. Without a case, it shows nothing. */
export interface Judgment {
  readonly property: PropertyName
  readonly cases: number
  /** Describes the first violation; null if there is none. */
  readonly violation: string | null
}

export function judge(history: History, names: readonly PropertyName[] = propertyNames): readonly Judgment[] {
  const { calls, reads } = history
  const evidence = { ...history, grants: grantsOf(calls, reads), holds: holdsOf(calls, reads) }
  return names.map((property) => {
    const results = properties[property].checks.flatMap((check) => [...check(evidence)])
    return { property, cases: results.length, violation: results.find((result) => result !== upheld) ?? null }
  })
}

// ---- mutual exclusion

function* overlappingHolds({ holds }: Evidence): Cases {
  for (const [first, second] of pairsOf(holds)) {
    if (first.grant === second.grant || first.grant.lock !== second.grant.lock) continue
    const overlap = first.from < second.until && second.from < first.until
    yield overlap ? `${holdInWords(first)}. ${holdInWords(second)}.` : upheld
  }
}

// ---- fencing tokens

function* reusedTokens({ grants }: Evidence): Cases {
  for (const [first, second] of pairsOf(grants))
    yield first.token === second.token ? `${grantInWords(first)}. ${grantInWords(second)}.` : upheld
}

/** A request that is first sent after a token is known gets a greater one, for any lock. */
function* earlierTokens({ calls, grants }: Evidence): Cases {
  for (const later of grants) {
    const sentAt = firstSentAt(calls, later.requestId)
    for (const known of grants.filter(({ receivedAt }) => receivedAt <= sentAt)) {
      yield later.token < known.token
        ? `${grantInWords(known)}. ${grantInWords(later)}, although it sent its request afterward.`
        : upheld
    }
  }
}

/** When a client starts to rely on a token, no client has received a greater one for that lock. */
function* outdatedHolds({ holds, grants }: Evidence): Cases {
  for (const hold of holds) {
    for (const other of grants) {
      if (other.token === hold.grant.token || other.lock !== hold.grant.lock || other.receivedAt > hold.from) continue
      yield other.token > hold.grant.token ? `${grantInWords(other)}. ${holdInWords(hold)}.` : upheld
    }
  }
}

// ---- durability

/** Every read shows the holder for as long as its grant is guaranteed. */
function* missedHolds({ reads, holds }: Evidence): Cases {
  for (const read of reads.filter(hasSucceeded)) {
    const hold = holds.find((each) => each.grant.lock === read.lock && covers(each, read.tracked))
    if (hold === undefined) continue
    yield hold.grant.token === read.tracked.token ? upheld : `${holdInWords(hold)}. ${readInWords(read)}.`
  }
}

/** No client is told that its grant or session has ended before the guaranteed time, unless it has ended it itself. */
function* earlyEnds({ calls, reads }: Evidence): Cases {
  // Without the releases, the holds show that a release within the guaranteed time must find its grant alive.
  const holds = holdsOf(
    calls.filter(({ kind }) => kind !== 'release'),
    reads,
  )
  for (const call of calls.filter((each) => resultOf(each) !== null)) {
    for (const hold of holds.filter((each) => covers(each, call.tracked) && concerns(call, each.grant))) {
      yield showsLoss(call)
        ? `${holdInWords(hold)}. At ${timeInWords(call.tracked.repliedAt)}, ${call.node} said that the lease had ended.`
        : upheld
    }
  }
}

function concerns(call: Call, { token, session, requestId }: Grant): boolean {
  const named = sessionOf(call)
  if (named !== null) return named === session
  return call.kind === 'acquire' ? call.requestId === requestId : 'token' in call && call.token === token
}

function showsLoss(call: Call): boolean {
  if (sessionOf(call) !== null) return showsSessionEnd(call)
  const result = resultOf(call)
  if (result?.kind !== 'rejected' || (result.code !== 'token_stale' && result.code !== 'already_released')) return false
  return result.endedBy !== 'released'
}

/** An acknowledged release survives too. */
function* releasedHolders({ calls, reads }: Evidence): Cases {
  for (const call of calls) {
    if (call.kind !== 'release' || resultOf(call)?.kind !== 'released') continue
    const { repliedAt } = call.tracked
    for (const read of reads) {
      if (read.lock !== call.lock || read.tracked.sentAt < repliedAt || !hasSucceeded(read)) continue
      yield read.tracked.token === call.token
        ? `Client ${call.client} released token ${call.token} at ${timeInWords(repliedAt)}. ${readInWords(read)}.`
        : upheld
    }
  }
}

// ---- sessions

/** Once a client has been told that a session has ended, no read shows a lock of it, and no call of it succeeds. */
function* survivorsOfSessions({ calls, reads }: Evidence): Cases {
  for (const end of calls.filter(showsSessionEnd)) {
    const session = sessionOf(end)
    if (session === null) continue
    const endedAt = end.tracked.repliedAt
    const ending = `The session of client ${end.client} had ended at ${timeInWords(endedAt)}`
    const ofSession = calls.filter((call) => sessionOf(call) === session)
    const requested = new Set(ofSession.flatMap((call) => (call.kind === 'acquire' ? call.lock : [])))
    for (const read of reads.filter((each) => each.tracked.sentAt >= endedAt && hasSucceeded(each))) {
      if (read.tracked.session === session) yield `${ending}. ${readInWords(read)}, which belongs to that session.`
      else if (requested.has(read.lock)) yield upheld
    }
    for (const call of ofSession.filter((each) => each.tracked.sentAt >= endedAt && resultOf(each) !== null))
      yield showsLease(call) ? `${ending}. ${leaseInWords(call)} in that session.` : upheld
  }
}

/** A session that knows its queue position needs no further acquire, so its grant is never reserved for one. */
function* withheldGrants({ calls, reads }: Evidence): Cases {
  for (const read of reads) {
    const { isReserved, sequence, sentAt, repliedAt } = read.tracked
    const showsWaiter = sequence !== null && read.follows !== undefined && sequence === queuedSequenceOf(read.follows)
    if (!isReserved && !showsWaiter) continue
    const acquires = calls.filter((call) => call.kind === 'acquire' && call.lock === read.lock)
    const sent = acquires.filter(({ tracked }) => tracked.sentAt <= repliedAt)
    if (!sent.every((call) => isKnownToItsClient(call, acquires, sentAt))) continue
    yield isReserved
      ? `${readInWords(read)}, but an unclaimed grant, although every request for it had got its response.`
      : upheld
  }
}

/** Whether a response up to this time has granted or rejected the call's request, or has queued it in a session. */
function isKnownToItsClient(call: Call, acquires: readonly Call[], time: number): boolean {
  return acquires.some((other) => {
    if (call.kind !== 'acquire' || other.kind !== 'acquire' || other.requestId !== call.requestId) return false
    if (other.tracked.repliedAt > time) return false
    const kind = resultOf(other)?.kind
    if (kind === 'rejected') return other === call
    return kind === 'granted' || (kind === 'stillWaiting' && other.session !== null)
  })
}

// ---- fairness

function* grantsOutOfOrder({ grants }: Evidence): Cases {
  for (const [first, second] of pairsOf(grants)) {
    if (first.lock !== second.lock) continue
    yield first.token < second.token === first.sequence < second.sequence
      ? upheld
      : `${grantInWords(first)}, with sequence number ${first.sequence}. ${grantInWords(second)}, with ${second.sequence}.`
  }
}

/** A waiter that is passed over may never get a grant, but its polls show that it is still queued. */
function* overtakenWaiters({ calls, grants }: Evidence): Cases {
  for (const call of calls) {
    const queued = queuedSequenceOf(call)
    if (call.kind !== 'acquire' || queued === null) continue
    for (const grant of grants) {
      if (grant.lock !== call.lock || grant.receivedAt > call.tracked.sentAt) continue
      yield grant.sequence > queued
        ? `${grantInWords(grant)}, with sequence number ${grant.sequence}. Client ${call.client} kept waiting with ${queued}.`
        : upheld
    }
  }
}

/** A request that is first sent after a sequence number is known gets a greater one. */
function* earlierSequences({ calls, grants }: Evidence): Cases {
  for (const grant of grants) {
    const sentAt = firstSentAt(calls, grant.requestId)
    for (const call of calls) {
      const known = call.tracked.repliedAt <= sentAt ? resultOf(call) : null
      if (known?.kind !== 'granted' && known?.kind !== 'stillWaiting') continue
      yield known.sequence >= grant.sequence
        ? `Client ${call.client} had sequence number ${known.sequence}. A later request of client ${grant.client} got ${grant.sequence}.`
        : upheld
    }
  }
}

/** A waiter that polls again at once keeps its sequence number. Slow calls prove nothing, because it may have timed out. */
function* lostPositions({ calls }: Evidence): Cases {
  const isPrompt = ({ tracked }: Call) => tracked.repliedAt - tracked.sentAt < shortPollMs + promptMs
  const polls = calls
    .filter((call) => call.kind === 'acquire')
    .filter((call) => call.pollMs < call.waitMs && isPrompt(call))
    // A client that reaches no running node fails in every tick, and the pairs of those calls would take minutes.
    .filter((call) => resultOf(call) !== null)
  for (const [earlier, later] of pairsOf(polls)) {
    const gapMs = later.tracked.sentAt - earlier.tracked.repliedAt
    if (earlier.requestId !== later.requestId || gapMs < 0 || gapMs > promptMs) continue
    // A poll after the end of the wait starts a new one.
    if (later.tracked.repliedAt >= firstSentAt(calls, later.requestId) + later.waitMs) continue
    const before = resultOf(earlier)
    const after = resultOf(later)
    if (before?.kind !== 'stillWaiting' || (after?.kind !== 'stillWaiting' && after?.kind !== 'granted')) continue
    yield after.sequence === before.sequence
      ? upheld
      : `Client ${later.client} waited for lock ${later.lock} with sequence number ${before.sequence}. It polled again at once, and got ${after.sequence}.`
  }
}

// ---- expiry

/** While no client renews anything, a lock must not keep its holder for longer than the TTL and one second. */
function* unexpiredLeases({ silences, reads }: Evidence): Cases {
  for (const silence of silences) {
    const duringSilence = reads.filter((read) => covers(silence, read.tracked) && hasSucceeded(read))
    for (const [first, second] of pairsOf(duringSilence)) {
      const isDue = second.tracked.sentAt >= first.tracked.repliedAt + expiryBoundMs
      if (first.lock !== second.lock || first.tracked.token === null || !isDue) continue
      yield first.tracked.token === second.tracked.token
        ? `${readInWords(first)}. ${readInWords(second)}, although no client had renewed it.`
        : upheld
    }
  }
}

// ---- clean splits

/** A node without a quorum may still deliver what was committed before the split, but nothing that was requested since. */
function* minorityLeases({ partitions, calls, reads }: Evidence): Cases {
  const leaseCalls = calls.filter(({ kind }) => kind !== 'release' && kind !== 'closeSession')
  for (const split of partitions) {
    const { majority } = split
    if (majority === undefined) continue
    const isCutOff = ({ node, tracked }: Call | Read) => !majority.includes(node) && includes(split, tracked.sentAt)
    const since = `although that node had no quorum since ${timeInWords(split.from)}`
    for (const call of leaseCalls.filter(isCutOff))
      yield covers(split, call.tracked) && showsLease(call) ? `${leaseInWords(call)}, ${since}.` : upheld
    for (const read of reads.filter(isCutOff))
      yield covers(split, read.tracked) && hasSucceeded(read) ? `${readInWords(read)}, ${since}.` : upheld
  }
}

function stalledMajorities(evidence: Evidence): Cases {
  return failedProbes(evidence, 'majority', boundFor(evidence, electionBoundMs))
}

// ---- recovery

function blockedLocks(evidence: Evidence): Cases {
  return failedProbes(evidence, 'recovery', boundFor(evidence, recoveryBoundMs))
}

/** A probe that still has time is no case yet. */
function* failedProbes({ probes, grants, now }: Evidence, of: Probe['of'], boundMs: number): Cases {
  for (const { client, node, lock, startedAt } of probes.filter((probe) => probe.of === of)) {
    const grant = grants.find((each) => each.client === client)
    if ((grant?.receivedAt ?? now) >= startedAt + boundMs)
      yield `A new client requested lock ${lock} at ${node} at ${timeInWords(startedAt)}, and did not get it within ${boundMs / 1000} s.`
    else if (grant !== undefined) yield upheld
  }
}

/** Every call that is open when the cluster heals gets a response. */
function* unansweredCalls(evidence: Evidence): Cases {
  const { calls, reads, healedAt, now } = evidence
  const isDue = now >= healedAt + boundFor(evidence, recoveryBoundMs)
  for (const { node, tracked } of [...calls.filter((call) => !call.isAbandoned), ...reads]) {
    if (tracked.sentAt > healedAt || tracked.repliedAt <= healedAt) continue
    if (tracked.repliedAt < Infinity) yield upheld
    else if (isDue) yield `A call that was sent to ${node} at ${timeInWords(tracked.sentAt)} never got a response.`
  }
}

function* failedReads({ reads, now }: Evidence): Cases {
  for (const read of reads.filter(({ isProbe }) => isProbe === true)) {
    const { sentAt, repliedAt } = read.tracked
    if ((hasSucceeded(read) ? repliedAt : now) > sentAt + readBoundMs)
      yield `A read of lock ${read.lock} was sent to ${read.node} at ${timeInWords(sentAt)}, and did not succeed within ${readBoundMs / 1000} s.`
    else if (hasSucceeded(read)) yield upheld
  }
}

// ---- retries

/** A request that has been granted never gets a second token, and never joins the queue again. */
function* repeatedGrants({ calls, grants }: Evidence): Cases {
  for (const grant of grants) {
    const retries = { from: grant.receivedAt, until: firstSentAt(calls, grant.requestId) + deduplicationMs }
    for (const call of calls) {
      const result = call.kind === 'acquire' && call.requestId === grant.requestId ? resultOf(call) : null
      const { sentAt, repliedAt } = call.tracked
      if (result === null || repliedAt === grant.receivedAt || !includes(retries, repliedAt)) continue
      const retry = `${grantInWords(grant)}. At ${timeInWords(repliedAt)}, the same request`
      if (result.kind === 'granted' && result.token !== grant.token) yield `${retry} got token ${result.token}.`
      else if (result.kind === 'stillWaiting' && sentAt >= grant.receivedAt) yield `${retry} was queued again.`
      else yield upheld
    }
  }
}

/** All responses to the opening of a session name the same session, even after it has ended. */
function* repeatedOpenings({ calls }: Evidence): Cases {
  const openings = calls.filter((call) => call.kind === 'openSession').filter((call) => sessionOf(call) !== null)
  for (const [first, retry] of pairsOf(openings)) {
    if (first.requestId !== retry.requestId || retry.tracked.repliedAt >= first.tracked.sentAt + deduplicationMs)
      continue
    yield sessionOf(first) === sessionOf(retry)
      ? upheld
      : `Client ${first.client} opened session ${sessionOf(first)}. At ${timeInWords(retry.tracked.repliedAt)}, the same request opened ${sessionOf(retry)}.`
  }
}

// ---- views

/** A holder that has given its lock up proves nothing, so the cases are the removals of the others. */
function* earlyRemovals({ removals, grants, holds, calls }: Evidence): Cases {
  for (const removal of removals) {
    const grant = grants.find(({ lock, token }) => lock === removal.lock && token === removal.token)
    if (grant === undefined || mayHaveBeenUnclaimed(removal, grant, calls)) continue
    if (calls.some((call) => givesUp(call, grant) && call.tracked.sentAt <= removal.at)) continue
    const hold = holds.find((each) => each.grant.token === grant.token && each.until > removal.at)
    yield hold === undefined ? upheld : `${holdInWords(hold)}. The view removed it at ${timeInWords(removal.at)}.`
  }
}

/** A grant whose response is lost leaves the view without having expired, and returns if a retry claims it (S8). */
function mayHaveBeenUnclaimed({ cause }: Removal, { requestId }: Grant, calls: readonly Call[]): boolean {
  if (cause !== 'unclaimed' && cause !== 'reset') return false
  return calls.some((call) => call.kind === 'acquire' && call.requestId === requestId && resultOf(call) === null)
}

function* outdatedViews({ comparisons }: Evidence): Cases {
  for (const comparison of comparisons) {
    const { at, isSynced, viewed, read } = comparison
    const view = `the ${isSynced ? 'synced' : 'stale'} view still showed ${holdersInWords(viewed)}`
    yield isViewCurrent(comparison) ? upheld : `At ${timeInWords(at)}, ${view}. Reads showed ${holdersInWords(read)}.`
  }
}

// ---- shared by the checks

/** Every pair of items once, with the earlier item first. */
function* pairsOf<T>(items: readonly T[]): Iterable<[T, T]> {
  for (const [position, first] of items.entries()) for (const second of items.slice(position + 1)) yield [first, second]
}

function firstSentAt(calls: readonly Call[], requestId: string): number {
  return calls.find((call) => call.kind === 'acquire' && call.requestId === requestId)?.tracked.sentAt ?? 0
}

/** Whether a call was both sent and answered within the period. */
function covers(
  period: Pick<Hold, 'from' | 'until'>,
  { sentAt, repliedAt }: Call['tracked'] | Read['tracked'],
): boolean {
  return includes(period, sentAt) && includes(period, repliedAt)
}

function grantInWords({ client, lock, token, receivedAt }: Grant): string {
  return `Client ${client} got lock ${lock} with token ${token} at ${timeInWords(receivedAt)}`
}

function holdInWords({ grant: { client, lock, token }, from, until }: Hold): string {
  return `Client ${client} held lock ${lock} with token ${token} from ${timeInWords(from)} to ${timeInWords(until)}`
}

function leaseInWords({ client, node, tracked }: Call): string {
  return `At ${timeInWords(tracked.repliedAt)}, ${node} granted or renewed a lease for client ${client}`
}

function readInWords({ lock, node, tracked: { token, repliedAt } }: Read): string {
  const holder = token === null ? 'no holder' : `token ${token}`
  return `At ${timeInWords(repliedAt)}, a read of lock ${lock} at ${node} showed ${holder}`
}
