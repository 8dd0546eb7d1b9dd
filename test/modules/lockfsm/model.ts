// A reference model of the lock table: linear searches in lists, no indexes, no work budgets, and only types shared
// with the implementation. It is slow, but short enough to check against DESIGN 4 and 5 by reading. It predicts the
// result of every command, except queue positions and lengths. From cluster version 5 on it specifies entries that stay
// within their budgets; backlog.slow.test.ts checks the others against a copy of the table that has finished its backlog.
import type {
  Acquire,
  CancelRequest,
  Command,
  NumberedCommand,
  CommandId,
  Release,
  ReleaseFailed,
  ReleaseAll,
  RenewGrant,
  Downgrade,
  Proclaim,
  BreakLock,
  RevokeLock,
} from '../../../src/lockfsm/state/command.ts'
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { isForOtherLock, isRevoked, keyOf, lastOf, locksOf, nameOf, valid } from './model-records.ts'
import type { ModelAttempt, ModelRequest, ModelSession, ExpectedResult } from './model-records.ts'
import { QueueModel } from './queue-model.ts'
import { HarnessError } from '../../support/harness-error.ts'

export class Model extends QueueModel {
  private readonly epochs = new Map<string, { epoch: number; number: number }>()

  /** Applies an entry and returns its results, in no particular order. */
  apply(time: number, commands: readonly NumberedCommand[]): readonly { to: string; prediction: ExpectedResult }[] {
    this.time = time
    this.prediction = []
    this.lapse()
    for (const { commandId, command } of commands) {
      if (!this.isNew(commandId)) continue
      const prediction = this.execute(commandId, command)
      this.tell(nameOf(commandId), prediction)
    }
    if (this.version >= 5 && this.full !== null) this.runs.evict(this.requests, this.version)
    return this.prediction
  }

  /** For each session and token, when it ends unless a further command arrives, and how many attempts keep it from that. */
  leases(): ReadonlyMap<string | number, { endsAt: number; attempts: number }> {
    const leases = new Map<string | number, { endsAt: number; attempts: number }>()
    const add = (id: string | number, lease: ModelSession | ModelRequest, deadline: number, keptMs: number): void => {
      const attempts = lease.isUsed ? Infinity : lease.attempts.length
      leases.set(id, { endsAt: Math.min(deadline, attempts === 0 ? lease.emptySince + keptMs : Infinity), attempts })
    }
    for (const session of this.sessions) add(session.id, session, session.deadline, 2_000)
    for (const grant of this.requests) {
      if (grant.token === null) continue
      if (grant.session === null) add(grant.token, grant, grant.until, grant.keptMs)
      else add(grant.token, grant, Math.min(lastOf(grant), grant.session.deadline), 30_000)
    }
    return leases
  }

  private isNew({ node, epoch, number }: CommandId): boolean {
    const known = this.epochs.get(node) ?? { epoch: 0, number: 0 }
    if (epoch < known.epoch || (epoch === known.epoch && number <= known.number)) return false
    if (epoch > known.epoch) this.leave((name) => name.startsWith(`${node} `))
    this.epochs.set(node, { epoch, number })
    return true
  }

  private execute(commandId: CommandId, command: Command): ExpectedResult {
    switch (command.kind) {
      case 'nodeStarted':
        return { kind: 'done' }
      case 'nodeLost':
        this.leave((name) => {
          const [node, epoch, number] = name.split(' ')
          if (node !== command.node || Number(epoch) > command.epoch) return false
          return Number(epoch) < command.epoch || Number(number) <= command.number
        })
        return { kind: 'done' }
      case 'requireAccess':
        return { kind: 'done' }
      case 'nodeCapacity':
        return this.announce(commandId, command)
      case 'openSession':
        return this.open(commandId, command)
      case 'renewSessions':
        return {
          kind: 'sessionsRenewed',
          renewals: command.renewals.map(({ session, ttlMs }) => this.renew(session, ttlMs, this.requests)),
        }
      case 'closeSession':
      case 'forceCloseSession':
        return this.close(command.session, command.kind === 'forceCloseSession')
      case 'revokeRenewals': {
        const session = this.session(command.session)
        if (typeof session !== 'string') this.revokeWhole([session], command.reason)
        return { kind: 'done' }
      }
      case 'revokeLock':
        return this.revoke(command)
      case 'acquire':
        return this.claiming(command, this.acquire(commandId, command))
      case 'releaseAll':
        return this.releaseAll(command)
      case 'forgetRuns':
        return this.runs.forget(command)
      case 'releaseFailed':
      case 'release':
        return this.release(command)
      case 'renewGrant':
        return this.renewGrant(command)
      case 'changeLocks':
        throw new HarnessError('the model knows no keys')
      case 'confirmRun':
        throw new HarnessError('the model knows no confirmations')
      case 'retireGroup':
      case 'announceSchedule':
      case 'retryRun':
      case 'runNow':
        throw new HarnessError('the model knows no schedules or groups')
      case 'setIdentities':
      case 'recordKeyUses':
      case 'endWaits':
        throw new HarnessError('the model knows no identities')
      case 'startQuarantine':
      case 'shortenQuarantine':
      case 'restoreRuns':
        throw new HarnessError('the model knows no restores')
      case 'pause':
      case 'resume': {
        const { name, isPrefix, submittedAt } = command
        if (this.time - submittedAt > 20_000) return { kind: 'rejected', code: 'too_old' }
        const isSame = (pause: { name: string; isPrefix: boolean }) =>
          pause.name === name && pause.isPrefix === isPrefix
        if (command.kind === 'resume') {
          this.endPauses(isSame)
          return { kind: 'resumed' }
        }
        const until = this.time + (command.durationMs ?? Infinity)
        const endsLater = this.pauses.some((pause) => isSame(pause) && pause.until > until)
        if (endsLater && this.version >= 11 && command.mayShorten !== true) return { kind: 'paused', kept: true }
        this.pauses = [...this.pauses.filter((pause) => !isSame(pause)), { name, isPrefix, until }]
        return { kind: 'paused' }
      }
      case 'downgrade':
        return this.downgrade(command)
      case 'proclaim':
        return this.proclaim(command)
      case 'breakLock':
        return this.break(command)
      case 'cancelRequest':
        return this.cancel(command)
      case 'withdraw':
        for (const { of, session, requestId, number } of command.attempts) {
          const name = nameOf({ ...commandId, number })
          if (of === 'openSession') this.withdrawOpening(requestId, name)
          else
            for (const request of this.partsOf(session, requestId)) {
              request.positionsReported = request.positionsReported.filter((attempt) => attempt.name !== name)
              this.keep(request, (attempt) => attempt.name !== name)
            }
        }
        return { kind: 'done' }
    }
  }

  private close(id: string, isTaken: boolean): ExpectedResult {
    const session = this.session(id)
    if (typeof session === 'string') return { kind: 'done' }
    const ended: ModelRequest[] = []
    for (const request of this.requests.filter((each) => each.session === session)) {
      if (request.token === null) this.rejectAll(request, { code: 'session_ended' })
      else ended.push(request)
    }
    for (const grant of ended.sort((a, b) => (a.token ?? 0) - (b.token ?? 0)))
      this.end(grant, 'session_closed', { isTaken })
    this.forget(session)
    this.serve()
    return { kind: 'done' }
  }

  private acquire(commandId: CommandId, command: Acquire): ExpectedResult {
    const { lock, requestId, waitMs, pollMs, ttlMs, submittedAt, mode, limit } = command
    const options: LockOptions = command
    if (this.time - submittedAt > 20_000) return { kind: 'rejected', code: 'too_old' }
    const session = command.session === null ? null : this.session(command.session)
    if (typeof session === 'string') return { kind: 'rejected', code: session }
    if (session?.revoked !== undefined) return { kind: 'rejected', code: 'session_ended', ...session.revoked }
    const callMs = session === null && this.version < 2 ? waitMs : pollMs
    const attempt = { name: nameOf(commandId), at: this.time, until: this.time + callMs }

    const parts = this.partsOf(command.session, requestId)
    const [known] = this.find(command.session, requestId)
    if (known !== undefined) {
      if (known.lock !== lock) return { kind: 'rejected', code: 'request_mismatch', field: 'lock' }
      if (String(known.options.others) !== String(options.others))
        return { kind: 'rejected', code: 'request_mismatch', field: 'locks' }
      for (const field of ['mode', 'permits', 'limit', 'minHoldMs', 'maxHoldMs', 'lockDelayMs'] as const)
        if (known.options[field] !== options[field]) return { kind: 'rejected', code: 'request_mismatch', field }
      if (known.options.once?.run !== options.once?.run)
        return { kind: 'rejected', code: 'request_mismatch', field: 'once' }
      if (known.askedTtlMs !== ttlMs) return { kind: 'rejected', code: 'request_mismatch', field: 'ttlMs' }
      if (known.token !== null && parts.length < locksOf(known).length)
        return { kind: 'rejected', code: 'already_released' }
      const isHidden = known.token !== null && known.attempts.length === 0 && !known.isUsed && this.version >= 11
      if (isHidden && locksOf(known).some((name) => this.isPaused(name)))
        return { kind: 'rejected', code: 'already_released', endedBy: 'unclaimed' }
      if (known.attempts.length >= 8) {
        if (known.token === null) return { kind: 'rejected', code: 'quota_exceeded', limit: 'attempts' }
        for (const part of parts) part.isUsed = true
        return this.granted(known, this.time)
      }
      if (known.token === null) known.until = Math.max(known.until, this.time + waitMs)
      return this.join(known, attempt)
    }
    const memory = this.tombstoneList.find(({ key }) => key === keyOf(session, requestId))
    if (isForOtherLock(memory, lock)) return { kind: 'rejected', code: 'request_mismatch', field: 'lock' }
    if (memory?.token === null) return { kind: 'rejected', code: 'request_cancelled' }
    if (memory !== undefined)
      return { kind: 'rejected', code: 'already_released', token: memory.token, endedBy: memory.how }
    const noRun = this.runs.rejection(lock, options)
    if (noRun !== null) return noRun
    const isPartKnown =
      parts.length > 0 || this.tombstoneList.some(({ key }) => key.startsWith(`${keyOf(session, requestId)}+`))
    if (options.others !== null && isPartKnown) return { kind: 'rejected', code: 'already_released' }
    const others = this.requests.filter((each) => each.lock === lock && each.mode === 'permits')
    const theirs = others.find((each) => each.options.limit !== limit)?.options.limit
    if (mode === 'permits' && theirs !== undefined) return { kind: 'rejected', code: 'limit_mismatch', max: theirs }
    const request: ModelRequest = {
      id: requestId,
      lock,
      session,
      askedTtlMs: ttlMs,
      sequence: this.nextSequence,
      attempts: [],
      positionsReported: [],
      emptySince: this.time,
      isUsed: false,
      token: null,
      ttlMs: ttlMs ?? 0,
      until: this.time + waitMs,
      heldSince: 0,
      lastUntil: Infinity,
      options,
      mode,
      fence: null,
      keptMs: 2_000,
    }
    const isFree = this.canHold(request)
    if (!isFree && waitMs === 0) return { kind: 'rejected', code: 'lock_held' }
    if (this.full !== null) return this.full
    this.nextSequence++
    this.requests.push(request)
    if (isFree) this.holdAll(request)
    return this.join(request, attempt)
  }

  /** An acquire that names a session claims it. From version 4 on, a rejected acquire does not. */
  private claiming({ session: id }: Acquire, prediction: ExpectedResult): ExpectedResult {
    const session = this.sessions.find((each) => each.id === id)
    const counts = prediction['kind'] !== 'rejected' || (this.version < 4 && prediction['code'] !== 'too_old')
    if (session !== undefined && counts) session.isUsed = true
    return prediction
  }

  private join(request: ModelRequest, attempt: ModelAttempt): ExpectedResult {
    if (request.token === null && attempt.until <= this.time) {
      request.emptySince = this.time
      request.keptMs = this.betweenCallsMs
      this.reportPosition(request, attempt)
      return this.leftOf(request, this.version >= 2)
    }
    for (const part of this.partsOf(request.session?.id ?? null, request.id)) part.attempts.push(attempt)
    return request.token === null ? { kind: 'queued' } : this.granted(request, attempt.at)
  }

  private release(command: Release | ReleaseFailed): ExpectedResult {
    const { lock, token, session } = command
    const how = command.kind === 'releaseFailed' ? 'failed' : command.lacksOutcome === true ? 'givenUp' : 'done'
    const grant = this.requests.find((each) => each.lock === lock && each.token === token)
    if (grant !== undefined && session !== null && session !== grant.session?.id) {
      return { kind: 'rejected', code: 'token_stale', token, endedBy: 'unknown' }
    }
    if (grant !== undefined) {
      if (session === null && this.version >= 4) this.take(grant, 'released')
      this.runs.end(grant, how)
      this.end(grant, 'released')
      this.serve()
      return { kind: 'released', token, givenUp: (how === 'givenUp' && grant.options.once !== null) || undefined }
    }
    const givenUp = this.version < 12 ? null : this.runs.givenUpBy(token)
    if (givenUp !== null && how === 'done') {
      this.runs.finishGivenUp(token)
      this.serve()
      return { kind: 'released', token, late: true, givenUp: undefined }
    }
    if (givenUp === 'givenUp') return { kind: 'released', token, repeated: true, givenUp: true }
    if (how === 'done' && this.runs.finishLate(token, this.holdersOf(lock))) {
      this.serve()
      return { kind: 'released', token, late: true }
    }
    if (this.howEnded(lock, token) === 'released') return { kind: 'released', token, givenUp: undefined }
    return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
  }

  private releaseAll({ grants, session }: ReleaseAll): ExpectedResult {
    for (const { lock, token } of grants) {
      const grant = this.holdersOf(lock).find((each) => each.token === token)
      if (grant === undefined || (session !== null && session !== grant.session?.id)) continue
      if (session === null) this.take(grant, 'released')
      this.runs.end(grant, this.version < 11 ? 'done' : 'givenUp')
      this.end(grant, 'released')
    }
    this.serve()
    const isGivenUp = (token: number): boolean => this.version >= 12 && this.runs.givenUpBy(token) === 'givenUp'
    const ends = grants
      .filter(({ token }) => !isGivenUp(token))
      .map(({ lock, token }) => ({ lock, token, endedBy: this.howEnded(lock, token) }))
    return { kind: 'releasedAll', stale: ends.filter(({ endedBy }) => endedBy !== 'released') }
  }

  private renewGrant({ lock, token, ttlMs }: RenewGrant): ExpectedResult {
    const grant = this.requests.find((each) => each.lock === lock && each.token === token)
    if (grant === undefined)
      return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
    if (grant.session !== null) return { kind: 'rejected', code: 'held_by_session', session: grant.session.id }
    if (isRevoked(grant)) return { kind: 'rejected', code: 'token_stale', token, endedBy: 'revoked' }
    grant.ttlMs = ttlMs ?? grant.ttlMs
    grant.until = Math.max(grant.until, Math.min(this.time + grant.ttlMs, grant.lastUntil))
    grant.isUsed = true
    return { kind: 'grantRenewed', token, ttlMs: grant.ttlMs, validForMs: valid(grant.until - this.time) }
  }

  private downgrade({ lock, token }: Downgrade): ExpectedResult {
    const grant = this.requests.find((each) => each.lock === lock && each.token === token)
    if (grant === undefined)
      return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
    if (grant.mode === 'permits') return { kind: 'rejected', code: 'not_exclusive', token }
    if (grant.mode === 'exclusive') {
      Object.assign(grant, { mode: 'shared', fence: this.nextToken })
      this.nextToken += 2
      this.serve()
    }
    return { kind: 'downgraded', token, mode: 'shared', fence: grant.fence }
  }

  private proclaim({ lock, token, metadata, revision: asked }: Proclaim): ExpectedResult {
    const grant = this.requests.find((each) => each.lock === lock && each.token === token)
    if (grant === undefined)
      return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
    const last = grant.proclaimed ?? { revision: 0, metadata: null }
    const revision = asked ?? last.revision + 1
    if (revision < last.revision || (revision === last.revision && metadata !== last.metadata))
      return { kind: 'rejected', code: 'revision_stale', revision: last.revision }
    // All proclaimed values have the same length, so only the first one needs more memory.
    if (last.revision === 0 && this.full !== null) return this.full
    grant.proclaimed = { revision, metadata }
    return { kind: 'proclaimed', token, revision }
  }

  private revoke({ lock, token, reason, mayRevokeAnySession }: RevokeLock): ExpectedResult {
    const grants = this.holdersOf(lock)
      .filter((grant) => !grant.id.startsWith('#') && (token === null || grant.token === token))
      .sort((a, b) => (a.token ?? 0) - (b.token ?? 0))
    if (token !== null && grants.length === 0)
      return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
    const fresh = grants.filter((grant) => !isRevoked(grant))
    const whole = fresh.flatMap(({ session }) => (session?.supportsRevoke === false ? [session] : []))
    const others = this.requests.filter(
      (each) => whole.some((session) => session === each.session) && !fresh.includes(each),
    )
    if (others.length > 0 && !mayRevokeAnySession) return { kind: 'rejected', code: 'forbidden' }
    for (const grant of fresh) {
      this.take(grant, 'revoked', reason === null ? {} : { reason })
      grant.revokedUntil = grant.session?.deadline ?? grant.until
    }
    this.revokeWhole(whole, reason)
    return { kind: 'lockRevoked', lock, revoked: grants.length }
  }

  private revokeWhole(sessions: readonly ModelSession[], reason: string | null): void {
    for (const session of sessions) {
      session.revoked ??= reason === null ? { revoked: true } : { revoked: true, reason }
      for (const wait of this.requests.filter((each) => each.session === session && each.token === null))
        this.rejectAll(wait, { code: 'session_ended' })
    }
    this.serve()
  }

  private break({ lock, token }: BreakLock): ExpectedResult {
    const grants = this.holdersOf(lock).filter((grant) => token === null || grant.token === token)
    if (token !== null && grants.length === 0)
      return { kind: 'rejected', code: 'token_stale', token, endedBy: this.howEnded(lock, token) }
    for (const grant of grants.toSorted((a, b) => (a.token ?? 0) - (b.token ?? 0))) this.end(grant, 'broken')
    this.serve()
    return { kind: 'lockBroken', lock, ended: grants.length }
  }

  private howEnded(lock: string, token: number): string {
    if (this.released.some((each) => each.lock === lock && each.token === token)) return 'released'
    return this.ended.find((each) => each.lock === lock && each.token === token)?.how ?? 'unknown'
  }

  private cancel({ lock, session: id, requestId }: CancelRequest): ExpectedResult {
    const session = id === null ? null : this.session(id)
    if (session === 'session_unknown') return { kind: 'rejected', code: session }
    if (session === 'session_ended') return { kind: 'requestCancelled', state: 'none' }
    const [request] = this.find(id, requestId)
    if (request === undefined) {
      const memory = this.tombstoneList.find(({ key }) => key === keyOf(session, requestId))
      if (isForOtherLock(memory, lock)) return { kind: 'rejected', code: 'request_mismatch', field: 'lock' }
      if (this.partsOf(id, requestId).length > 0) return this.takeBack(id, requestId)
      if (memory === undefined && this.full !== null) return this.full
      const how = memory?.how ?? 'none'
      if (memory === undefined)
        this.tombstoneList.push({ key: keyOf(session, requestId), how: 'cancelled_before_arrival', ...this.noToken })
      if (how === 'withdrawn' || how === 'released') return { kind: 'requestCancelled', state: how }
      const isInSession = id === null && this.version >= 12 && this.hasSessionRequest(lock, requestId)
      return { kind: 'requestCancelled', state: 'none', isInSession: isInSession || undefined }
    }
    if (request.lock !== lock) return { kind: 'rejected', code: 'request_mismatch', field: 'lock' }
    if (request.token !== null) return this.takeBack(id, requestId)
    this.rejectAll(request, { code: 'request_cancelled' })
    this.tombstoneList.push({ key: keyOf(session, requestId), how: 'withdrawn', ...this.noToken })
    this.serve()
    return { kind: 'requestCancelled', state: 'withdrawn' }
  }

  private hasSessionRequest(lock: string, requestId: string): boolean {
    return this.requests.some(({ id, session, token, options, ...request }) => {
      const awaited: readonly string[] = token === null ? (options.others ?? []) : []
      return session !== null && id.split('+')[0] === requestId && (request.lock === lock || awaited.includes(lock))
    })
  }

  private takeBack(session: string | null, requestId: string): ExpectedResult {
    for (const part of this.partsOf(session, requestId)) this.end(part, 'released', { mayCoolDown: false })
    this.serve()
    return { kind: 'requestCancelled', state: 'released' }
  }
}
