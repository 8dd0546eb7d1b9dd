// The part of the reference model (model.ts) that serves queues and expires records as time passes.
import { compareEnds, fits, grantedTo, isRevoked, keyOf, lastOf, locksOf, cooldownEnd } from './model-records.ts'
import type { ModelAttempt, ModelRequest, ModelSession, ExpectedResult } from './model-records.ts'
import { RunModel } from './run-model.ts'
import { SessionModel } from './session-model.ts'

export class QueueModel extends SessionModel {
  protected nextToken = 1
  protected readonly runs = new RunModel(() => this.nextSequence++)
  /** Locks that lost a holder or waiter since the queues were last served. */
  private touched: string[] = []
  protected requests: ModelRequest[] = []
  protected released: { lock: string; token: number; at: number }[] = []
  protected readonly ended: { lock: string; token: number; how: string }[] = []
  protected prediction: { to: string; prediction: ExpectedResult }[] = []

  protected pauses: { name: string; isPrefix: boolean; until: number }[] = []

  protected lapse(): void {
    this.tombstoneList = this.tombstoneList.filter(({ at }) => this.isRemembered(at))
    this.released = this.released.filter(({ at }) => this.isRemembered(at))
    for (const wait of this.requests.filter(({ token }) => token === null)) {
      if (wait.session !== null && this.isOver(wait.session)) this.rejectAll(wait, { code: 'session_ended' })
      else if (wait.until <= this.time) this.rejectAll(wait, { code: 'wait_timeout' })
      else if (wait.session === null && wait.attempts.length === 0 && wait.emptySince + wait.keptMs <= this.time)
        this.drop(wait)
    }
    this.leave((_, until) => until <= this.time, this.betweenCallsMs)
    for (const grant of this.requests.filter(({ token }) => token !== null).sort((a, b) => compareEnds(a, b))) {
      const { session } = grant
      const expired = isRevoked(grant) ? 'revoked' : 'expired'
      const until = session === null ? grant.until : lastOf(grant)
      if (session !== null && this.isOver(session))
        this.end(grant, session.deadline <= this.time ? expired : 'unclaimed')
      else if (until <= this.time) this.end(grant, until === grant.lastUntil ? 'max_hold' : expired)
      else if (this.isUnclaimed(grant)) this.end(grant, 'unclaimed')
    }
    for (const session of this.sessions.filter((each) => this.isOver(each))) this.forget(session)
    this.serve()
    this.endPauses(({ until }) => until <= this.time)
  }

  /** The locks of multi-lock waiters are served first. */
  protected endPauses(isEnded: (pause: QueueModel['pauses'][number]) => boolean): void {
    this.pauses = this.pauses.filter((pause) => !isEnded(pause))
    const isReady = (each: ModelRequest) => each.token === null && each.options.others !== null && this.canHold(each)
    for (const wait of this.requests.filter(isReady)) if (isReady(wait)) this.serve([...locksOf(wait)].sort())
    this.serve()
  }

  protected isPaused(lock: string): boolean {
    return this.pauses.some(({ name, isPrefix }) => (isPrefix ? lock.startsWith(name) : lock === name))
  }

  protected isUnclaimed(grant: ModelRequest): boolean {
    const keptMs = grant.session === null ? grant.keptMs : 30_000
    return grant.attempts.length === 0 && !grant.isUsed && grant.emptySince + keptMs <= this.time
  }

  /** Removes attempts from waiting requests. */
  protected leave(isLeaving: (name: string, until: number) => boolean, keptMs = 2_000): void {
    for (const wait of this.requests.filter(({ token }) => token === null)) {
      const leaving = wait.attempts.filter(({ name, until }) => isLeaving(name, until))
      const isPollOver = keptMs > 2_000
      for (const attempt of leaving) {
        if (isPollOver) this.reportPosition(wait, attempt)
        this.tell(attempt.name, this.leftOf(wait, isPollOver))
      }
      if (leaving.length > 0) this.keep(wait, (attempt) => !leaving.includes(attempt), keptMs)
    }
  }

  protected reportPosition(wait: ModelRequest, attempt: ModelAttempt): void {
    if (wait.session === null || this.version < 11) return
    if (wait.positionsReported.length < 8) wait.positionsReported.push(attempt)
    else wait.isUsed = true
  }

  protected keep(request: ModelRequest, isKept: (attempt: ModelAttempt) => boolean, keptMs = 2_000): void {
    const { attempts } = request
    request.attempts = attempts.filter(isKept)
    if (attempts.length === 0 || request.attempts.length > 0) return
    request.emptySince = this.time
    request.keptMs = keptMs
  }

  /** Serves the queues. The order of the locks matters, because it decides between two multi-lock waiters. */
  protected serve(locks = [...this.touched.sort(), ...this.requests.flatMap(locksOf).sort()]): void {
    for (const lock of new Set(locks)) {
      for (const wait of this.requests.filter((each) => each.token === null && each.lock === lock)) {
        const rejection = this.runs.rejection(lock, wait.options)
        if (rejection !== null) this.rejectAll(wait, rejection)
      }
      for (;;) {
        const next = this.requests.find(
          (each) => each.token === null && locksOf(each).includes(lock) && this.canHold(each),
        )
        if (next === undefined) break
        const waiting = next.attempts
        this.holdAll(next)
        for (const { name, at } of waiting) this.tell(name, this.granted(next, at))
      }
    }
    this.touched = []
  }

  protected holdersOf(lock: string): readonly ModelRequest[] {
    return this.requests.filter((request) => request.lock === lock && request.token !== null)
  }

  /** Whether each of the request's locks is available and has no earlier single-lock waiter. */
  protected canHold(request: ModelRequest): boolean {
    const earlier = this.requests.filter(
      ({ token, options, sequence }) => token === null && options.others === null && sequence < request.sequence,
    )
    return locksOf(request).every(
      (lock) =>
        !this.isPaused(lock) && fits(request, this.holdersOf(lock)) && !earlier.some((each) => each.lock === lock),
    )
  }

  protected holdAll(request: ModelRequest): void {
    this.hold(request)
    for (const [place, lock] of (request.options.others ?? []).entries()) {
      const own = { id: `${request.id}+${place + 1}`, lock, sequence: this.nextSequence++, token: this.nextToken++ }
      this.requests.push({
        ...request,
        ...own,
        attempts: [...request.attempts],
        options: { ...request.options, others: null },
      })
    }
  }

  protected granted(request: ModelRequest, at: number): ExpectedResult {
    const [, ...parts] = this.partsOf(request.session?.id ?? null, request.id).map((part) => grantedTo(part, at))
    const others = parts.map(({ lock, token, validForMs }) => ({ lock, token, validForMs }))
    return { ...grantedTo(request, at), others: request.options.others === null ? undefined : others }
  }

  /** Returns the request and its extra parts. An id whose tombstone has expired may be reused for a single lock. */
  protected partsOf(session: string | null, requestId: string): readonly ModelRequest[] {
    const [first] = this.find(session, requestId)
    if (first?.options.others === null) return [first]
    return this.requests.filter((each) => each.id.split('+')[0] === requestId && (each.session?.id ?? null) === session)
  }

  protected hold(request: ModelRequest): void {
    const [other] = this.holdersOf(request.lock)
    request.token = this.nextToken++
    if (request.mode === 'shared') {
      request.fence = other?.fence ?? request.token
      // The number after a fence is never issued as a token.
      if (other === undefined) this.nextToken++
    }
    request.heldSince = this.time
    request.attempts = [...request.positionsReported, ...request.attempts]
    request.positionsReported = []
    if (request.attempts.length > 8) request.isUsed = true
    this.runs.begin(request)
    if (request.options.maxHoldMs > 0) request.lastUntil = this.time + request.options.maxHoldMs
    request.until = Math.min(this.time + request.ttlMs, request.lastUntil)
    if (request.session !== null && request.attempts.length === 0) request.emptySince = this.time
  }

  protected end(grant: ModelRequest, how: string, { mayCoolDown = how !== 'unclaimed', isTaken = false } = {}): void {
    this.drop(grant)
    if (how !== 'released') this.runs.end(grant, 'lost')
    const token = grant.token ?? NaN
    this.tombstoneList.push({ key: keyOf(grant.session, grant.id), at: this.time, how, token, lock: grant.lock })
    if (how === 'released') this.released.push({ lock: grant.lock, token, at: this.time })
    else this.ended.push({ lock: grant.lock, token, how })
    const until = cooldownEnd(grant, isTaken ? 'taken' : how, this.time)
    if (['broken', 'max_hold'].includes(how)) this.take(grant, how)
    if (how === 'released' && grant.session !== null)
      grant.session.taken = grant.session.taken.filter(
        ({ prediction }) => prediction.token !== token || prediction.endedBy !== 'revoked',
      )
    if (mayCoolDown && until > this.time) this.rest(grant, until)
  }

  /** Starts a cooldown, as a placeholder request with an id that clients cannot use. */
  protected rest({ lock, mode, fence, options }: ModelRequest, until: number): void {
    const held = { token: this.nextToken++, ttlMs: until - this.time, until, heldSince: this.time, lastUntil: Infinity }
    const request = { id: `#${held.token}`, lock, session: null, askedTtlMs: held.ttlMs, sequence: this.nextSequence++ }
    const how = {
      mode,
      fence,
      options: { ...options, minHoldMs: 0, maxHoldMs: 0, lockDelayMs: 0, once: null, others: null },
    }
    const calls = { attempts: [], positionsReported: [], emptySince: this.time, isUsed: true, keptMs: 0 }
    this.requests.push({ ...request, ...held, ...how, ...calls })
  }

  protected rejectAll(wait: ModelRequest, rejection: ExpectedResult): void {
    this.drop(wait)
    for (const { name } of wait.attempts) this.tell(name, { kind: 'rejected', ...rejection })
  }

  protected drop(request: ModelRequest): void {
    this.touched.push(...(request.token === null ? locksOf(request) : [request.lock]))
    this.requests = this.requests.filter((each) => each !== request)
  }

  protected forget(session: ModelSession): void {
    this.sessions = this.sessions.filter((each) => each !== session)
    this.tombstoneList = this.tombstoneList.filter(({ key }) => !key.startsWith(`${session.id} `))
    this.tombstoneList.push({ key: `opening ${session.requestId}`, how: session.id, ...this.noToken })
  }

  protected tell(to: string, prediction: ExpectedResult): void {
    this.prediction.push({ to, prediction })
  }

  protected leftOf({ id, session, sequence }: ModelRequest, mayComeAgain: boolean): ExpectedResult {
    if ((session === null || this.version >= 11) && !mayComeAgain) return { kind: 'detached', requestId: id }
    return { kind: 'stillWaiting', session: session?.id ?? null, sequence }
  }

  protected find(session: string | null, requestId: string): readonly ModelRequest[] {
    return this.requests.filter((request) => request.id === requestId && (request.session?.id ?? null) === session)
  }
}
