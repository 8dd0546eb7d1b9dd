// The call with which a client in any language is a partition worker. The node applies the rules of the Node.js client to
// its own lock table, and makes ordinary calls in the worker's name. Any node can handle the next heartbeat.
//
// Only the renewal of the session is urgent (L5). The plan waits for a time slice like any other call, and its commands
// wait for the work window. If that takes too long, the response extends what the worker runs, and says nothing new.
import type { Static } from 'typebox'
import * as api from '../../api/index.ts'
import { limits } from '../../api/limits.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { asSessionId } from '../../base/ids.ts'
import type { ClusterTime } from '../../base/ids.ts'
import { memberLockOf, partitionPrefixOf } from '../../base/partition-groups.ts'
import { claimsOf } from '../../lockfsm/views/workers.ts'
import type { ServedReplica } from '../../node/node-interface.ts'
import { noLeader } from '../core/node-status.ts'
import { InvalidRequest, isOutage, ProblemError } from '../core/rejections.ts'
import { waitedTooLong } from '../core/time-slice.ts'
import { partitionClaims, partitionWaitMs, planHeartbeat } from '../workers/heartbeat-plan.ts'
import type { HeartbeatPlan, MemberChange, Report } from '../workers/heartbeat-plan.ts'
import { acquireLock, proclaim, releaseLock } from './locks.ts'
import { operation } from './operation.ts'
import type { Call } from './operation.ts'
import { asRead, relay } from './relay.ts'
import { renewSession } from './sessions.ts'

/** How long the response waits for the plan and its commands. */
const planWaitMaxMs = 500
/** The time between heartbeats. Members must answer a roll call within three seconds. */
const intervalMs = { settled: 1000, changing: 250 }
/** The most releases and acquires of one heartbeat. The next one continues. */
const commandsMax = 128
/** Room for the grants and waiters of an old and a new list. The urgent part of a heartbeat reads them all. */
const sessionRequestsMax = 5 * limits.heartbeatPartitionsMax

type HeartbeatCall = Call<Static<typeof api.GroupParams>, unknown, Report>
type Response = Static<typeof api.Heartbeat>
type Renewal = Static<typeof api.RenewSessionResponse>

/** What the plan and its commands have produced so far. */
interface Progress {
  plan: HeartbeatPlan | null
  /** The grants that an acquire of this heartbeat has received. */
  readonly fetched: Set<number>
  readonly errors: Response['errors']
  readonly warnings: string[]
}

export const heartbeat = operation({
  name: 'heartbeat',
  metric: 'heartbeat',
  role: 'renewal',
  summary: 'Renew the session of a partition worker, release what it has stopped, and tell it what to run',
  requires: {
    permission: 'hold',
    on: ({ params }) => ({ whole: { name: `${params.group}/`, isPrefix: true } }),
    needsIdentity: true,
  },
  params: api.GroupParams,
  body: api.HeartbeatBody,
  responses: { ok: api.Heartbeat },
  errors: ['session_ended', 'session_unknown', 'quota_exceeded', 'disk_low', 'outcome_unknown'],
  compose: async (call) => {
    const { session, count, names } = call.body
    if ((count === undefined) === (names === undefined))
      throw new InvalidRequest('count', 'send either `count` or `names`')
    const startedAt = call.backend.slice.now()
    const renewal = await relay<Renewal>(call, renewSession, { params: { session }, body: {} })
    if (renewal.requests > sessionRequestsMax)
      throw new InvalidRequest('session', `has more than ${sessionRequestsMax} locks: open one for this worker alone`)
    // This node has applied the renewal, so its table shows every revocation that the renewal does not cover.
    const renewedAt = replicaOf(call).table.time
    const progress: Progress = { plan: null, fetched: new Set(), errors: [], warnings: [] }
    await withinMs(call, Math.min(planWaitMaxMs, renewal.ttlMs / 12), advance(call, renewal, progress))
    const response = responseOf(call, { renewal, renewedAt, progress })
    // The lease runs from the start of this heartbeat, so a slow one must not postpone the next (L5).
    const tookMs = Math.floor(call.backend.slice.now() - startedAt)
    return { ...response, askInMs: Math.max(0, response.askInMs - tookMs) }
  },
})

function replicaOf({ backend: { node } }: Call): ServedReplica {
  if (node.replica?.hasState !== true) throw new ProblemError(noLeader(node))
  return node.replica
}

/** Waits for `work`, which continues after the time is up. */
function withinMs({ backend }: Call, waitMs: number, work: Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    let isLate = false
    backend.after(waitMs, () => {
      isLate = true
      resolve()
    })
    work.then(resolve, (err: unknown) => {
      if (!isLate) reject(err)
      else if (!(err instanceof ProblemError))
        backend.log.error({ err }, 'internal error after the response to a heartbeat')
    })
  })
}

/** Plans and carries out the plan. A session has one plan in progress at a node, so heartbeats cannot pile up commands. */
async function advance(call: HeartbeatCall, { ttlMs }: Renewal, progress: Progress): Promise<void> {
  const { params, body, backend } = call
  const { session, count = 0, names } = body
  if (backend.planningSessions.has(session)) return
  backend.planningSessions.add(session)
  try {
    const start = async (): Promise<void> => {
      const replica = replicaOf(call)
      const reading = backend.groups.read(replica, params.group, names ?? count)
      progress.plan = planHeartbeat(replica.table, reading, body, ttlMs)
      await carryOut(call, progress.plan, progress)
    }
    await asRead(call, () => inTimeSlice(call, start))
  } catch (error) {
    if (!(error instanceof ProblemError && isOutage(error.problem))) throw error
  } finally {
    backend.planningSessions.delete(session)
  }
}

function inTimeSlice({ backend: { slice } }: Call, start: () => Promise<void>): Promise<void> {
  if (slice.mayStart(false)) return start()
  return new Promise((resolve, reject) =>
    slice.wait(false, (isOverdue) => (isOverdue ? reject(new ProblemError(waitedTooLong)) : resolve(start()))),
  )
}

/** The next heartbeat repeats what has failed. */
async function carryOut(call: HeartbeatCall, plan: HeartbeatPlan, progress: Progress): Promise<void> {
  const { session, owner, maxHoldMs, lockDelayMs } = call.body
  const prefix = partitionPrefixOf(call.params.group)
  // This comes first, or the other workers would rebalance with a leaving member included.
  const calls = plan.memberChange === null ? [] : [changeMember(call, plan.memberChange, progress)]
  for (const { lock, token } of plan.releases.slice(0, commandsMax)) {
    const released = relay(call, releaseLock, { params: { lock }, body: { token, session } })
    calls.push(onRejection(released, ({ detail }) => progress.warnings.push(`${lock} was not released: ${detail}`)))
  }
  for (const { partition, requestId } of plan.acquires.slice(0, Math.max(0, commandsMax - plan.releases.length))) {
    const body = { session, owner, maxHoldMs, lockDelayMs, requestId, waitMs: partitionWaitMs, pollMs: 0 }
    const acquired = relay<{ token?: number }>(call, acquireLock, { params: { lock: prefix + partition }, body })
    const noted = acquired.then(({ token }) => token !== undefined && progress.fetched.add(token))
    const report = ({ code, detail }: ProblemDetails): unknown =>
      progress.errors.push({ partition, code, detail: Array.from(detail).slice(0, limits.labelMax).join('') })
    calls.push(onRejection(noted, report))
  }
  await Promise.all(calls)
}

function changeMember(call: HeartbeatCall, change: MemberChange, { warnings }: Progress): Promise<void> {
  const { session, owner, running = [] } = call.body
  const params = { lock: memberLockOf(call.params.group, session) }
  const { kind, ...fields } = change
  const warn = ({ detail }: ProblemDetails): unknown =>
    warnings.push(
      `this worker of ${call.params.group} cannot ${kind === 'publish' ? 'publish its state' : kind}: ${detail}`,
    )
  if (kind === 'publish') return onRejection(relay(call, proclaim, { params, body: fields }), warn)
  if (kind === 'leave') return onRejection(relay(call, releaseLock, { params, body: { session, ...fields } }), warn)
  return onRejection(relay(call, acquireLock, { params, body: { session, owner, ...fields } }), (problem) => {
    // An error response would hide the renewal from work that is running.
    if (problem.code !== 'lock_held' && running.length === 0) throw new ProblemError(problem)
    // Unless the lock is withheld, a duplicate of this heartbeat has taken it.
    if (problem.code !== 'lock_held' || 'pause' in problem || 'quarantineMs' in problem) warn(problem)
  })
}

/** These say that the lock table has changed since the plan. */
const outdatedCodes: ReadonlySet<string> = new Set([
  ...['token_stale', 'revision_stale', 'wait_timeout'],
  ...['already_released', 'request_cancelled', 'session_ended'],
])

/** Calls `report` if the call is rejected for a reason that will last. */
async function onRejection(relayed: Promise<unknown>, report: (problem: ProblemDetails) => unknown): Promise<void> {
  try {
    await relayed
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    if (!isOutage(error.problem) && !outdatedCodes.has(error.problem.code)) report(error.problem)
  }
}

function responseOf(
  call: HeartbeatCall,
  { renewal, renewedAt, progress }: { renewal: Renewal; renewedAt: ClusterTime; progress: Progress },
): Response {
  const { session, leaving = false } = call.body
  const { plan, fetched, errors, warnings } = progress
  const running = new Set(call.body.running)
  const stopped = new Set(call.body.stopped)
  const claims = claimsOf(replicaOf(call).table, asSessionId(session), renewedAt)
  const partitions: Response['partitions'] = []
  for (const [partition, claim] of partitionClaims(claims, partitionPrefixOf(call.params.group))) {
    const { token, isRevoked, attendance } = claim
    if (token === null) continue
    // A grant that no call has received may be reclaimed, however long its session lasts.
    const isDelivered = running.has(token) || fetched.has(token) || attendance === 'claimed'
    const validForMs = isDelivered ? claim.validForMs : 0
    const planned = plan?.stops.get(token) ?? (stopped.has(token) ? 'rebalance' : undefined)
    const reason = isRevoked ? 'revoked' : leaving ? 'leaving' : planned
    const revocationReason = (isRevoked ? claim : plan)?.revocationReason ?? null
    const details = reason === 'revoked' && revocationReason !== null ? { revocationReason } : {}
    if (reason !== undefined) partitions.push({ partition, token, action: 'stop', validForMs, reason, ...details })
    else if (isDelivered) partitions.push({ partition, token, action: 'run', validForMs })
  }
  const isChanging = plan?.isChanging === true && errors.length === 0 && warnings.length === 0
  return {
    group: call.params.group,
    session,
    validForMs: renewal.validForMs,
    askInMs: Math.min(isChanging ? intervalMs.changing : intervalMs.settled, Math.floor(renewal.ttlMs / 4)),
    partitions,
    errors: [...errors],
    warnings: [...(plan?.warnings ?? []), ...warnings],
  }
}
