// Tracks the lifetimes of grants and sessions from the log, independently of the lock table. A grant must be compatible
// with all live grants of its lock (S1), have a higher token than all earlier grants (S2), be the only grant of its
// request (S4), and go to the first waiter (L2), never to an ended session. A multi-lock request must get all its locks
// in one entry. Grants and sessions must end at their deadline in cluster time, and earlier only if a client requested
// it or they were never claimed.
import type { ClusterTime, Index, LockName, RequestId, SessionId, Token } from '../../../../src/base/ids.ts'
import type { Outcome, Result } from '../../../../src/lockfsm/state/outcome.ts'
import { assert } from '../../../../src/base/assert.ts'
import type { CommandId, NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import { hasRequestEnded, hasSessionEnded, isUnclaimed } from '../../../../src/lockfsm/state/deadlines.ts'
import { findRun, isInBackoff } from '../../../../src/lockfsm/state/jobs.ts'
import { clientRequestId } from '../../../../src/lockfsm/state/request-ids.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { grantOf, holdersIn, isCooldown } from '../../../../src/lockfsm/rules/holders.ts'
import { isCompatible } from '../../linearizability/lock-model.ts'
import type { HoldMode } from '../../linearizability/lock-model.ts'
import { isExtraPart } from '../../../../src/lockfsm/rules/multi-lock.ts'
import { expiryOf, leaseForMs, tokenOf } from '../../../../src/lockfsm/rules/results.ts'
import { isAuthorized } from './intruders.ts'

/** When a grant or session ended, in virtual time and in cluster time, and whether a client requested it. */
export interface End {
  readonly at: number
  readonly time: ClusterTime
  readonly wasRequested: boolean
}

/** A grant as recorded in the log. */
export interface Grant {
  readonly lock: LockName
  readonly session: SessionId | null
  readonly requestId: RequestId
  readonly token: Token
  readonly index: Index
  readonly grantedAt: ClusterTime
  /** The end of the grant's own TTL; null if it belongs to a session. */
  deadline: number | null
  /** The end of the maximum hold time, which renewals do not extend. */
  lastAt: number
  /** The grant was renewed by its token, so it is never released as unclaimed. */
  claimed: boolean
  /** The grant is a Redis key whose client has moved its deadline earlier. */
  isShortened?: boolean
  /** The revision of a Redis key from which its last change started. */
  changedRevision?: number
  /** Changes when an exclusive holder downgrades to shared mode. */
  share: HoldMode
  ended: End | null
}

export interface SessionLifetime {
  deadline: number
  claimed: boolean
  ended: End | null
}

/** One entry as it was applied. */
export interface AppliedEntry {
  readonly state: LockState
  readonly index: Index
  readonly time: ClusterTime
  readonly commands: readonly NumberedCommand[]
  readonly outcomes: readonly Outcome[]
  /** Virtual time. */
  readonly at: number
}

/** A session's grant is released automatically after no attempt has waited for it for this long. */
const unattendedGrantMs = 30_000

export class LifetimeChecks {
  readonly grants = new Map<Token, Grant>()
  readonly sessions = new Map<SessionId, SessionLifetime>()
  readonly #live = new Set<Grant>()
  readonly #liveSessions = new Map<SessionId, SessionLifetime>()
  /** Grants that ended in the current entry. */
  #endedNow: Grant[] = []
  #sessionsEndedNow: SessionId[] = []
  readonly #byRequest = new Map<string, Grant>()
  /** For every request, the latest time at which a node accepted one of its logged attempts. */
  readonly #submittedAt = new Map<string, ClusterTime>()
  readonly #loggedAt = new Map<string, ClusterTime>()
  /** The token of each Redis key, by its owner and lock. */
  readonly #keyTokens = new Map<string, Token>()
  #lastToken = 0

  applied(whole: AppliedEntry): void {
    const entry = {
      ...whole,
      commands: whole.commands.filter(isAuthorized),
      outcomes: whole.outcomes.flatMap(splitByLock),
    }
    this.#endedNow = []
    this.#sessionsEndedNow = []
    this.#expire(entry)
    for (const { commandId, command } of entry.commands) {
      const name = nameOf(commandId)
      // A command that was sent again appears twice; only the first one counts.
      if (!this.#loggedAt.has(name)) this.#loggedAt.set(name, entry.time)
      if (command.kind !== 'acquire') continue
      const key = keyOf(command)
      const before = this.#submittedAt.get(key) ?? command.submittedAt
      this.#submittedAt.set(key, before > command.submittedAt ? before : command.submittedAt)
    }
    this.#followKeys(entry)
    const revoked = this.#checkRevocations(entry)
    this.#follow(entry)
    this.#checkEnds(entry)
    this.#noteGrants(entry)
    for (const [token, lastAt] of revoked) {
      const grant = this.grants.get(token)
      if (grant !== undefined) grant.lastAt = Math.min(grant.lastAt, lastAt)
    }
    checkAllOrNone(whole, this.grants)
    for (const { to, result } of entry.outcomes) this.#checkValidity(nameOf(to), result, entry)
  }

  /** S3: returns the token of a key that a client was told that it has set. */
  tokenOfKey(owner: string, lock: LockName): Token {
    const token = this.#keyTokens.get(`${owner} ${lock}`)
    assert(token !== undefined, () => `S3: ${owner} was told that it has set ${lock}, but never did`)
    return token
  }

  /** Records the updates and deletions of Redis keys, each of which must name a live key. */
  #followKeys({ commands, outcomes, at, time }: AppliedEntry): void {
    const done = new Set(outcomes.filter(({ result }) => result.kind === 'done').map(({ to }) => nameOf(to)))
    for (const { commandId, command } of commands) {
      if (command.kind !== 'changeLocks' || !done.delete(nameOf(commandId))) continue
      for (const { expected, change } of command.keys) {
        if (typeof expected === 'string' || change === null) continue
        const key = this.grants.get(expected.token)
        assert(key?.ended === null, () => `S1: key ${expected.token} was changed after its end`)
        assert(
          expected.revision > (key.changedRevision ?? -1),
          () => `S6: a change of key ${key.token} overwrites another`,
        )
        key.changedRevision = expected.revision
        if (change.kind !== 'update') this.#end(key, { at, time, wasRequested: true })
        else if (change.ttlMs !== 'keep') {
          const deadline = time + leaseForMs(change.ttlMs ?? Infinity)
          assert(deadline <= key.lastAt, () => `S5: key ${key.token} was extended after its revocation`)
          key.isShortened ||= deadline < (key.deadline ?? Infinity)
          key.deadline = deadline
        }
      }
    }
  }

  /** Ends all expired sessions and grants. Expiry precedes the entry's commands (DESIGN 4). */
  #expire(entry: AppliedEntry): void {
    const end: End = { at: entry.at, time: entry.time, wasRequested: false }
    for (const [session, life] of this.#liveSessions) {
      if (life.deadline <= entry.time) this.#endSession(session, life, end)
    }
    for (const grant of this.#live) {
      if (Math.min(grant.deadline ?? Infinity, grant.lastAt) <= entry.time)
        this.#end(grant, { ...end, wasRequested: grant.isShortened === true })
    }
  }

  /**
   * S5: a revocation must not shorten a grant. Returns the final deadline of each grant that the entry revokes, which
   * may include a renewal in the same entry.
   */
  #checkRevocations({ state, time }: AppliedEntry): ReadonlyMap<Token, number> {
    const revoked = new Map<Token, number>()
    for (const { type, token, expiresInMs } of state.events)
      if (type === 'revoked' && token !== null) revoked.set(token, time + expiresInMs)
    // An unclaimed grant has no events.
    for (const holder of [...state.locks.values()].flatMap(holdersIn))
      if (isUnclaimed(state, holder) && holder.options.revocation !== null)
        revoked.set(tokenOf(holder), expiryOf(holder))
    for (const [token, lastAt] of revoked) {
      const grant = this.grants.get(token)
      if (grant === undefined) continue
      const deadline = grant.session === null ? grant.deadline : this.sessions.get(grant.session)?.deadline
      const promised = Math.min(deadline ?? Infinity, grant.lastAt)
      assert(lastAt >= promised, () => `S5: token ${token} is revoked with less time than until ${promised}`)
    }
    return revoked
  }

  /** Records what the entry's commands opened, renewed and ended. */
  #follow(entry: AppliedEntry): void {
    const { outcomes, commands, time } = entry
    const end: End = { at: entry.at, time, wasRequested: true }
    for (const { result } of outcomes) this.#followOutcome(result, end)
    for (const { commandId, command } of commands) {
      if (command.kind !== 'closeSession' && command.kind !== 'forceCloseSession' && command.kind !== 'acquire')
        continue
      const life = command.session === null ? undefined : this.#liveSessions.get(command.session)
      const own = outcomes.find(
        ({ to }) => to.node === commandId.node && to.epoch === commandId.epoch && to.number === commandId.number,
      )
      if (life === undefined || command.session === null || own === undefined) continue
      // An acquire that names a session claims it, because it proves that the client knows the session ID.
      if (command.kind === 'acquire') life.claimed ||= own.result.kind !== 'rejected'
      else this.#endSession(command.session, life, end)
    }
    for (const { command } of commands) {
      if (command.kind !== 'cancelRequest') continue
      for (const grant of this.#live) if (isPartOf(grant, command) && !holds(entry.state, grant)) this.#end(grant, end)
    }
  }

  #followOutcome(result: Result, end: End): void {
    const { time } = end
    if (result.kind === 'sessionOpened' && !result.repeated) {
      const life: SessionLifetime = { deadline: time + result.ttlMs, claimed: false, ended: null }
      this.sessions.set(result.session, life)
      this.#liveSessions.set(result.session, life)
    } else if (result.kind === 'sessionsRenewed') {
      for (const renewed of result.renewals) {
        const life = this.sessions.get(renewed.session)
        if ('rejection' in renewed || life === undefined) continue
        assert(life.ended === null, () => `26: session ${renewed.session} was renewed after its end`)
        life.deadline = Math.max(life.deadline, time + renewed.ttlMs)
        life.claimed = true
      }
    } else if (result.kind === 'grantRenewed') {
      const grant = this.grants.get(result.token)
      if (grant === undefined || grant.deadline === null) return
      assert(grant.ended === null, () => `S1: token ${result.token} was renewed after its end`)
      grant.deadline = Math.max(grant.deadline, time + result.ttlMs)
      grant.claimed = true
    } else if (result.kind === 'lockBroken') {
      for (const { token } of result.holders) {
        const grant = this.grants.get(token)
        if (grant !== undefined && grant.ended === null) this.#end(grant, end)
      }
    } else if (result.kind === 'released') {
      const grant = this.grants.get(result.token)
      if (grant !== undefined && grant.ended === null) this.#end(grant, end)
    }
  }

  /** Checks that sessions and grants are gone from the table if and only if they had a reason to end. */
  #checkEnds({ state, time, at }: AppliedEntry): void {
    for (const [session, life] of this.#liveSessions) {
      if (isLive(state, session)) continue
      assert(!life.claimed, () => `S5: session ${session} ended at ${time}, its deadline is ${life.deadline}`)
      this.#endSession(session, life, { at, time, wasRequested: false })
    }
    for (const session of this.#sessionsEndedNow) {
      assert(!isLive(state, session), () => `L1: session ${session} lives on at ${time}, after its end`)
    }
    for (const grant of this.#endedNow)
      assert(!holds(state, grant), () => `L1: token ${grant.token} holds ${grant.lock} after its end`)
    for (const grant of this.#live) {
      if (holds(state, grant)) continue
      const heldMs = time - grant.grantedAt
      const givenBack = !grant.claimed && (grant.session === null || heldMs >= unattendedGrantMs)
      assert(
        givenBack,
        () => `S5: token ${grant.token} ended at ${time}, ${heldMs} ms after the grant, without a reason`,
      )
      this.#end(grant, { at, time, wasRequested: false })
    }
  }

  /** Records the grants made by this entry, including those that produce no outcome for any client. */
  #noteGrants(entry: AppliedEntry): void {
    const { state, index, time, outcomes, at } = entry
    const begun = new Map<Token, Grant>()
    const common = { index, grantedAt: time, claimed: false }
    for (const holder of [...state.locks.values()].flatMap(holdersIn)) {
      // A grant that has ended keeps its record until the backlog reaches it.
      if (holder.token === null || hasRequestEnded(holder, time)) continue
      const { token, sequence, ttlMs, options: share } = holder
      const requestId = clientRequestId(holder.id)
      const lock = holder.lock.name
      const session = holder.session?.id ?? null
      const known = this.grants.get(token)
      if (known !== undefined) known.share = share
      if (this.#isKnown({ token, lock, session, requestId }, null)) continue
      const deadline = session === null ? time + (ttlMs ?? Infinity) : null
      const claimed = share.key !== undefined
      if (claimed) this.#keyTokens.set(`${holder.owner} ${lock}`, token)
      const lastAt = share.maxHoldMs > 0 ? time + share.maxHoldMs : Infinity
      begun.set(token, { ...common, claimed, lock, session, requestId, token, deadline, lastAt, share, ended: null })
      const next = viewLock(state, lock).queue.find((wait) => !mayBeOvertaken(state, lock, wait.sequence))
      assert(
        next === undefined || next.sequence > sequence || isCooldown(holder) || isExtraPart(holder),
        () => `L2: sequence ${sequence} was served before ${next?.sequence}`,
      )
    }
    for (const { result } of outcomes) {
      if (result.kind !== 'granted') continue
      // Granted and then ended on request within the same entry.
      const { lock, session, requestId, token, mode, permits = 0, limit = 0 } = result
      if (begun.has(token) || this.#isKnown(result, time)) continue
      const share = { mode, permits, limit }
      const ended = { at, time, wasRequested: true }
      begun.set(token, { ...common, lock, session, requestId, token, deadline: null, lastAt: Infinity, share, ended })
    }
    for (const grant of [...begun.values()].sort((a, b) => a.token - b.token)) this.#begin(grant, time)
  }

  /** S2: a token belongs to one grant. An outcome may report it up to the entry that ended the grant, never later. */
  #isKnown(
    { token, lock, session, requestId }: Pick<Grant, 'token' | 'lock' | 'session' | 'requestId'>,
    toldAt: ClusterTime | null,
  ): boolean {
    const known = this.grants.get(token)
    if (known === undefined) return false
    const isSame = known.lock === lock && known.session === session && known.requestId === requestId
    assert(isSame, () => `S2: token ${token} was given to ${known.requestId} and to ${requestId}`)
    assert(
      known.ended === null || known.ended.time === toldAt,
      () => `S2: token ${token} was given again after its end`,
    )
    return true
  }

  #begin(grant: Grant, time: ClusterTime): void {
    const { token, session, lock } = grant
    assert(token > this.#lastToken, () => `S2: token ${token} was given after ${this.#lastToken}`)
    this.#lastToken = token
    const others = [...this.#live].filter((other) => other.lock === lock)
    const isFitting = isCompatible(
      grant.share,
      others.map(({ share }) => share),
    )
    assert(isFitting, () => `S1: token ${token} was given for ${lock}, which ${others[0]?.token} holds`)
    const life = session === null ? null : this.sessions.get(session)
    const isAlive =
      life === null ||
      (life !== undefined && (life.ended === null || (life.ended.time === time && grant.ended !== null)))
    assert(isAlive, () => `26: token ${token} was granted to session ${session}, which is over`)
    this.#checkOnce(grant)
    this.grants.set(token, grant)
    this.#byRequest.set(keyOf(grant), grant)
    if (grant.ended === null) this.#live.add(grant)
  }

  /** S4, H15: a request is granted again only if a client retried it after its end, and a minute has passed. */
  #checkOnce(grant: Grant): void {
    const key = keyOf(grant)
    const before = this.#byRequest.get(key)
    if (before === undefined) return
    // The additional locks of a multi-lock request share the submission time of its first lock.
    const askedAt = this.#submittedAt.get(key.replace(/\+\d+$/, '')) ?? 0
    const again = before.ended !== null && askedAt > before.ended.time && grant.grantedAt >= before.ended.time + 60_000
    assert(
      again,
      () => `S4: request ${key} was granted tokens ${before.token} and ${grant.token}, last asked for at ${askedAt}`,
    )
  }

  /** H3: no response guarantees more than the remaining time, counted from the attempt's entry, less 1/400. */
  #checkValidity(commandId: string, result: Result, { time }: AppliedEntry): void {
    if (result.kind === 'sessionOpened')
      this.#checkGuaranteedTime(result.validForMs, this.sessions.get(result.session)?.deadline, time)
    if (result.kind === 'sessionsRenewed') {
      for (const renewed of result.renewals) {
        if ('rejection' in renewed) continue
        this.#checkGuaranteedTime(renewed.validForMs, this.sessions.get(renewed.session)?.deadline, time)
      }
    }
    if (result.kind === 'grantRenewed') {
      const { deadline, lastAt = Infinity } = this.grants.get(result.token) ?? {}
      this.#checkGuaranteedTime(result.validForMs, Math.min(deadline ?? Infinity, lastAt), time)
    }
    if (result.kind !== 'granted') return
    const grant = this.grants.get(result.token)
    if (grant === undefined || grant.ended !== null) return
    const deadline = grant.session === null ? grant.deadline : this.sessions.get(grant.session)?.deadline
    const carriedAt = this.#loggedAt.get(commandId) ?? time
    this.#checkGuaranteedTime(result.validForMs, Math.min(deadline ?? Infinity, grant.lastAt), carriedAt)
  }

  #checkGuaranteedTime(validForMs: number, deadline: number | null | undefined, since: ClusterTime): void {
    if (deadline === null || deadline === undefined) return
    const left = (deadline - since) * (1 - 1 / 400)
    assert(validForMs <= left || validForMs === 0, () => `S5: ${validForMs} ms assured, ${left} ms are left`)
  }

  #endSession(session: SessionId, life: SessionLifetime, end: End): void {
    life.ended = end
    this.#liveSessions.delete(session)
    this.#sessionsEndedNow.push(session)
    for (const grant of this.#live) if (grant.session === session) this.#end(grant, end)
  }

  #end(grant: Grant, end: End): void {
    grant.ended = end
    this.#live.delete(grant)
    this.#endedNow.push(grant)
  }
}

function nameOf({ node, epoch, number }: CommandId): string {
  return `${node}/${epoch}/${number}`
}

function isLive(state: LockState, session: SessionId): boolean {
  const record = state.sessions.get(session)
  return record !== undefined && !hasSessionEnded(record, state.time)
}

/** Unlike the views, this includes a grant that is unclaimed. */
function holds(state: LockState, { lock: name, token }: Grant): boolean {
  const lock = state.locks.get(name)
  const grant = lock === undefined ? null : grantOf(lock, token)
  return grant !== null && !hasRequestEnded(grant, state.time)
}

function keyOf({ session, requestId }: { session: SessionId | null; requestId: RequestId }): string {
  return `${session} ${requestId}`
}

type RequestName = Pick<Grant, 'session' | 'requestId'>

/**
 * Splits a multi-lock outcome into one outcome per lock, so that the other checks can treat each as an ordinary grant.
 */
export function splitByLock({ to, result }: Outcome): readonly Outcome[] {
  if (result.kind === 'releasedAll') return result.released.map((each) => ({ to, result: each }))
  const others = result.kind === 'granted' ? (result.others ?? []) : []
  return [result, ...others].map((each) => ({ to, result: each }))
}

export function isPartOf(grant: RequestName, { session, requestId }: RequestName): boolean {
  return grant.session === session && grant.requestId.split('+')[0] === requestId
}

/** A waiter for a job run with a backoff blocks no other request. run-attempts.ts checks the backoff itself. */
function mayBeOvertaken(state: LockState, lock: LockName, sequence: number): boolean {
  const { once = null } = state.locks.get(lock)?.queue.findLast((wait) => wait.sequence === sequence)?.options ?? {}
  return once !== null && isInBackoff(state, findRun(state, lock, once.run))
}

/**
 * Checks that a multi-lock request gets all its locks in one entry, and overtakes no earlier waiter (L2). `grants` must
 * include all grants of this entry, even those without an outcome.
 */
export function checkAllOrNone({ state, index }: AppliedEntry, grants: ReadonlyMap<Token, Grant>): void {
  for (const { holder } of state.locks.values()) {
    if (holder === null || holder.token === null || holder.options.others === null) continue
    const first = grants.get(holder.token)
    if (first?.index !== index) continue
    const parts = [...grants.values()].filter((grant) => grant.index === index && isPartOf(grant, first))
    for (const name of holder.options.others) {
      assert(
        parts.some(({ lock }) => lock === name),
        () => `H56: request ${holder.id} got ${first.lock} without ${name}`,
      )
      const next =
        viewLock(state, name).queue.find((wait) => !mayBeOvertaken(state, name, wait.sequence))?.sequence ?? Infinity
      assert(next > holder.sequence, () => `L2: sequence ${holder.sequence} was served before ${next}`)
    }
  }
}
