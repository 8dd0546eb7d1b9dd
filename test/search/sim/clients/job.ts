// One job of a simulated client. It reads, acquires one or two locks with or without a session, or breaks or revokes a
// lock, through any node. It misbehaves as real clients do: it times out early, sends a request to two nodes at once,
// cancels late or never, dies while holding a lock, and keeps using a partitioned node. Every response is checked
// against the log immediately (checks/). The job's random choices depend only on its name (scenario/events.ts).
import type { NamedGrant } from '../../../../src/lockfsm/state/command.ts'
import type { Task } from '../engine/task.ts'
import type { ClientDeps, PreferredNode } from './caller.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import type { ProblemDetails } from '../../../../src/api/problem.ts'
import { assert } from '../../../../src/base/assert.ts'
import { asRequestId } from '../../../../src/base/ids.ts'
import type { LockName, NodeId, RequestId, SessionId, Token } from '../../../../src/base/ids.ts'
import { exclusive, shared } from '../../linearizability/lock-model.ts'
import type { HoldMode } from '../../linearizability/lock-model.ts'
import type { Random } from '../../../support/random.ts'
import type { RecordedCall } from '../../linearizability/recorder.ts'
import { Caller } from './caller.ts'
import { summaryOfView } from '../checks/reads.ts'
import { trackGrant } from './session.ts'
import type { ClientSession, SessionHandle } from './session.ts'
import { isDecided } from '../machines/api.ts'
import type { ApiRequest, ApiResponse } from '../machines/api.ts'
import { sleep, start } from '../engine/task.ts'
import { RunRequest, forgetRun } from './run-request.ts'
import { inspect, misuseToken, operate } from './inspection.ts'

/**
 * `name` and `random` belong to the job. Its requests and attempts are named after it, which makes their names unique.
 */
export interface JobDeps extends ClientDeps {
  readonly session: ClientSession
  readonly home: PreferredNode
  /** The probability that the client closes or abandons its session after the job. */
  readonly dropSessionChance: number
}

/** The part of a request that is the same in all its attempts. */
interface AcquireRequest {
  readonly lock: LockName
  readonly session: SessionId | null
  readonly requestId: RequestId
  /** How long one call may wait. */
  readonly pollMs: number
  /** The other fields of the body. */
  readonly options: ApiRequest['body']
}

interface PendingAcquire {
  readonly request: AcquireRequest
  readonly run: RunRequest | null
  /** Attempts that may still be in flight or may have obtained a grant. */
  liveAttempts: number
}

interface HeldGrant {
  readonly granted: GrantResult
  readonly lock: LockName
  readonly session: SessionHandle | null
  readonly run: RunRequest | null
  share: HoldMode
  /** The lock may enter a cooldown after this grant. */
  readonly mayCoolDown: boolean
  /** The virtual time until which the client relies on the grant's own TTL. */
  until: number
  /** The virtual time at which the maximum hold time ends. */
  readonly maxHoldUntil: number
  /** The virtual time until which session renewals cover the grant; null without a session. */
  readonly sessionUntil: (() => number) | null
}

export class Job {
  readonly #deps: JobDeps
  readonly #caller: Caller
  #count = 0

  constructor(deps: JobDeps) {
    this.#deps = deps
    this.#caller = new Caller(deps)
  }

  *run(): Task {
    const { random, style, locks, session: shared, dropSessionChance: leaves } = this.#deps
    if (random.chance(style.reads)) return yield* this.read(this.#caller.pickNode())
    const { habits } = style
    if (random.chance(habits.break)) return yield* this.#break()
    if (random.chance(habits.misuseToken)) return yield* misuseToken(this.#deps, this.#caller)
    if (random.chance(habits.operate)) return yield* operate(this.#deps, this.#caller)
    if (random.chance(habits.revoke)) return yield* revoke(this.#deps, this.#caller)
    if (random.chance(habits.pause)) return yield* pause(this.#deps, this.#caller)
    if (random.chance(0.01)) return yield* forgetRun(this.#deps, this.#caller)
    const session = random.chance(style.withSession) ? yield* shared.get() : null
    const grant = yield* this.#acquire(random.pick(locks), session)
    // Sometimes acquire a second lock, so that sessions end while holding more than one.
    const second =
      grant !== null && random.chance(habits.secondLock) ? yield* this.#acquire(random.pick(locks), session) : null
    for (const each of [grant, second]) if (each?.run) yield* each.run.confirm(this.#caller, each.granted.token)
    if (grant !== null) yield* this.#hold(grant, second)
    if (session !== null && random.chance(leaves)) {
      if (random.chance(0.5)) yield* shared.close()
      else shared.abandon()
    }
  }

  *#acquire(lock: LockName, session: SessionHandle | null): Task<HeldGrant | null> {
    const { random, timeline, style, name, history } = this.#deps
    const { habits, delayMaxMs } = style
    const share = random.chance(habits.sharedMode) ? drawSharedMode(random) : exclusive
    const called = history.acquire(lock, share)
    const requestId = asRequestId(`${name}-request-${++this.#count}-0000000000`)
    const { pollMs, times } = drawTimes(this.#deps, session)
    const minHoldMs = random.chance(habits.minHold) ? random.whole(1, delayMaxMs) : 0
    const maxHoldMs = random.chance(habits.maxHold) ? random.whole(Math.max(1000, delayMaxMs), 4 * delayMaxMs) : 0
    const lockDelayMs = random.chance(habits.lockDelay) ? random.whole(1, delayMaxMs) : 0
    const mayCoolDown = minHoldMs > 0 || lockDelayMs > 0
    // The history models a possible cooldown as an extra acquire that never gets a response.
    if (mayCoolDown) history.acquire(lock, share)
    const run = share.mode === 'exclusive' && random.chance(habits.jobRun) ? new RunRequest(this.#deps, lock) : null
    const mode = share.mode === 'permits' ? share : { mode: share.mode }
    const options = { ...times, minHoldMs, maxHoldMs, lockDelayMs, ...mode, ...run?.acquireFields }
    const request = { lock, session: session?.id ?? null, requestId, pollMs, options }
    const asked: PendingAcquire = { request, run, liveAttempts: 0 }
    if (session === null) this.#deps.shared.lastRequests.set(lock, requestId)
    const attempts = random.whole(1, 5)
    for (let attempt = 0; attempt < attempts; attempt++) {
      // Sometimes send the same request twice at once, to one node or two. Only one response is used.
      const node = this.#caller.pickNode()
      if (random.chance(style.duplicateChance))
        start(this.#attempt(asked, random.chance(0.4) ? node : this.#caller.pickNode()))
      const { response, until, maxHoldUntil } = yield* this.#attempt(asked, node)
      run?.recordResponse(response, asked.liveAttempts)
      if (response.kind === 'ok') {
        called.answered({ kind: 'acquire', token: response.body.token })
        this.#maybeRetryLate(asked, share, response.body.token)
        return this.#granted(response.body, { lock, session, run, share, mayCoolDown, until, maxHoldUntil })
      }
      if (response.kind === 'rejected') {
        const { problem } = response
        if (asked.liveAttempts === 0) recordRejection(called, problem, run !== null)
        if (problem.code === 'session_ended' && session !== null) this.#deps.session.markEnded(session, problem)
        return null
      }
      if (response.kind !== 'broken') yield* sleep(timeline, random.exponential(100))
    }
    // The client gives up, and cancels the request immediately, late or never.
    if (random.chance(style.abandonChance)) return null
    if (random.chance(0.3) && !this.#deps.shared.closing) yield* sleep(timeline, random.between(0, 2 * delayMaxMs))
    yield* this.#caller.cancel({ lock, session: request.session, requestId })
    this.#maybeRetryLate(asked, share, null)
    return null
  }

  /** Sometimes sends a finished request again, even more often than the lock table records attempts. */
  #maybeRetryLate(asked: PendingAcquire, share: HoldMode, token: Token | null): void {
    if (asked.run !== null) return
    for (let left = this.#deps.random.pick([2, 2, 2, 2, 20]); left > 0; left--)
      this.#caller.maybeRetryLate(() => this.#retryLate(asked, share, token))
  }

  /** Once its tombstone has expired, the request may get a new grant and a cooldown, which the history must allow. */
  *#retryLate(asked: PendingAcquire, share: HoldMode, token: Token | null): Task {
    const calls = ['grant', 'cooldown'].map(() => this.#deps.history.acquire(asked.request.lock, share))
    const { response } = yield* this.#attempt(asked, this.#caller.pickNode())
    const isSameGrant = response.kind === 'ok' && response.body.token === token
    if (isSameGrant || response.kind === 'rejected' || response.kind === 'notDone')
      for (const called of calls) called.answered({ kind: 'noRun' })
  }

  *#attempt(
    asked: PendingAcquire,
    node: NodeId,
  ): Task<{ response: ApiResponse<'acquireLock'>; until: number; maxHoldUntil: number }> {
    const { random, timeline, name, style } = this.#deps
    const { lock, session, requestId, pollMs, options } = asked.request
    const body = { session: session ?? undefined, owner: `${name}.${++this.#count}`, ...options }
    const named = random.chance(0.2) ? { idempotencyKey: requestId, body } : { body: { requestId, ...body } }
    const sentAt = timeline.now
    asked.liveAttempts++
    const timeoutMs = random.chance(0.3) ? random.pick(style.timeoutMs) : pollMs + 10_000
    const response = yield* this.#caller.call(
      { operation: 'acquireLock', params: { lock }, ...named },
      { node, timeoutMs },
    )
    if (hasNoGrant(response)) asked.liveAttempts--
    if (response.kind !== 'ok') return { response, until: 0, maxHoldUntil: 0 }
    const { token, validForMs, maxValidForMs } = response.body
    const isOwn =
      response.body.requestId === requestId && response.body.lock === lock && response.body.session === session
    assert(isOwn, () => `S4: request ${requestId} for ${lock} got the grant ${JSON.stringify(response.body)}`)
    const until = this.#deps.trackGuarantee({ token, session, sentAt, validForMs })
    if (maxValidForMs === undefined) return { response, until, maxHoldUntil: Infinity }
    const maxHoldUntil = this.#deps.trackGuarantee({ token: null, session: null, sentAt, validForMs: maxValidForMs })
    return { response, until, maxHoldUntil }
  }

  #granted(granted: GrantResult, asked: Omit<HeldGrant, 'granted' | 'sessionUntil'>): HeldGrant {
    const { shared, checks, name, clockRate, history } = this.#deps
    const { lock, session, until } = asked
    shared.grants++
    shared.tokens.set(lock, granted.token)
    const sessionUntil = session === null ? null : trackGrant(session, granted.token, until)
    const grant: HeldGrant = { granted, sessionUntil, ...asked }
    history.endsBy(lock, granted.token, () =>
      Math.min(sessionUntil?.() ?? grant.until, session?.endedAt ?? Infinity, grant.maxHoldUntil),
    )
    if (clockRate !== null) {
      checks.exclusion.begin({
        ...{ client: name, lock, token: granted.token, until: () => this.#reliesUntil(grant) },
        get share() {
          return grant.share
        },
      })
    }
    return grant
  }

  #reliesUntil({ session, until, sessionUntil, maxHoldUntil, granted: { token } }: HeldGrant): number {
    if (this.#deps.shared.broken.has(token)) return 0
    if (sessionUntil === null) return until
    return session?.hasEnded === true ? 0 : Math.min(sessionUntil(), maxHoldUntil)
  }

  *#hold(first: HeldGrant, second: HeldGrant | null): Task {
    const { timeline, random, style } = this.#deps
    const grants = second === null ? [first] : [first, second]
    const shortestMs = Math.min(...grants.map(({ granted }) => granted.ttlMs))
    if (random.chance(style.habits.proclaim)) yield* proclaimTwice(this.#deps, this.#caller, first.granted)
    if (first.session === null && random.chance(style.habits.changeTtl))
      yield* this.#renewGrant(first, random.whole(...style.ttlMs))
    // Sometimes stay idle for most of the TTL, which exposes a grant that was wrongly released early (H10, H11).
    const isIdle = first.session === null && random.chance(style.habits.idle)
    if (isIdle) yield* sleep(timeline, shortestMs * random.between(0.5, 0.95))
    // Sometimes simulate a hung holder: its session is still renewed, its lock is revoked, and it outlasts its
    // deadline.
    const hangs = first.session !== null && random.chance(style.habits.hang)
    if (hangs) yield* revoke(this.#deps, this.#caller, first.lock)
    const end = timeline.now + (hangs ? 1.2 * shortestMs : isIdle ? 0 : random.exponential(style.holdMs))
    while (timeline.now < end) {
      yield* sleep(timeline, Math.min(end - timeline.now, (shortestMs / 3) * random.between(0.3, 1.3)) + 1)
      if (first.session !== null || timeline.now >= end) continue
      for (const grant of grants) if (!(yield* this.#renewGrant(grant))) return
    }
    for (const grant of grants)
      if (grant.share.mode === 'exclusive' && random.chance(style.habits.downgrade)) yield* this.#downgrade(grant)
    // Sometimes the client dies while holding its locks, which then only their TTL can free.
    if (random.chance(style.habits.die)) return first.session === null ? undefined : this.#deps.session.abandon()
    for (const grant of grants) {
      if (random.chance(style.duplicateChance)) start(this.#release(grant))
      yield* this.#release(grant)
    }
  }

  /** Downgrades the grant. Other clients may share the lock from the moment the request is sent. */
  *#downgrade(grant: HeldGrant): Task {
    const { checks, history } = this.#deps
    const { lock, granted } = grant
    const { token } = granted
    const called = history.downgrade(lock, token)
    // A cooldown after a downgraded grant is in shared mode, too.
    if (grant.mayCoolDown) history.acquire(lock, shared)
    grant.share = shared
    const response = yield* this.#caller.call({ operation: 'downgradeLock', params: { lock }, body: { token } })
    if (!isDecided(response)) return
    if (response.kind === 'ok') {
      const { fence } = response.body
      assert(fence > token, () => `S2: token ${token} is shared with the fence ${fence}`)
      called.answered({ kind: 'downgrade', token, result: 'shared' })
    } else {
      called.answered({ kind: 'downgrade', token, result: 'stale' })
      checks.exclusion.end({ client: this.#deps.name, lock, token })
    }
  }

  *#release(grant: HeldGrant): Task {
    const { timeline, random, checks, name, clockRate, history } = this.#deps
    const { lock, token, session } = grant.granted
    const called = history.release(lock, token)
    const finish = grant.run?.finish(token)
    checks.exclusion.end({ client: name, lock, token })
    const body = { token, session: (random.chance(0.5) ? session : null) ?? undefined, ...grant.run?.releaseFields }
    const response = yield* this.#caller.retry(4, { operation: 'releaseLock', params: { lock }, body })
    if (!isDecided(response)) return
    if (response.kind === 'ok') finish?.answered()
    // The response to a late release does not reveal how the grant had ended.
    const isLate = response.kind === 'ok' && response.body.late === true
    if (!isLate) called.answered({ kind: 'release', token, result: wasEnded(response) ? 'released' : 'stale' })
    if (response.kind === 'ok' && !isLate) return checks.guarantees.released(token)
    const isOver = timeline.now >= this.#reliesUntil(grant) || clockRate === null
    assert(isOver, () => `S5: token ${token} is stale before its time`)
  }

  /** Breaks a lock. The linearizability history records this as a release. */
  *#break(): Task {
    const { random, shared, history, locks, operator: identity } = this.#deps
    const lock = random.pick(locks)
    const token = shared.tokens.get(lock)
    if (token === undefined) return
    shared.broken.add(token)
    const called = history.release(lock, token)
    const request = { operation: 'breakLock', params: { lock }, body: { token } } as const
    const response = yield* this.#caller.call(request, { identity })
    if (isDecided(response))
      called.answered({ kind: 'release', token, result: wasEnded(response) ? 'released' : 'stale' })
  }

  *#renewGrant(grant: HeldGrant, ttlMs = grant.granted.ttlMs + (++this.#count % 500)): Task<boolean> {
    const { timeline, checks, name } = this.#deps
    const { token, lock } = grant.granted
    const sentAt = timeline.now
    const request = { operation: 'renewLock', params: { lock }, body: { token, ttlMs } } as const
    const response = yield* this.#caller.call(request, { timeoutMs: 1500 })
    if (!isDecided(response)) return true
    if (response.kind === 'rejected') {
      // A revoked holder may keep working until its deadline.
      if (response.problem.endedBy === 'revoked') return true
      checks.exclusion.end({ client: name, lock, token })
      return false
    }
    const { ttlMs: renewedMs, validForMs } = response.body
    assert(renewedMs === ttlMs, () => `H1: a renewal to ${ttlMs} ms was answered with ${renewedMs} ms`)
    const until = this.#deps.trackGuarantee({ token, session: null, sentAt, validForMs })
    grant.until = Math.max(grant.until, until)
    return true
  }

  /** Reads a lock's holder, checks whether the lock's last known token is still valid, or calls another read. */
  *read(node: NodeId): Task {
    const { random, locks, shared, checks, history } = this.#deps
    if (random.chance(0.4)) return yield* inspect(this.#deps, this.#caller, node)
    const lock = random.pick(locks)
    const called = history.beginRead(lock)
    const token = random.chance(0.5) ? shared.tokens.get(lock) : undefined
    const options = { node, timeoutMs: 10_000 }
    if (token !== undefined) {
      const response = yield* this.#caller.call({ operation: 'checkToken', params: { lock }, body: { token } }, options)
      if (response.kind !== 'ok') return
      checks.reads.checkIsLive(token, response.index, response.body.valid)
      called.answered({ kind: 'check', token, result: response.body.valid })
      return
    }
    const after = shared.ackedIndex
    const response = yield* this.#caller.call({ operation: 'readLock', params: { lock } }, options)
    if (response.kind !== 'ok') return
    const facts = summaryOfView(response.body)
    checks.reads.checkRead({ lock, index: response.index, after, facts })
    // The model cannot express a lock that is taken although it shows no holder.
    const isReserved = facts.token === null && response.body.unclaimedCount !== undefined
    if (!isReserved) called.answered({ kind: 'read', result: facts.token })
  }
}

/** Draws the TTL and the waiting times of a request. Like those of 0.1.0, some clients poll only in a session. */
export function drawTimes({ random, style }: ClientDeps, session: SessionHandle | null) {
  const waitMs = random.pick(style.waitMs)
  const pollMs = session === null ? waitMs : random.pick([200, 2000, 20_000])
  const ttlMs = session === null ? random.whole(...style.ttlMs) : undefined
  return { pollMs, times: { waitMs, ttlMs, pollMs: session === null && random.chance(0.5) ? undefined : pollMs } }
}

/** Whether the response proves that its attempt has not obtained a grant, and never will. */
export function hasNoGrant({ kind }: ApiResponse): boolean {
  return kind === 'notDone' || kind === 'rejected' || kind === 'waiting'
}

/** Draws a mode that allows several holders. Some semaphore requests use a limit that conflicts with the others. */
function drawSharedMode(random: Random): HoldMode {
  const mode = random.pick(['shared', 'shared', 'permits'] as const)
  if (mode !== 'permits') return { mode, permits: 0, limit: 0 }
  return { mode, permits: random.whole(1, 2), limit: random.chance(0.05) ? 4 : 3 }
}

/** Whether the grant was released or broken, by this call or an earlier one. */
function wasEnded(response: ApiResponse): boolean {
  if (response.kind !== 'rejected') return response.kind === 'ok'
  return response.problem.endedBy === 'released' || response.problem.endedBy === 'broken'
}

/** Rejection codes which imply that another client holds the lock. */
const contentionCodes: ReadonlySet<string> = new Set(['lock_held', 'wait_timeout', 'limit_mismatch'])

/** Records a rejection in the history. It completes the request only if no other attempt can still succeed. */
function recordRejection(called: RecordedCall, problem: ProblemDetails, isRun: boolean): void {
  // A run's backoff or a pause rejects a request although the lock is free, so the rejection says nothing about the lock.
  const mayBeBackoff = isRun && problem.holders?.length === 0
  if (mayBeBackoff || problem.pause !== undefined || problem.run !== undefined) called.answered({ kind: 'noRun' })
  else if (contentionCodes.has(problem.code)) called.answered({ kind: 'acquire', token: 'refused' })
}

/**
 * Makes a holder proclaim two values through random nodes and then read the result. Each value equals its revision, so
 * the history can detect an outdated value (H59).
 */
export function* proclaimTwice(deps: ClientDeps, caller: Caller, { lock, token }: GrantResult): Task {
  const { random, history } = deps
  // The order [2, 1] simulates a first value that was overtaken in transit.
  for (const revision of random.chance(0.7) ? [1, 2] : [2, 1]) {
    const called = history.proclaim(lock, token, revision)
    const body = { token, metadata: { revision }, revision }
    const response = yield* caller.call({ operation: 'proclaim', params: { lock }, body }, { timeoutMs: 1500 })
    if (!isDecided(response)) continue
    const code = response.kind === 'rejected' ? response.problem.code : null
    // A quota error reveals nothing about the holder or its value.
    if (code === 'quota_exceeded') continue
    const result = code === null ? 'done' : code === 'revision_stale' ? 'outdated' : 'stale'
    called.answered({ kind: 'proclaim', token, revision, result })
  }
  start(readValue(deps, caller, { lock, token }))
}

function* readValue({ history }: ClientDeps, caller: Caller, { lock, token }: NamedGrant): Task {
  const called = history.beginRead(lock)
  const response = yield* caller.call({ operation: 'readLock', params: { lock } }, { timeoutMs: 10_000 })
  const holder = response.kind === 'ok' ? response.body.holders.find((each) => each.token === token) : undefined
  if (holder !== undefined) called.answered({ kind: 'readValue', token, revision: holder.metadata?.revision ?? 0 })
}

/**
 * Revokes a lock or a session, as an operator does. Unlike a break, a revocation relaxes no guarantee: holders rely on
 * their locks until the deadline, and checks/exclusion.ts fails if two of them overlap.
 */
export function* revoke(
  { random, shared, locks, operator }: ClientDeps,
  caller: Caller,
  lock = random.pick(locks),
): Task {
  const token = random.chance(0.7) ? shared.tokens.get(lock) : undefined
  const reason = random.chance(0.5) ? 'it hangs' : undefined
  const request: ApiRequest =
    shared.lastSession !== null && random.chance(0.25)
      ? { operation: 'closeSession', params: { session: shared.lastSession }, query: { revoke: 'true', reason } }
      : { operation: 'revokeLock', params: { lock }, body: { token, reason } }
  // Some revocations are sent twice, as after a lost response.
  for (let left = random.whole(1, 2); left > 0; left--) yield* caller.call(request, { identity: operator })
}

/** Pauses a lock or all locks. Every pause has a duration, because its resume may be lost or overtaken. */
function* pause({ random, style, timeline, locks, history, operator: identity }: ClientDeps, caller: Caller): Task {
  const paused = random.chance(0.2) ? locks : [random.pick(locks)]
  const scope = paused === locks ? '*' : paused[0]
  for (const lock of paused) history.pause(lock)
  const durationMs = random.whole(1, style.delayMaxMs)
  yield* caller.call({ operation: 'pause', body: { scope, durationMs, shorten: durationMs % 3 === 0 } }, { identity })
  if (random.chance(0.3)) return
  yield* sleep(timeline, random.exponential(500))
  yield* caller.call({ operation: 'resume', query: { scope } }, { identity })
}
