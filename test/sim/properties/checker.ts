// Checks a history using only the clients' calls, responses and their times, without logs or node state. A client
// relies on the lock from a response that grants or renews it until the guaranteed time has passed on its own clock, or
// until it sends a release. These intervals alone show which histories are impossible.
import type { TrackedRead, TrackedCall } from '../world/script.ts'
import type { Token } from '../../../src/base/ids.ts'
import type { ClientName } from './schedule.ts'

/** One call of a client. `tracked` holds its response and timestamps. */
export type Call =
  | { readonly kind: 'ask'; readonly client: ClientName; readonly request: string; readonly tracked: CallTiming }
  | { readonly kind: 'renewGrant'; readonly client: ClientName; readonly token: Token; readonly tracked: CallTiming }
  | { readonly kind: 'release'; readonly client: ClientName; readonly token: Token; readonly tracked: CallTiming }
  | { readonly kind: 'openSession'; readonly client: ClientName; readonly tracked: CallTiming }
  | { readonly kind: 'renewSession'; readonly client: ClientName; readonly tracked: CallTiming }
  | { readonly kind: 'read'; readonly tracked: TrackedRead }

export type CallTiming = Pick<TrackedCall, 'reply' | 'sentAt' | 'repliedAt'>

/** A period in which a client relies on the lock. */
export interface Belief {
  readonly client: ClientName
  readonly token: Token
  readonly from: number
  readonly until: number
}

interface GrantResponse {
  readonly client: ClientName
  readonly request: string
  readonly token: Token
  readonly sentAt: number
  readonly repliedAt: number
}

/** Describes each violation of S1, S2, S3 or S5. A correct history has none. */
export function violationsIn(calls: readonly Call[]): readonly string[] {
  const beliefs = beliefsOf(calls)
  const grants = grantsOf(calls)
  return [
    ...overlaps(beliefs),
    ...tokensOutOfOrder(calls, grants),
    ...lateTokens(beliefs, grants),
    ...lostHolds(calls, beliefs),
    ...earlyEnds(calls),
  ]
}

/** S1: no two clients rely on the lock at the same time. */
function overlaps(beliefs: readonly Belief[]): string[] {
  const found: string[] = []
  for (const [position, a] of beliefs.entries()) {
    for (const b of beliefs.slice(position + 1)) {
      if (a.token === b.token || a.from >= b.until || b.from >= a.until) continue
      found.push(`S1: ${textOf(a)} and ${textOf(b)} at once`)
    }
  }
  return found
}

/** S2: a request that was first sent after a token was known gets a greater token. */
function tokensOutOfOrder(calls: readonly Call[], grants: readonly GrantResponse[]): string[] {
  const firstAsked = new Map<string, number>()
  for (const call of calls) {
    if (call.kind === 'ask' && !firstAsked.has(call.request)) firstAsked.set(call.request, call.tracked.sentAt)
  }
  return grants.flatMap((later) =>
    grants
      .filter(
        ({ repliedAt, request }) => request !== later.request && repliedAt <= (firstAsked.get(later.request) ?? 0),
      )
      .filter(({ token }) => token >= later.token)
      .map(({ token }) => `S2: ${later.client} asked when token ${token} was known, and got ${later.token}`),
  )
}

/** S2: when a client starts to rely on a token, no client has received a greater one. */
function lateTokens(beliefs: readonly Belief[], grants: readonly GrantResponse[]): string[] {
  return beliefs.flatMap((belief) =>
    grants
      .filter(({ repliedAt, token }) => repliedAt <= belief.from && token > belief.token)
      .map(({ token }) => `S2: ${textOf(belief)}, but token ${token} was received before`),
  )
}

/** S3, S6: every read returns the acknowledged holder for as long as its grant is guaranteed. */
function lostHolds(calls: readonly Call[], beliefs: readonly Belief[]): string[] {
  const found: string[] = []
  for (const call of calls) {
    if (call.kind !== 'read') continue
    const { sentAt, repliedAt, token } = call.tracked
    if (token === 'failed' || token === 'waiting') continue
    const shown = `at ${text(repliedAt)} a read showed ${token === null ? 'no holder' : `token ${token}`}`
    const lost = beliefs.find(({ from, until, ...held }) => from <= sentAt && repliedAt < until && held.token !== token)
    if (lost !== undefined) found.push(`S3: ${textOf(lost)}, but ${shown}`)
    if (calls.some((other) => other.kind === 'release' && other.token === token && isReleasedBy(other.tracked, sentAt)))
      found.push(`S6: token ${token} was released, but ${shown}`)
  }
  return found
}

function isReleasedBy(tracked: CallTiming, at: number): boolean {
  return tracked.repliedAt <= at && resultOf(tracked)?.kind === 'released'
}

/** S5: no client learns that its grant has ended before the guaranteed time, unless it released the grant. */
function earlyEnds(calls: readonly Call[]): string[] {
  const found: string[] = []
  // Ignore releases here, so that a release that completes within the guaranteed time must find its grant alive.
  const assured = beliefsOf(calls.filter(({ kind }) => kind !== 'release'))
  for (const call of calls) {
    if (call.kind === 'read' || call.kind === 'ask' || call.kind === 'openSession') continue
    const reason = endIn(call.tracked)
    const belief = assured.find(
      ({ client, token, from, until }) =>
        client === call.client &&
        (call.kind === 'renewSession' || token === call.token) &&
        from <= call.tracked.sentAt &&
        call.tracked.repliedAt < until,
    )
    if (reason !== null && belief !== undefined)
      found.push(`S5: ${textOf(belief)}, but at ${text(call.tracked.repliedAt)} heard ${reason}`)
  }
  return found
}

/** The reason that a response gives for the end of a grant or session; null if it is alive or its client ended it. */
function endIn(tracked: CallTiming): string | null {
  const result = resultOf(tracked)
  if (result?.kind === 'rejected' && result.code === 'token_stale') {
    return result.endedBy === 'released' ? null : `token_stale, ${result.endedBy}`
  }
  if (result?.kind !== 'sessionsRenewed') return null
  const [renewal] = result.renewals
  return renewal !== undefined && 'rejection' in renewal ? renewal.rejection : null
}

/** The periods in which each client relied on the lock, sorted by start time. */
export function beliefsOf(calls: readonly Call[]): readonly Belief[] {
  const beliefs: Belief[] = []
  for (const { client, token, repliedAt } of firstAnswers(grantsOf(calls))) {
    const isOurs = (call: Call) => 'client' in call && call.client === client
    const released = calls.find((call) => call.kind === 'release' && call.token === token)?.tracked.sentAt ?? Infinity
    const assurances = calls
      .filter(isOurs)
      .flatMap((call) => guaranteeOf(call, token) ?? [])
      .map(({ from, until }) => ({ from: Math.max(from, repliedAt), until: Math.min(until, released) }))
    beliefs.push(...joined(assurances).map((time) => ({ client, token, ...time })))
  }
  return beliefs.toSorted((a, b) => a.from - b.from)
}

/** The period for which a response guarantees `token` to its client; null if it does not concern that token. */
function guaranteeOf(call: Call, token: Token): { from: number; until: number } | null {
  const result = call.kind === 'read' ? null : resultOf(call.tracked)
  if (result === null) return null
  const { sentAt, repliedAt } = call.tracked
  const assured = (validForMs: number) => ({ from: repliedAt, until: sentAt + validForMs })
  if (result.kind === 'granted' || result.kind === 'grantRenewed') {
    return result.token === token ? assured(result.validForMs) : null
  }
  // A client uses one session for all its grants, or none.
  if (result.kind === 'sessionOpened') return assured(result.validForMs)
  if (result.kind !== 'sessionsRenewed') return null
  const [renewal] = result.renewals
  return renewal === undefined || 'rejection' in renewal ? null : assured(renewal.validForMs)
}

/** Merges overlapping periods and drops empty ones. */
function joined(times: readonly { from: number; until: number }[]): readonly { from: number; until: number }[] {
  const result: { from: number; until: number }[] = []
  for (const time of times.toSorted((a, b) => a.from - b.from)) {
    if (time.from >= time.until) continue
    const last = result.at(-1)
    if (last !== undefined && time.from <= last.until) last.until = Math.max(last.until, time.until)
    else result.push({ ...time })
  }
  return result
}

function firstAnswers(grants: readonly GrantResponse[]): readonly GrantResponse[] {
  const inOrder = grants.toSorted((a, b) => a.repliedAt - b.repliedAt)
  return inOrder.filter(
    (grant, position) =>
      inOrder.findIndex(({ token, client }) => token === grant.token && client === grant.client) === position,
  )
}

function grantsOf(calls: readonly Call[]): readonly GrantResponse[] {
  return calls.flatMap((call) => {
    if (call.kind !== 'ask') return []
    const { client, request, tracked } = call
    const result = resultOf(tracked)
    if (result?.kind !== 'granted') return []
    return [{ client, request, token: result.token, sentAt: tracked.sentAt, repliedAt: tracked.repliedAt }]
  })
}

function resultOf({ reply }: CallTiming) {
  return reply?.kind === 'outcome' ? reply.result : null
}

function textOf({ client, token, from, until }: Belief): string {
  return `${client} counts on token ${token} from ${text(from)} to ${text(until)}`
}

function text(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}
