// One job of a simulated client. It reads, acquires one or two locks with or without a session, or breaks or revokes a
// lock, through any node. It misbehaves as real clients do: it times out early, sends a request to two nodes at once,
// cancels late or never, dies while holding a lock, and keeps using a partitioned node. Every response is checked
// against the log immediately (checks/). The job's random choices depend only on its name (scenario/events.ts).
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { Task } from '../engine/task.ts'
import type { ClientDeps, PreferredNode } from './caller.ts'
import type { GrantResult, Result } from '../../../src/lockfsm/state/outcome.ts'
import { checkToken, viewLock } from '../../../src/lockfsm/views/queries.ts'
import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { LockName, NodeId, RequestId, SessionId, Token } from '../../../src/base/ids.ts'
import { shared } from '../../linearizability/lock-model.ts'
import type { LockAction, HoldMode } from '../../linearizability/lock-model.ts'
import type { Random } from '../engine/random.ts'
import type { RecordedCall } from '../../linearizability/recorder.ts'
import { Caller } from './caller.ts'
import { summaryOf } from '../checks/reads.ts'
import { trackGrant } from './session.ts'
import type { ClientSession, SessionHandle } from './session.ts'
import { isDefinitelyNotDone } from '../machines/frontend.ts'
import type { Reply } from '../machines/frontend.ts'
import { sleep, start, wait } from '../engine/task.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { RunRequest, forgetRun } from './run-request.ts'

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
  readonly ttlMs: number | null
  readonly waitMs: number
  readonly pollMs: number
  readonly minHoldMs: number
  readonly maxHoldMs: number
  readonly lockDelayMs: number
  readonly share: HoldMode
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
    if (random.chance(0.03)) return yield* this.#break()
    if (random.fork('revoke').chance(0.06)) return yield* revoke(this.#deps, this.#caller)
    if (random.chance(0.01)) return yield* forgetRun(this.#deps, this.#caller)
    const session = random.chance(style.withSession) ? yield* shared.get() : null
    const grant = yield* this.#acquire(random.pick(locks), session)
    // Sometimes acquire a second lock, so that sessions end while holding more than one.
    const second = grant !== null && random.chance(0.3) ? yield* this.#acquire(random.pick(locks), session) : null
    for (const each of [grant, second]) if (each?.run) yield* each.run.confirm(this.#caller, each.granted.token)
    if (grant !== null) yield* this.#hold(grant, second)
    if (session !== null && random.chance(leaves)) {
      if (random.chance(0.5)) yield* shared.close()
      else shared.abandon()
    }
  }

  *#acquire(lock: LockName, session: SessionHandle | null): Task<HeldGrant | null> {
    const { random, timeline, style, name, history } = this.#deps
    const share = drawHoldMode(random)
    const called = history.acquire(lock, share)
    const requestId = asRequestId(`${name}-request-${++this.#count}-0000000000`)
    const waitMs = random.pick(style.waitMs)
    const ttlMs = session === null ? random.whole(...style.ttlMs) : null
    const pollMs = session === null ? waitMs : random.pick([200, 2000, 20_000])
    const minHoldMs = random.chance(0.2) ? random.whole(1, 5000) : 0
    const maxHoldMs = random.chance(0.05) ? random.whole(5000, 20_000) : 0
    const lockDelayMs = random.chance(0.03) ? random.whole(1, 5000) : 0
    const mayCoolDown = minHoldMs > 0 || lockDelayMs > 0
    // The history models a possible cooldown as an extra acquire that never gets a response.
    if (mayCoolDown) history.acquire(lock, share)
    const times = { waitMs, pollMs, minHoldMs, maxHoldMs, lockDelayMs }
    const request = { lock, session: session?.id ?? null, requestId, ttlMs, ...times, share }
    const run = share.mode === 'exclusive' && random.chance(0.25) ? new RunRequest(this.#deps, lock) : null
    const asked: PendingAcquire = { request, run, liveAttempts: 0 }
    const attempts = random.whole(1, 5)
    for (let attempt = 0; attempt < attempts; attempt++) {
      // Sometimes send the same request twice at once, to one node or two. Only one response is used.
      const node = this.#caller.pickNode()
      if (random.chance(style.duplicateChance))
        start(this.#attempt(asked, random.chance(0.4) ? node : this.#caller.pickNode()))
      const { reply, until, maxHoldUntil } = yield* this.#attempt(asked, node)
      run?.recordResult(reply.kind === 'outcome' ? reply.result : null, asked.liveAttempts)
      if (reply.kind !== 'outcome') continue
      const { result } = reply
      // A run's backoff rejects a request although the lock is free, so the rejection says nothing about the lock.
      const mayBeBackoff =
        run !== null && result.kind === 'refused' && 'holders' in result && result.holders.length === 0
      if (!mayBeBackoff) recordResponse(called, result, asked.liveAttempts)
      else if (asked.liveAttempts === 0) called.answered({ kind: 'noRun' })
      if (result.kind === 'granted')
        return this.#granted(result, { lock, session, run, share, mayCoolDown, until, maxHoldUntil })
      if (result.kind === 'refused' && result.code === 'session_ended' && session !== null)
        this.#deps.session.markEnded(session, result)
      if (result.kind !== 'stillWaiting' && result.kind !== 'detached') return null
      yield* sleep(timeline, random.exponential(100))
    }
    // The client gives up, and cancels the request immediately, late or never.
    if (!random.chance(style.abandonChance)) yield* this.#cancel(request)
    return null
  }

  *#attempt(asked: PendingAcquire, node: NodeId): Task<{ reply: Reply; until: number; maxHoldUntil: number }> {
    const { random, timeline, checks, name, style } = this.#deps
    const { request } = asked
    const { share, ...rest } = { ...defaultLockOptions, ...request, once: asked.run?.once ?? null }
    const tag = `${name}.${++this.#count}`
    const sentAt = timeline.now
    asked.liveAttempts++
    const reply = yield* this.#caller.call({
      build: (submittedAt) => ({
        kind: 'acquire',
        isMultiplexed: false,
        owner: tag,
        metadata: null,
        submittedAt,
        ...rest,
        ...share,
      }),
      node,
      waitMs: request.pollMs,
      timeoutMs: random.chance(0.3) ? random.pick(style.timeoutMs) : request.pollMs + 10_000,
    })
    if (isDefinitelyNotDone(reply) || (reply.kind === 'outcome' && reply.result.kind !== 'granted'))
      asked.liveAttempts--
    if (isDefinitelyNotDone(reply)) checks.responses.definitelyNotDone(tag, reply.code)
    const none = { reply, until: 0, maxHoldUntil: 0 }
    if (reply.kind !== 'outcome') return none
    if (reply.atStop !== true || reply.result.kind !== 'stillWaiting') checks.responses.answered(tag, reply.result)
    if (reply.result.kind !== 'granted') return none
    const { token, validForMs, maxValidForMs } = reply.result
    const until = this.#deps.trackGuarantee({ token, session: request.session, sentAt, validForMs })
    if (maxValidForMs === undefined) return { reply, until, maxHoldUntil: Infinity }
    const maxHoldUntil = this.#deps.trackGuarantee({ token: null, session: null, sentAt, validForMs: maxValidForMs })
    return { reply, until, maxHoldUntil }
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
    if (random.fork('value').chance(0.1)) yield* proclaimTwice(this.#deps, this.#caller, first.granted)
    // Sometimes stay idle for most of the TTL, which exposes a grant that was wrongly released early (H10, H11).
    const isIdle = first.session === null && random.chance(0.15)
    if (isIdle) yield* sleep(timeline, shortestMs * random.between(0.5, 0.95))
    // Sometimes simulate a hung holder: its session is still renewed, its lock is revoked, and it outlasts its
    // deadline.
    const hangs = first.session !== null && random.fork('hangs').chance(0.15)
    if (hangs) yield* revoke(this.#deps, this.#caller, first.lock)
    const end = timeline.now + (hangs ? 1.2 * shortestMs : isIdle ? 0 : random.exponential(style.holdMs))
    while (timeline.now < end) {
      yield* sleep(timeline, Math.min(end - timeline.now, (shortestMs / 3) * random.between(0.3, 1.3)) + 1)
      if (first.session !== null || timeline.now >= end) continue
      for (const grant of grants) if (!(yield* this.#renewGrant(grant))) return
    }
    for (const grant of grants)
      if (grant.share.mode === 'exclusive' && random.chance(0.1)) yield* this.#downgrade(grant)
    // Sometimes the client dies while holding its locks, which then only their TTL can free.
    if (random.chance(0.05)) return first.session === null ? undefined : this.#deps.session.abandon()
    for (const grant of grants) {
      if (random.chance(style.duplicateChance)) start(this.#release(grant))
      yield* this.#release(grant)
    }
  }

  /** Downgrades the grant. Other clients may share the lock from the moment the request is sent. */
  *#downgrade(grant: HeldGrant): Task {
    const { random, checks, history, style } = this.#deps
    const { lock, granted } = grant
    const { token } = granted
    const called = history.downgrade(lock, token)
    // A cooldown after a downgraded grant is in shared mode, too.
    if (grant.mayCoolDown) history.acquire(lock, shared)
    grant.share = shared
    const reply = yield* this.#caller.call({
      build: () => ({ kind: 'downgrade', lock, token }),
      waitMs: 0,
      timeoutMs: random.pick(style.timeoutMs),
    })
    if (reply.kind !== 'outcome') return
    const { result } = reply
    if (result.kind === 'downgraded') {
      assert(result.fence > token, () => `S2: token ${token} is shared with the fence ${result.fence}`)
      called.answered({ kind: 'downgrade', token, result: 'shared' })
    } else {
      called.answered({ kind: 'downgrade', token, result: 'stale' })
      checks.exclusion.end({ client: this.#deps.name, lock, token })
    }
  }

  *#release(grant: HeldGrant): Task {
    const { timeline, random, checks, name, clockRate, style, history } = this.#deps
    const { token } = grant.granted
    const called = history.release(grant.lock, token)
    const finish = grant.run?.finish(token)
    checks.exclusion.end({ client: name, lock: grant.lock, token })
    for (let attempt = 0; attempt < 4; attempt++) {
      const session = random.chance(0.5) ? grant.granted.session : null
      const reply = yield* this.#caller.call({
        build: () => ({ ...(grant.run?.release ?? { kind: 'release' }), lock: grant.lock, token, session }),
        waitMs: 0,
        timeoutMs: random.pick(style.timeoutMs),
      })
      if (reply.kind !== 'outcome') continue
      if (reply.result.kind === 'released') finish?.answered()
      // The response to a late release does not reveal how the grant had ended.
      const isLate = 'late' in reply.result
      if (!isLate) called.answered({ kind: 'release', token, result: wasEnded(reply.result) ? 'released' : 'stale' })
      if (reply.result.kind === 'released' && !isLate) checks.guarantees.released(token)
      else
        assert(
          timeline.now >= this.#reliesUntil(grant) || clockRate === null,
          () => `S5: token ${token} is stale before its time`,
        )
      return
    }
  }

  /** Breaks a lock. The linearizability history records this as a release. */
  *#break(): Task {
    const { random, shared, history, style, locks } = this.#deps
    const lock = random.pick(locks)
    const token = shared.tokens.get(lock)
    if (token === undefined) return
    shared.broken.add(token)
    const called = history.release(lock, token)
    const reply = yield* this.#caller.call({
      build: () => ({ kind: 'breakLock', lock, token, reason: null }),
      waitMs: 0,
      timeoutMs: random.pick(style.timeoutMs),
    })
    if (reply.kind !== 'outcome') return
    called.answered({ kind: 'release', token, result: wasEnded(reply.result) ? 'released' : 'stale' })
  }

  *#renewGrant(grant: HeldGrant): Task<boolean> {
    const { timeline, checks, name } = this.#deps
    const { token, lock } = grant.granted
    const sentAt = timeline.now
    const ttlMs = grant.granted.ttlMs + (++this.#count % 500)
    const reply = yield* this.#caller.call({
      build: () => ({ kind: 'renewGrant', lock, token, ttlMs }),
      waitMs: 0,
      timeoutMs: 1500,
    })
    if (reply.kind !== 'outcome') return true
    // A revoked holder may keep working until its deadline.
    if ('endedBy' in reply.result && reply.result.endedBy === 'revoked') return true
    if (reply.result.kind !== 'grantRenewed') {
      checks.exclusion.end({ client: name, lock, token })
      return false
    }
    const { ttlMs: renewedMs, validForMs } = reply.result
    assert(renewedMs === ttlMs, () => `H1: a renewal to ${ttlMs} ms was answered with ${renewedMs} ms`)
    const until = this.#deps.trackGuarantee({ token, session: null, sentAt, validForMs })
    grant.until = Math.max(grant.until, until)
    return true
  }

  *#cancel({ lock, session, requestId }: AcquireRequest): Task {
    const { random, timeline, checks, shared } = this.#deps
    if (random.chance(0.3) && !shared.closing) yield* sleep(timeline, random.between(0, 10_000))
    for (let attempt = 0; attempt < 2; attempt++) {
      const reply = yield* this.#caller.call({
        build: () => ({ kind: 'cancelRequest', lock, session, requestId }),
        waitMs: 0,
        timeoutMs: 6000,
      })
      if (reply.kind !== 'outcome') continue
      if (reply.result.kind === 'requestCancelled') checks.guarantees.cancelled({ lock, session, requestId })
      return
    }
  }

  /** Reads a lock's holder or, equally often, checks whether the lock's last known token is still valid. */
  *read(node: NodeId): Task {
    const { random, frontend, locks, shared, checks, timeline, history } = this.#deps
    const lock = random.pick(locks)
    const after = shared.ackedIndex
    const called = history.beginRead(lock)
    const asked = random.chance(0.5) ? (shared.tokens.get(lock) ?? null) : null
    let answer: LockAction | null = null
    shared.operations++
    const status = yield* wait<'done' | 'failed'>((settle) => {
      frontend.read(node, {
        evaluate: (replica) => {
          const facts = summaryOf(replica.lock, lock)
          const isHeldBy = (token: Token): boolean => checkToken(replica.lock, { lock, token }).valid
          answer =
            asked === null
              ? { kind: 'read', result: facts.token }
              : { kind: 'check', token: asked, result: isHeldBy(asked) }
          assert(facts.token === null || isHeldBy(facts.token), 'S6: the token of the holder is valid')
          const index = replica.appliedIndex
          // Check after this turn, when the reference table has applied everything that the member has.
          timeline.after(0, () => checks.reads.checkRead({ lock, index, after, facts }))
        },
        reply: settle,
      })
      timeline.after(10_000, () => settle('failed'))
    })
    if (status === 'done' && answer !== null) called.answered(answer)
  }
}

/** Draws a lock mode, most often exclusive. Some semaphore requests use a limit that conflicts with the others. */
function drawHoldMode(random: Random): HoldMode {
  const mode = random.pick(['exclusive', 'exclusive', 'exclusive', 'shared', 'shared', 'permits'] as const)
  if (mode !== 'permits') return { mode, permits: 0, limit: 0 }
  return { mode, permits: random.whole(1, 2), limit: random.chance(0.05) ? 4 : 3 }
}

/** Whether the grant was released or broken, by this call or an earlier one. */
function wasEnded(result: Result): boolean {
  if (result.kind === 'released' || result.kind === 'lockBroken') return true
  return result.kind === 'refused' && result.code === 'token_stale' && ['released', 'broken'].includes(result.endedBy)
}

/** Rejection codes which imply that another client holds the lock. */
const contentionCodes: ReadonlySet<string> = new Set(['lock_held', 'wait_timeout', 'limit_mismatch'])

/**
 * Records a response in the history. A grant completes the request; a rejection does only if no other attempt can still
 * succeed.
 */
function recordResponse(called: RecordedCall, result: Result, liveAttempts: number): void {
  if (result.kind === 'granted') called.answered({ kind: 'acquire', token: result.token })
  const isRefused = result.kind === 'refused' && contentionCodes.has(result.code)
  if (isRefused && liveAttempts === 0) called.answered({ kind: 'acquire', token: 'refused' })
  if (result.kind === 'refused' && 'run' in result && liveAttempts === 0) called.answered({ kind: 'noRun' })
}

/**
 * Makes a holder proclaim two values through random nodes and then read the result. Each value equals its revision, so
 * the history can detect an outdated value (H59).
 */
export function* proclaimTwice(deps: ClientDeps, caller: Caller, { lock, token }: GrantResult): Task {
  const { random, history, frontend } = deps
  // The order [2, 1] simulates a first value that was overtaken in transit.
  for (const revision of random.chance(0.7) ? [1, 2] : [2, 1]) {
    const called = history.proclaim(lock, token, revision)
    const reply = yield* caller.call({
      build: () => ({ kind: 'proclaim', lock, token, metadata: String(revision), revision }),
      waitMs: 0,
      timeoutMs: 1500,
    })
    if (reply.kind !== 'outcome') continue
    const code = reply.result.kind === 'refused' ? reply.result.code : null
    // A quota error reveals nothing about the holder or its value.
    if (code === 'quota_exceeded') continue
    const result = code === null ? 'done' : code === 'revision_stale' ? 'outdated' : 'stale'
    called.answered({ kind: 'proclaim', token, revision, result })
  }
  const looked = history.beginRead(lock)
  frontend.read(caller.pickNode(), {
    evaluate: (replica) => {
      const holder = viewLock(replica.lock, lock).holders.find((each) => each.token === token)
      if (holder !== undefined) looked.answered({ kind: 'readValue', token, revision: Number(holder.metadata) })
    },
    reply: () => {},
  })
}

/**
 * Revokes a lock or a session, as an operator does. Unlike a break, a revocation relaxes no guarantee: holders rely on
 * their locks until the deadline, and checks/exclusion.ts fails if two of them overlap.
 */
export function* revoke(
  { random, shared, locks, style, actor }: ClientDeps,
  caller: Caller,
  lock = random.pick(locks),
): Task {
  const token = random.chance(0.7) ? (shared.tokens.get(lock) ?? null) : null
  const reason = random.pick([null, 'it hangs'])
  const command: Command =
    shared.lastSession !== null && random.chance(0.25)
      ? { kind: 'revokeRenewals', session: shared.lastSession, reason }
      : {
          kind: 'revokeLock',
          lock,
          token,
          reason,
          mayRevokeAnySession: actor?.mayOperate !== false || random.chance(0.8),
        }
  // Some revocations are sent twice, as after a lost response.
  for (let left = random.whole(1, 2); left > 0; left--)
    yield* caller.call({ build: () => command, waitMs: 0, timeoutMs: random.pick(style.timeoutMs) })
}
