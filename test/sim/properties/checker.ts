// The properties that a user can rely on, each checked from the clients' calls alone. docs/concepts/guarantees.md has their
// exact conditions. The simulator's internal checks run as well, and usually notice a bug before a client can.
import { grantsOf, hasSucceeded, holdsOf, includes, resultOf, showsLease, showsSessionEnd } from './history.ts'
import type { Call, Grant, History, Hold, Probe, Read } from './history.ts'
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

/** A check yields one sentence for each violation. */
type Check = (evidence: Evidence) => Iterable<string>

export interface Property {
  readonly statement: string
  readonly checks: readonly Check[]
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
  recovery: { statement: 'The healed cluster recovers (L3).', checks: [blockedLocks, unansweredCalls] },
  expiry: {
    statement: 'A lease that is not renewed ends within its TTL and one second (L1).',
    checks: [unexpiredLeases],
  },
} as const satisfies Record<string, Property>

export interface Violation {
  readonly property: Property
  readonly description: string
}

/** A correct history has no violations. */
export function violationsIn(history: History): readonly Violation[] {
  const { calls, reads } = history
  const evidence = { ...history, grants: grantsOf(calls, reads), holds: holdsOf(calls, reads) }
  return Object.values<Property>(properties).flatMap((property) =>
    property.checks.flatMap((check) => Array.from(check(evidence), (description) => ({ property, description }))),
  )
}

// ---- mutual exclusion

function* overlappingHolds({ holds }: Evidence): Iterable<string> {
  for (const [first, second] of pairsOf(holds)) {
    if (first.grant === second.grant || first.grant.lock !== second.grant.lock) continue
    if (first.from < second.until && second.from < first.until) yield `${holdInWords(first)}. ${holdInWords(second)}.`
  }
}

// ---- fencing tokens

function* reusedTokens({ grants }: Evidence): Iterable<string> {
  for (const [first, second] of pairsOf(grants))
    if (first.token === second.token) yield `${grantInWords(first)}. ${grantInWords(second)}.`
}

/** A request that is first sent after a token is known gets a greater one, for any lock. */
function* earlierTokens({ calls, grants }: Evidence): Iterable<string> {
  for (const [known, later] of pairsOf(grants)) {
    if (later.token < known.token && known.receivedAt <= firstSentAt(calls, later.requestId))
      yield `${grantInWords(known)}. ${grantInWords(later)}, although it sent its request afterward.`
  }
}

/** When a client starts to rely on a token, no client has received a greater one for that lock. */
function* outdatedHolds({ holds, grants }: Evidence): Iterable<string> {
  for (const hold of holds) {
    const { lock, token } = hold.grant
    const greater = grants.find((other) => other.lock === lock && other.token > token && other.receivedAt <= hold.from)
    if (greater !== undefined) yield `${grantInWords(greater)}. ${holdInWords(hold)}.`
  }
}

// ---- durability

/** Every read shows the holder for as long as its grant is guaranteed. */
function* missedHolds({ reads, holds }: Evidence): Iterable<string> {
  for (const read of reads.filter(hasSucceeded)) {
    const missed = holds.find((hold) => hold.grant.lock === read.lock && covers(hold, read.tracked))
    if (missed !== undefined && missed.grant.token !== read.tracked.token)
      yield `${holdInWords(missed)}. ${readInWords(read)}.`
  }
}

/** No client is told that its grant or session has ended before the guaranteed time, unless it has ended it itself. */
function* earlyEnds({ calls, reads }: Evidence): Iterable<string> {
  // Without the releases, the holds show that a release within the guaranteed time must find its grant alive.
  const holds = holdsOf(
    calls.filter(({ kind }) => kind !== 'release'),
    reads,
  )
  for (const call of calls) {
    const ended = holds.find((hold) => covers(hold, call.tracked) && showsLossOf(call, hold.grant))
    if (ended !== undefined)
      yield `${holdInWords(ended)}. At ${timeInWords(call.tracked.repliedAt)}, ${call.node} said that the lease had ended.`
  }
}

function showsLossOf(call: Call, { token, session }: Grant): boolean {
  if ('session' in call && call.session !== null) return call.session === session && showsSessionEnd(call)
  const result = resultOf(call)
  if (result?.kind !== 'rejected' || (result.code !== 'token_stale' && result.code !== 'already_released')) return false
  return result.token === token && result.endedBy !== 'released'
}

/** An acknowledged release survives too. */
function* releasedHolders({ calls, reads }: Evidence): Iterable<string> {
  for (const call of calls) {
    if (call.kind !== 'release' || resultOf(call)?.kind !== 'released') continue
    const { repliedAt } = call.tracked
    const stale = reads.find(({ tracked }) => tracked.token === call.token && tracked.sentAt >= repliedAt)
    if (stale !== undefined)
      yield `Client ${call.client} released token ${call.token} at ${timeInWords(repliedAt)}. ${readInWords(stale)}.`
  }
}

// ---- sessions

/** Once a client has been told that a session has ended, no read shows a lock of it, and no call of it succeeds. */
function* survivorsOfSessions({ calls, reads }: Evidence): Iterable<string> {
  for (const end of calls.filter(showsSessionEnd)) {
    if (!('session' in end)) continue
    const endedAt = end.tracked.repliedAt
    const ending = `The session of client ${end.client} had ended at ${timeInWords(endedAt)}`
    for (const read of reads) {
      if (read.tracked.sentAt >= endedAt && read.tracked.session === end.session)
        yield `${ending}. ${readInWords(read)}, which belongs to that session.`
    }
    for (const call of calls) {
      if (call.tracked.sentAt >= endedAt && 'session' in call && call.session === end.session && showsLease(call))
        yield `${ending}. ${leaseInWords(call)} in that session.`
    }
  }
}

/** A session that knows its queue position needs no further acquire, so its grant is never reserved for one. */
function* withheldGrants({ calls, reads }: Evidence): Iterable<string> {
  for (const read of reads) {
    if (!read.tracked.isReserved) continue
    const acquires = calls.filter((call) => call.kind === 'acquire' && call.lock === read.lock)
    const sent = acquires.filter(({ tracked }) => tracked.sentAt <= read.tracked.repliedAt)
    if (sent.every((call) => isKnownToItsClient(call, acquires, read.tracked.sentAt)))
      yield `${readInWords(read)}, but an unclaimed grant, although every request for it had got its response.`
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

function* grantsOutOfOrder({ grants }: Evidence): Iterable<string> {
  for (const [first, second] of pairsOf(grants)) {
    if (first.lock === second.lock && first.token < second.token !== first.sequence < second.sequence)
      yield `${grantInWords(first)}, with sequence number ${first.sequence}. ${grantInWords(second)}, with ${second.sequence}.`
  }
}

/** A waiter that is passed over may never get a grant, but its polls show that it is still queued. */
function* overtakenWaiters({ calls, grants }: Evidence): Iterable<string> {
  for (const call of calls) {
    const result = resultOf(call)
    if (call.kind !== 'acquire' || result?.kind !== 'stillWaiting') continue
    const overtaker = grants.find(
      ({ lock, sequence, receivedAt }) =>
        lock === call.lock && sequence > result.sequence && receivedAt <= call.tracked.sentAt,
    )
    if (overtaker !== undefined)
      yield `${grantInWords(overtaker)}, with sequence number ${overtaker.sequence}. Client ${call.client} kept waiting with ${result.sequence}.`
  }
}

/** A request that is first sent after a sequence number is known gets a greater one. */
function* earlierSequences({ calls, grants }: Evidence): Iterable<string> {
  for (const grant of grants) {
    const sentAt = firstSentAt(calls, grant.requestId)
    for (const call of calls) {
      const known = call.tracked.repliedAt <= sentAt ? resultOf(call) : null
      if ((known?.kind === 'granted' || known?.kind === 'stillWaiting') && known.sequence >= grant.sequence)
        yield `Client ${call.client} had sequence number ${known.sequence}. A later request of client ${grant.client} got ${grant.sequence}.`
    }
  }
}

/** A waiter that polls again at once keeps its sequence number. Slow calls prove nothing, because it may have timed out. */
function* lostPositions({ calls }: Evidence): Iterable<string> {
  const isPrompt = ({ tracked }: Call) => tracked.repliedAt - tracked.sentAt < shortPollMs + promptMs
  const polls = calls
    .filter((call) => call.kind === 'acquire')
    .filter((call) => call.pollMs < call.waitMs && isPrompt(call))
  for (const [earlier, later] of pairsOf(polls)) {
    const gapMs = later.tracked.sentAt - earlier.tracked.repliedAt
    if (earlier.requestId !== later.requestId || gapMs < 0 || gapMs > promptMs) continue
    // A poll after the end of the wait starts a new one.
    if (later.tracked.repliedAt >= firstSentAt(calls, later.requestId) + later.waitMs) continue
    const before = resultOf(earlier)
    const after = resultOf(later)
    if (before?.kind !== 'stillWaiting' || (after?.kind !== 'stillWaiting' && after?.kind !== 'granted')) continue
    if (after.sequence !== before.sequence)
      yield `Client ${later.client} waited for lock ${later.lock} with sequence number ${before.sequence}. It polled again at once, and got ${after.sequence}.`
  }
}

// ---- expiry

/** While no client renews anything, a lock must not keep its holder for longer than the TTL and one second. */
function* unexpiredLeases({ silences, reads }: Evidence): Iterable<string> {
  for (const silence of silences) {
    const ofHolders = reads.filter(({ tracked }) => covers(silence, tracked) && typeof tracked.token === 'number')
    for (const [first, second] of pairsOf(ofHolders)) {
      if (
        first.tracked.token === second.tracked.token &&
        second.tracked.sentAt >= first.tracked.repliedAt + expiryBoundMs
      )
        yield `${readInWords(first)}. ${readInWords(second)}, although no client had renewed it.`
    }
  }
}

// ---- clean splits

/** A node without a quorum may still deliver what was committed before the split, but nothing that was requested since. */
function* minorityLeases({ partitions, calls, reads }: Evidence): Iterable<string> {
  for (const split of partitions) {
    const { majority } = split
    if (majority === undefined) continue
    const isCutOff = ({ node, tracked }: Call | Read) => !majority.includes(node) && covers(split, tracked)
    const since = `although that node had no quorum since ${timeInWords(split.from)}`
    for (const call of calls) if (isCutOff(call) && showsLease(call)) yield `${leaseInWords(call)}, ${since}.`
    for (const read of reads) if (isCutOff(read) && hasSucceeded(read)) yield `${readInWords(read)}, ${since}.`
  }
}

function stalledMajorities(evidence: Evidence): Iterable<string> {
  return failedProbes(evidence, 'majority', boundFor(evidence, electionBoundMs))
}

// ---- recovery

function blockedLocks(evidence: Evidence): Iterable<string> {
  return failedProbes(evidence, 'recovery', boundFor(evidence, recoveryBoundMs))
}

function* failedProbes({ probes, grants, now }: Evidence, of: Probe['of'], boundMs: number): Iterable<string> {
  for (const { client, node, lock, startedAt } of probes.filter((probe) => probe.of === of)) {
    const receivedAt = grants.find((grant) => grant.client === client)?.receivedAt ?? now
    if (receivedAt >= startedAt + boundMs)
      yield `A new client requested lock ${lock} at ${node} at ${timeInWords(startedAt)}, and did not get it within ${boundMs / 1000} s.`
  }
}

function* unansweredCalls(evidence: Evidence): Iterable<string> {
  const { calls, reads, healedAt, now } = evidence
  if (now < healedAt + boundFor(evidence, recoveryBoundMs)) return
  for (const { node, tracked } of [...calls.filter((call) => !call.isAbandoned), ...reads]) {
    if (tracked.sentAt <= healedAt && tracked.repliedAt === Infinity)
      yield `A call that was sent to ${node} at ${timeInWords(tracked.sentAt)} never got a response.`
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
