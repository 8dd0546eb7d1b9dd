// Validates the API's responses and converts its error responses to HoldfastErrors. Only the fields that the client
// uses are checked.
import type { ErrorCode as ApiErrorCode } from '../../api/errors.ts'
import { escapeControls } from '../../base/printable-json.ts'
import { errorRowOf } from '../types/error-table.ts'
import type { RetryClass } from '../types/error-table.ts'
import { HoldfastError } from '../types/errors.ts'
import type { EndedBy, Mode, RunState, TakenReason, WaitsFor, WithheldBy } from '../../base/enums.ts'
import type { CommonDetails } from '../types/errors.ts'
import type { Holder, Pause, RunInfo } from '../types/status.ts'
import type { ExchangeResponse } from '../connections/exchange.ts'
import {
  acceptingApiType,
  enumOf,
  isBoolean,
  isCount,
  isRecord,
  isString,
  listOf,
  orAbsent,
  orNull,
  shapeOf,
} from '../types/shapes.ts'
import type { Static } from 'typebox'
import type * as api from '../../api/index.ts'
import type { Check, Checked } from '../types/shapes.ts'

const permits = { permits: orAbsent(isCount), limit: orAbsent(isCount) }
const attempt = { run: orAbsent(isString), attempt: orAbsent(isCount) }
const revocation = { revoked: orAbsent(isBoolean), reason: orAbsent(isString) }
export const isHolder: Check<Holder> = shapeOf({
  session: orNull(isString),
  owner: orNull(isString),
  identity: orAbsent(isString),
  mode: enumOf<Holder['mode']>(),
  token: isCount,
  sequence: isCount,
  heldMs: isCount,
  expiresInMs: isCount,
  redisKey: orAbsent(isBoolean),
  neverExpires: orAbsent(isBoolean),
  silentMs: orAbsent(isCount),
  alive: orAbsent(isBoolean),
  endsInMs: orAbsent(isCount),
  metadata: orNull(isRecord),
  fence: orAbsent(isCount),
  ...permits,
  ...attempt,
  ...revocation,
})
const areHolders = listOf(isHolder)

const pauseFields = {
  scope: isString,
  lock: orAbsent(isString),
  reason: orNull(isString),
  owner: orNull(isString),
  identity: orNull(isString),
  pausedAt: isString,
  endsAt: orNull(isString),
  endsInMs: orNull(isCount),
}
export const isPause: Check<Pause> = acceptingApiType<Static<typeof api.Pause>>()(shapeOf(pauseFields))
export const isPaused = acceptingApiType<Static<typeof api.PauseResponse>>()(
  shapeOf({ ...pauseFields, previous: orAbsent(isPause), kept: orAbsent(isBoolean) }),
)
export const isResumed = acceptingApiType<Static<typeof api.ResumeResponse>>()(
  shapeOf({ resumed: orNull(isPause), remaining: listOf(isPause), quarantineMs: orAbsent(isCount) }),
)
export const isPausesView = acceptingApiType<Static<typeof api.PausesView>>()(shapeOf({ pauses: listOf(isPause) }))

export const isGrant = acceptingApiType<Static<typeof api.Grant>>()(
  shapeOf({
    lock: isString,
    token: isCount,
    requestId: isString,
    sequence: isCount,
    ttlMs: isCount,
    validForMs: isCount,
    maxValidForMs: orAbsent(isCount),
    mode: enumOf<Mode>(),
    ...attempt,
    mustConfirm: orAbsent(isBoolean),
    fence: orAbsent(isCount),
  }),
)
export const isRunConfirmed = shapeOf({ lock: isString, token: isCount })
const namedGrant = { lock: isString, token: isCount }
const endFields = { endedBy: orAbsent(enumOf<EndedBy>()), reason: orAbsent(isString) }
export const isMultiLockGrant = acceptingApiType<Static<typeof api.MultiLockGrant>>()(
  shapeOf({
    locks: listOf(shapeOf(namedGrant)),
    requestId: isString,
    sequence: isCount,
    ttlMs: isCount,
    validForMs: isCount,
    maxValidForMs: orAbsent(isCount),
  }),
)
export const isMultiLockRelease = acceptingApiType<Static<typeof api.ReleaseAllResponse>>()(
  shapeOf({ released: listOf(shapeOf(namedGrant)), stale: listOf(shapeOf({ ...namedGrant, ...endFields })) }),
)
export const isRevokeResult = acceptingApiType<Static<typeof api.RevokeResponse>>()(
  shapeOf({
    lock: isString,
    revoked: isCount,
    endsInMs: isCount,
    holders: areHolders,
    sessionCount: isCount,
    sessions: listOf(shapeOf({ session: isString, requests: isCount })),
  }),
)
export const isBreakResult = acceptingApiType<Static<typeof api.BreakResponse>>()(
  shapeOf({ lock: isString, ended: isCount, holders: areHolders }),
)
export const isCheckResult = acceptingApiType<Static<typeof api.CheckResponse>>()(
  shapeOf({ holders: areHolders, valid: isBoolean, ...endFields }),
)
export const isDowngraded = acceptingApiType<Static<typeof api.DowngradeResponse>>()(
  shapeOf({ lock: isString, token: isCount, mode: enumOf<Mode>(), fence: isCount }),
)
export const isProclaimed = acceptingApiType<Static<typeof api.ProclaimResponse>>()(
  shapeOf({ lock: isString, token: isCount, revision: isCount }),
)
export const isStillWaiting = acceptingApiType<Static<typeof api.QueuePosition>>()(
  shapeOf({ requestId: isString, sequence: isCount, position: orAbsent(isCount), pause: orAbsent(isPause) }),
)
export const isGrantRenewed = acceptingApiType<Static<typeof api.RenewGrantResponse>>()(
  shapeOf({ token: isCount, validForMs: isCount }),
)
export const isReleased = acceptingApiType<Static<typeof api.ReleaseResponse>>()(
  shapeOf({ lock: isString, token: isCount }),
)
/** Whether a release response says that the lock had already been released. */
export const isRepeatedRelease = (released: object): boolean => 'repeated' in released && released.repeated === true
/** Whether a release response says that a run was given up, because the release had no outcome. */
export const hasGivenUpRun = (released: object): boolean => 'givenUp' in released && released.givenUp === true
/** Whether a release response says that a run was completed after its grant had ended. */
export const hasCompletedRunLate = (released: object): boolean => 'late' in released && released.late === true
/** Whether the body is that of a ready node's `/readyz`. */
export const isReady = (body: unknown): body is object => isRecord(body) && body['ready'] === true
export const isSessionOpened = acceptingApiType<Static<typeof api.OpenSessionResponse>>()(
  shapeOf({ session: isString, ttlMs: isCount, validForMs: isCount }),
)
const isTakenGrant = shapeOf({ token: isCount, endedBy: enumOf<TakenReason>(), reason: orAbsent(isString) })
export type TakenGrant = Checked<typeof isTakenGrant>
export const isSessionRenewed = acceptingApiType<Static<typeof api.RenewSessionResponse>>()(
  shapeOf({
    session: isString,
    validForMs: isCount,
    requests: orAbsent(isCount),
    lost: orAbsent(isCount),
    taken: orAbsent(listOf(isTakenGrant)),
  }),
)
export const areSessionsRenewed = acceptingApiType<Static<typeof api.RenewSessionsResponse>>()(
  shapeOf({
    renewed: listOf(isRecord),
    gone: listOf(isString),
    revoked: orAbsent(listOf(shapeOf({ session: isString, reason: orAbsent(isString) }))),
  }),
)
/** Any `state` means that the request is no longer queued or granted. */
export const isRequestCanceled = acceptingApiType<Static<typeof api.CancelResponse>>()(shapeOf({ state: isString }))

/** Extends `check` to require these exact field values, so that the response to another request is never accepted. */
export function withFields<Value>(check: Check<Value>, facts: Readonly<Record<string, string | number>>): Check<Value> {
  return (value): value is Value => {
    if (!check(value) || !isRecord(value)) return false
    for (const name in facts) if (value[name] !== facts[name]) return false
    return true
  }
}

/** Matches the empty body of a 204 response. */
export const isEmptyBody = (value: unknown): value is null => value === null
/** Accepts any body, for responses that are passed on unchecked. */
export const isAnything = (_value: unknown): _value is unknown => true

const withheldBy = orAbsent(enumOf<WithheldBy>())
const lockFields = {
  lock: isString,
  holders: areHolders,
  holderCount: orAbsent(isCount),
  unclaimedCount: orAbsent(isCount),
  queueLength: isCount,
  severalCount: orAbsent(isCount),
  withheldBy,
  pause: orAbsent(isPause),
}
const waiter = {
  sequence: isCount,
  position: isCount,
  session: orNull(isString),
  owner: orNull(isString),
  identity: orAbsent(isString),
  waitedMs: isCount,
  waitEndsInMs: orAbsent(isCount),
  attended: orAbsent(isBoolean),
  waitsFor: orAbsent(enumOf<WaitsFor>()),
  withheldBy,
  mode: orAbsent(enumOf<Mode>()),
  ...permits,
}
const isMultiLockWaiter = shapeOf({ ...waiter, locks: listOf(isString), busy: listOf(isString) })
export const isLockView = acceptingApiType<Static<typeof api.LockView>>()(
  shapeOf({
    ...lockFields,
    queue: listOf(shapeOf(waiter)),
    waitingForSeveral: orAbsent(listOf(isMultiLockWaiter)),
    cursor: orAbsent(orNull(isString)),
  }),
)
export const isLocksView = acceptingApiType<Static<typeof api.LocksView>>()(
  shapeOf({ locks: listOf(shapeOf(lockFields)), cursor: orNull(isString) }),
)

const sessionFields = {
  identity: orAbsent(isString),
  session: isString,
  name: orNull(isString),
  ttlMs: isCount,
  expiresInMs: isCount,
  metadata: orNull(isRecord),
  ...revocation,
}
export const isSessionView = acceptingApiType<Static<typeof api.SessionView>>()(
  shapeOf({
    ...sessionFields,
    holds: listOf(shapeOf({ lock: isString, token: isCount, revoked: revocation.revoked })),
    waits: listOf(shapeOf({ lock: isString, sequence: isCount, position: isCount })),
  }),
)
export const isSessionTokensView = acceptingApiType<Static<typeof api.SessionTokensView>>()(
  shapeOf({ session: isString, tokens: listOf(isCount) }),
)
export const isSessionsView = acceptingApiType<Static<typeof api.SessionsView>>()(
  shapeOf({ sessions: listOf(shapeOf({ ...sessionFields, requests: isCount })), cursor: orNull(isString) }),
)

const isRunFailure = shapeOf({
  attempt: isCount,
  owner: orNull(isString),
  endedAt: isString,
  endedBy: enumOf<EndedBy>(),
  cause: orNull(isString),
  counted: isBoolean,
})
const isRun: Check<RunInfo> = shapeOf({
  name: isString,
  state: enumOf<RunState>(),
  attempt: isCount,
  maxAttempts: isCount,
  owner: orNull(isString),
  token: isCount,
  startedAt: isString,
  endedAt: orAbsent(isString),
  endedBy: orAbsent(enumOf<EndedBy>()),
  failures: orAbsent(listOf(isRunFailure)),
  retryInMs: orAbsent(isCount),
  keep: orAbsent(isBoolean),
  unconfirmed: orAbsent(isBoolean),
})
const isExpression = shapeOf({ cron: isString, timeZone: isString })
const isSchedule = shapeOf({
  dueAt: isString,
  overdue: isBoolean,
  requested: listOf(isString),
  expression: orAbsent(orNull(isExpression)),
  previousExpression: orAbsent(orNull(isExpression)),
})
const jobFields = {
  job: isString,
  waiting: isCount,
  schedule: orAbsent(orNull(isSchedule)),
  withheldBy,
  pause: orAbsent(isPause),
}
export const isJobView = acceptingApiType<Static<typeof api.JobView>>()(
  shapeOf({
    ...jobFields,
    runs: listOf(isRun),
    reopened: orAbsent(listOf(isString)),
    cursor: orAbsent(orNull(isString)),
  }),
)
export const isJobsView = acceptingApiType<Static<typeof api.JobsView>>()(
  shapeOf({ jobs: listOf(shapeOf({ ...jobFields, last: orNull(isRun) })), cursor: orNull(isString) }),
)
export const isRunRequested = acceptingApiType<Static<typeof api.RunRequestResponse>>()(
  shapeOf({ job: isString, run: isString, scheduled: isBoolean }),
)
export const areRunsForgotten = acceptingApiType<Static<typeof api.ForgetResponse>>()(
  shapeOf({ forgotten: isCount, remaining: orAbsent(isCount) }),
)

const isMember = shapeOf({
  id: isString,
  httpUrl: orNull(isString),
  role: isString,
  reachable: isBoolean,
  peerUrl: isString,
  matchIndex: orNull(isCount),
  learner: orAbsent(isBoolean),
  memoryBytes: orAbsent(orNull(isCount)),
  shortOf: orAbsent(orNull(isString)),
  slowness: orAbsent(isString),
  program: orAbsent(orNull(isString)),
})
export const isClusterView = acceptingApiType<Static<typeof api.ClusterView>>()(
  shapeOf({
    clusterId: orNull(isString),
    self: isString,
    leader: orNull(isString),
    term: isCount,
    members: listOf(isMember),
    commitIndex: isCount,
    appliedIndex: isCount,
    log: shapeOf({ bytes: isCount }),
    isLoaded: orAbsent(isBoolean),
    memory: orAbsent(shapeOf({ usedBytes: isCount, limitBytes: orNull(isCount) })),
    nearLimits: listOf(shapeOf({ scope: isString, detail: isString })),
    version: orAbsent(isCount),
    quarantine: orNull(
      shapeOf({
        remainingMs: isCount,
        allLocksMs: isCount,
        scopes: listOf(shapeOf({ scope: isString, remainingMs: isCount })),
      }),
    ),
    preferredLeaders: listOf(isString),
    access: shapeOf({ mode: isString, digest: orNull(isString) }),
    configErrors: listOf(shapeOf({ source: isString, detail: isString })),
    upgrade: orNull(shapeOf({ to: isCount, finalizedInMs: orNull(isCount), waitingFor: orNull(isString) })),
  }),
)

/** The validated responses of the read operations. */
export type LockStatus = Checked<typeof isLockView>
export type LockPage = Checked<typeof isLocksView>
export type JobStatus = Checked<typeof isJobView>
export type RequestedRun = Checked<typeof isRunRequested>
export type JobPage = Checked<typeof isJobsView>
export type SessionStatus = Checked<typeof isSessionView>
export type SessionPage = Checked<typeof isSessionsView>
export type ClusterStatus = Checked<typeof isClusterView>

const isCode = enumOf<ApiErrorCode>()
const isEndedBy = enumOf<EndedBy>()

/** The fields of an error response that are copied to `error.details`. A field that fails its check is omitted. */
const details = {
  field: isString,
  requestId: isString,
  session: isString,
  token: isCount,
  endedBy: isEndedBy,
  reason: isString,
  lock: isString,
  holders: areHolders,
  run: isRun,
  queueLength: isCount,
  quarantineMs: isCount,
  pause: isPause,
  limit: isString,
  max: isCount,
  identity: isString,
  revision: isCount,
} satisfies Readonly<Record<string, Check<unknown>>>

type Details = { -readonly [Name in keyof typeof details]?: Checked<(typeof details)[Name]> }

export interface Problem {
  readonly code: ApiErrorCode
  readonly endedBy: EndedBy | null
  readonly reason?: string
}

export interface ErrorResponse {
  readonly meaning: RetryClass
  readonly error: HoldfastError
}

/** Extracts the error code and how the grant ended. Returns null if the response has no error code. */
export function parseProblem({ status, body }: Pick<ExchangeResponse, 'status' | 'body'>): Problem | null {
  if (status < 400 || !isRecord(body)) return null
  const { code, endedBy } = { code: body['code'], endedBy: body['endedBy'] }
  const reason = isString(body['reason']) ? { reason: body['reason'] } : {}
  return isCode(code) ? { code, endedBy: isEndedBy(endedBy) ? endedBy : null, ...reason } : null
}

/** Converts an error response; null if it is not a Holdfast error. `about` is added to the error's details. */
export function parseRejection(response: ExchangeResponse, about: CommonDetails): ErrorResponse | null {
  const { status, body } = response
  const code = parseProblem(response)?.code
  if (code === undefined || !isRecord(body)) return null
  const meaning = retryClassOf(code, response)
  const detail = body['detail']
  if (meaning === null || !isString(detail)) return null
  const reported = detailsIn(body)
  const which = about.lock === undefined ? '' : ` (lock ${reported.lock ?? about.lock}${heldBy(reported.holders)})`
  // Redact tokens: error messages reach logs and end users, and a token is enough to release a lock.
  const text = reported.token === undefined ? detail : detail.replace(`token ${reported.token}`, 'the token')
  // The text may contain what another caller wrote, such as the reason for a revocation.
  const error = new HoldfastError(code, escapeControls(`${code}: ${text}${which}`), {
    details: { ...about, status, ...reported },
  })
  return { meaning, error }
}

/**
 * Returns null for an error that is not from Holdfast. Proxies send codes too, so an unknown code needs our `type` URN.
 */
function retryClassOf(code: ApiErrorCode, { status, body }: ExchangeResponse): RetryClass | null {
  const row = errorRowOf(code)
  if (row !== undefined) return row.retry
  if (!isRecord(body) || body['type'] !== `urn:holdfast:error:${code}`) return null
  return status < 500 ? 'final' : 'unknown'
}

function detailsIn(body: Readonly<Record<string, unknown>>): Details {
  const found = Object.entries(details).flatMap(([name, check]) => (check(body[name]) ? [[name, body[name]]] : []))
  return Object.fromEntries(found)
}

/**
 * Names the holders for an error message. Holders choose their own names, so these follow the identity, and are quoted
 * to prevent log injection through line breaks.
 */
function heldBy(holders: readonly Holder[] = []): string {
  const names = holders.map(({ owner, session, identity }) => {
    const name = JSON.stringify(owner ?? session)
    if (identity === undefined) return name
    return (owner ?? session) === null ? identity : `${identity} (${name})`
  })
  return names.length === 0 ? '' : `, held by ${names.join(' and ')}`
}
