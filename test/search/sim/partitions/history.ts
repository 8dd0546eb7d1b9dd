// The history of a schedule, as an outside observer sees it: the clients' calls, their responses and times, what a view
// showed, and when the network was partitioned. Of the nodes' state, it has only `hasStalledSnapshot`.
//
// A client relies on a lock from a response that grants or renews it, until the guaranteed time has passed or it gives the
// lock up. This file derives those periods, and checker.ts judges them.
import type { EndedBy } from '../../../../src/base/enums.ts'
import type { NodeId, Sequence, SessionId, Token } from '../../../../src/base/ids.ts'
import type { FinalResult } from '../../../../src/node/commands/submission.ts'
import type { TrackedCall, TrackedRead } from '../world/script.ts'
import type { Shape } from './schedule.ts'

export type CallTiming = Pick<TrackedCall, 'reply' | 'sentAt' | 'repliedAt'>

/** What a client asks for. */
export type Request =
  | {
      readonly kind: 'acquire'
      readonly lock: string
      readonly requestId: string
      readonly session: SessionId | null
      readonly waitMs: number
      readonly pollMs: number
    }
  | { readonly kind: 'renewGrant' | 'release'; readonly lock: string; readonly token: Token }
  | { readonly kind: 'openSession'; readonly requestId: string }
  | { readonly kind: 'renewSession' | 'closeSession'; readonly session: SessionId }

export type Call = Request & {
  readonly client: string
  readonly node: NodeId
  readonly tracked: CallTiming
  /** Whether the client has sent the same call before. Polls and regular renewals do not count. */
  readonly isRetry?: boolean
  /** Whether the client disconnected before the response. */
  isAbandoned: boolean
}

export interface Read {
  readonly lock: string
  readonly node: NodeId
  readonly tracked: TrackedRead
  /** If a waiting client reads the lock to learn of its grant: the call that told it its queue position. */
  readonly follows?: Call | undefined
  /** Whether the read tests the healed cluster, and so must succeed. */
  readonly isProbe?: boolean
}

export interface Period {
  readonly from: number
  readonly until: number
}

export interface Partition extends Period {
  readonly shape: Shape
  /** Only for a clean split, in which no message passes between the sides: the nodes that have a quorum, if any. */
  readonly majority?: readonly NodeId[] | undefined
}

/** A new client that tests whether the cluster grants a lock, and retries until it does. */
export interface Probe {
  readonly client: string
  readonly node: NodeId
  readonly lock: string
  readonly startedAt: number
  /** A connected majority is asked for an unused lock, and the healed cluster for the clients' locks. */
  readonly of: 'majority' | 'recovery'
}

/** A holder, as a view or a read shows it. */
export interface Holding {
  readonly lock: string
  readonly token: number
}

/** A holder has left the view. */
export interface Removal extends Holding {
  readonly at: number
  /** How the grant ended according to its event, or `reset` if the state after a reset lacked the holder. */
  readonly cause: EndedBy | 'reset'
}

/** The view beside linearizable reads of all locks, once they were equal or the view's time to catch up had passed. */
export interface ViewComparison {
  readonly at: number
  readonly isSynced: boolean
  readonly viewed: readonly Holding[]
  readonly read: readonly Holding[]
}

export interface History {
  readonly calls: readonly Call[]
  readonly reads: readonly Read[]
  readonly partitions: readonly Partition[]
  readonly probes: readonly Probe[]
  readonly removals: readonly Removal[]
  readonly comparisons: readonly ViewComparison[]
  /** The periods in which a quorum had one leader, and no client sent anything but reads. */
  readonly silences: readonly Period[]
  /** Whether the transfer of a snapshot has stalled, which delays a node's recovery. */
  readonly hasStalledSnapshot: boolean
  /** When the last fault ended; Infinity until then. */
  readonly healedAt: number
  /** The history is complete up to this time. */
  readonly now: number
}

/** A grant, as of the first response that told its client of it. */
export interface Grant {
  readonly client: string
  readonly lock: string
  readonly requestId: string
  readonly session: SessionId | null
  readonly token: Token
  readonly sequence: Sequence
  readonly receivedAt: number
}

/** A period in which a client relies on a lock. */
export interface Hold extends Period {
  readonly grant: Grant
}

export function resultOf({ tracked: { reply } }: Pick<Call, 'tracked'>): FinalResult | null {
  return reply?.kind === 'outcome' ? reply.result : null
}

/** The grants that clients have received, in the order of their arrival. */
export function grantsOf(calls: readonly Call[], reads: readonly Read[] = []): readonly Grant[] {
  const reported = [...calls.map(grantInResponse), ...reads.map(grantInRead)].filter((grant) => grant !== null)
  const grants = new Map<string, Grant>()
  for (const grant of reported.sort((a, b) => a.receivedAt - b.receivedAt)) {
    const key = `${grant.requestId} ${grant.token}`
    if (!grants.has(key)) grants.set(key, grant)
  }
  return [...grants.values()]
}

export function reportsGrant(calls: readonly Call[], reads: readonly Read[]): boolean {
  return calls.some((call) => grantInResponse(call) !== null) || reads.some((read) => grantInRead(read) !== null)
}

function grantInResponse(call: Call): Grant | null {
  const result = resultOf(call)
  if (call.kind !== 'acquire' || result?.kind !== 'granted') return null
  const { client, lock, requestId, session } = call
  const { token, sequence } = result
  return { client, lock, requestId, session, token, sequence, receivedAt: call.tracked.repliedAt }
}

/** A waiter has the lock when a read shows a holder with its sequence number. */
function grantInRead({ follows, tracked: { token, sequence, repliedAt } }: Read): Grant | null {
  if (follows?.kind !== 'acquire' || typeof token !== 'number' || sequence === null) return null
  if (sequence !== queuedSequenceOf(follows)) return null
  const { client, lock, requestId, session } = follows
  return { client, lock, requestId, session, token, sequence, receivedAt: repliedAt }
}

/** The sequence number of the call's request, if the response said that it is queued. */
export function queuedSequenceOf(call: Call): Sequence | null {
  const result = resultOf(call)
  return result?.kind === 'stillWaiting' ? result.sequence : null
}

/** The periods in which clients relied on their locks, in the order of their grants. */
export function holdsOf(calls: readonly Call[], reads: readonly Read[] = []): readonly Hold[] {
  return grantsOf(calls, reads).flatMap((grant) => {
    const ofHolder = calls.filter(({ client }) => client === grant.client)
    const givenUpAt = ofHolder.find((call) => givesUp(call, grant))?.tracked.sentAt ?? Infinity
    const periods = ofHolder
      .flatMap((call) => guaranteeOf(call, grant) ?? [])
      .map(({ from, until }) => ({ from: Math.max(from, grant.receivedAt), until: Math.min(until, givenUpAt) }))
    return joined(periods).map((period) => ({ grant, ...period }))
  })
}

export function givesUp(call: Call, { token, session }: Grant): boolean {
  return (call.kind === 'release' && call.token === token) || (call.kind === 'closeSession' && call.session === session)
}

/** The period for which a response guarantees this grant (S5); null if it does not concern the grant. */
function guaranteeOf(call: Call, { token, session }: Grant): Period | null {
  const result = resultOf(call)
  const { sentAt, repliedAt } = call.tracked
  const validFor = (ms: number) => ({ from: repliedAt, until: sentAt + ms })
  if (result?.kind === 'granted' || result?.kind === 'grantRenewed')
    return result.token === token ? validFor(result.validForMs) : null
  if (result?.kind === 'sessionOpened') return result.session === session ? validFor(result.validForMs) : null
  const renewal = result?.kind === 'sessionsRenewed' ? result.renewals[0] : undefined
  return renewal?.session === session && 'validForMs' in renewal ? validFor(renewal.validForMs) : null
}

/** Merges overlapping periods and drops empty ones. */
function joined(periods: readonly Period[]): readonly Period[] {
  const result: { from: number; until: number }[] = []
  for (const period of periods.toSorted((a, b) => a.from - b.from)) {
    if (period.from >= period.until) continue
    const last = result.at(-1)
    if (last !== undefined && period.from <= last.until) last.until = Math.max(last.until, period.until)
    else result.push({ ...period })
  }
  return result
}

/** The session that a call names or, for an opening, that its response names. */
export function sessionOf(call: Call): SessionId | null {
  if (call.kind !== 'openSession') return 'session' in call ? call.session : null
  const result = resultOf(call)
  const namesSession =
    result?.kind === 'sessionOpened' || (result?.kind === 'rejected' && result.code === 'session_ended')
  return namesSession ? result.session : null
}

/** Whether the response says that the call's session has ended, or has ended it. */
export function showsSessionEnd(call: Call): boolean {
  const result = resultOf(call)
  if (result?.kind === 'rejected') return result.code === 'session_ended' || result.code === 'session_unknown'
  if (result?.kind === 'sessionsRenewed') return result.renewals.some((renewal) => 'rejection' in renewal)
  return call.kind === 'closeSession' && result?.kind === 'done'
}

/** Whether the response says that the cluster has granted or extended a lease. */
export function showsLease(call: Call): boolean {
  const kind = resultOf(call)?.kind
  if (kind === 'sessionsRenewed') return !showsSessionEnd(call)
  return kind === 'granted' || kind === 'grantRenewed' || kind === 'sessionOpened'
}

export function hasSucceeded({ tracked: { token } }: Read): boolean {
  return token !== 'waiting' && token !== 'failed'
}

export function isViewCurrent({ isSynced, viewed, read }: ViewComparison): boolean {
  return isSynced && holdersInWords(viewed) === holdersInWords(read)
}

export function holdersInWords(holders: readonly Holding[]): string {
  const each = holders.map(({ lock, token }) => `token ${token} of lock ${lock}`)
  return each.length === 0 ? 'no holder' : each.toSorted().join(', ')
}

export function includes({ from, until }: Period, time: number): boolean {
  return from <= time && time < until
}
