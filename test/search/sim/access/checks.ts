// Compares every response, event and effect with the model of permissions. A call may be judged by any policy that a node can
// have applied while it was open.
import { assert } from '../../../../src/base/assert.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { checkNoInternalError } from '../service/request.ts'
import type { Response } from '../service/request.ts'
import type { Effect, EffectListener } from './effects.ts'
import type { CallName, DrawnCall } from './operations.ts'
import type { PolicyHistory } from './policy-history.ts'
import { Principal } from './policy.ts'
import type { Secrets } from './secrets.ts'

export interface Call extends DrawnCall {
  readonly name: CallName
  readonly key: string | null
  /** Whether it names only the caller's own requests and sessions. */
  readonly isOwn: boolean
  readonly sentAt: number
  /** The earliest time whose policy may authorize it. */
  readonly horizon: number
}

const denials = ['unauthenticated', 'forbidden']
/** After these, a command may still take effect. */
const unknownOutcomes = ['outcome_unknown', 'broken']
const outages = ['no_leader', 'overloaded', 'broken']

export class AccessChecks implements EffectListener {
  /** For each operation, whether it was ever served and ever denied. */
  readonly reached = new Set<string>()
  readonly #history: PolicyHistory
  readonly #secrets: Secrets
  /** The calls that can still have an effect. */
  readonly #undecided = new Set<Call>()
  /** The open waits and event streams. */
  readonly #lasting = new Set<Call>()
  readonly #acquiresByOwner = new Map<unknown, Call>()

  constructor(history: PolicyHistory, secrets: Secrets) {
    this.#history = history
    this.#secrets = secrets
  }

  sent(call: Call): void {
    if (call.effects !== undefined) this.#undecided.add(call)
    if (isAcquire(call) && call.isOwn) this.#acquiresByOwner.set(call.body?.['owner'], call)
  }

  queued(call: Call): void {
    this.#lasting.add(call)
  }

  pageReceived(call: Call, page: readonly object[]): void {
    if (!this.#lasting.has(call)) this.#checkServed(call, this.#principalsOf(call), 'opens a stream')
    this.#lasting.add(call)
    this.#checkData(call, this.#currentPrincipalsOf(call), page)
  }

  responded(call: Call, response: Response): void {
    checkNoInternalError(response)
    const { code, body } = response
    const principals = this.#principalsOf(call)
    if (this.#lasting.delete(call) && ((isStream(call) && code === 'ok') || denials.includes(code)))
      this.reached.add(`${call.name} ended early`)
    // A wait can be ended, and a heartbeat can fail, while a command of theirs is on its way.
    const isCutShort = (isAcquire(call) || call.name === 'heartbeat') && [...denials, ...outages].includes(code)
    if (!unknownOutcomes.includes(code) && !isCutShort) this.#undecided.delete(call)
    // A wait can outlive its permission if its node was down or lagged when the waits of its identity were ended. It can then be
    // granted, but no call receives that grant.
    if (this.#history.hadFaultSince(call.sentAt)) this.#acquiresByOwner.delete(call.body?.['owner'])
    if (denials.includes(code)) this.#checkDenial(call, code)
    else if (!outages.includes(code)) this.#checkServed(call, principals, `gets ${code}`)
    if (code === 'not_owner' && call.mayNeed === undefined)
      assert(!call.isOwn, () => describe(call, principals, 'is not accepted as the owner'))
    // The owner of a session sees all of it.
    if (call.name !== 'readSession' || !call.isOwn) this.#checkData(call, principals, body)
    if (call.name === 'readSession' && code === 'ok') checkSessionShown(call, principals, body)
  }

  /** Waits and streams must end when their callers lose the permission. */
  checkOpenCalls(): void {
    for (const call of this.#lasting) this.#checkServed(call, this.#currentPrincipalsOf(call), 'is still open')
  }

  /** So must a wait in a session that has no open call. The lock table does not know its key, so an expiry does not end it. */
  granted(owner: string | null): void {
    const call = this.#acquiresByOwner.get(owner)
    if (call === undefined) return
    const policies = this.#history.policiesSince(this.#history.horizon({ isLocal: true }))
    const principals = policies.map((policy) => new Principal(policy, call.key, call.sentAt))
    this.#checkServed(call, principals, 'is granted')
  }

  commandApplied(command: Command, effects: readonly Effect[]): void {
    for (const effect of effects) {
      const isExplained = [...this.#undecided].some((call) =>
        this.#principalsOf(call).some((who) => isAllowed(call, who) && mayCause({ call, who }, effect, effects)),
      )
      assert(
        isExplained,
        () => `access: no permitted call explains ${JSON.stringify(effect)}, by ${JSON.stringify(command)}`,
      )
      this.reached.add(`${effect.kind} of a ${effect.subject}`)
    }
  }

  #checkServed(call: Call, principals: readonly Principal[], what: string): void {
    assert(
      principals.some((who) => isAllowed(call, who)),
      () => describe(call, principals, `${what} without the permission`),
    )
    this.reached.add(`${call.name} served`)
  }

  /** A new key or permission works at once. Only a wait can be ended by a change that its node applies late. */
  #checkDenial(call: Call, code: string): void {
    const mayBeLate = isAcquire(call) || call.mayNeed !== undefined
    const principals = this.#history.principals(call.key, mayBeLate ? call.horizon : call.sentAt)
    const isJustified = principals.some((who) => !isAllowed(call, who) || call.mayNeed?.(who) === false)
    assert(isJustified, () => describe(call, principals, `gets ${code} despite its permission`))
    this.reached.add(`${call.name} denied`)
  }

  #checkData(call: Call, principals: readonly Principal[], received: unknown): void {
    const leak = this.#secrets.findLeak(principals, {
      sent: [call.params, call.query, call.body, call.names],
      received,
    })
    assert(leak === undefined, () => describe(call, principals, `reveals ${leak} in ${JSON.stringify(received)}`))
  }

  #principalsOf({ key, horizon }: Call): readonly Principal[] {
    return this.#history.principals(key, horizon)
  }

  #currentPrincipalsOf({ key }: Call): readonly Principal[] {
    return this.#history.principals(key, this.#history.horizon({ isLocal: true }))
  }
}

/** Another identity's session is visible only while it has a lock that the caller may read. */
function checkSessionShown(
  call: Call,
  principals: readonly Principal[],
  { identity, holds, waits }: Response['body'],
): void {
  const listsLock = [holds, waits].some((list) => Array.isArray(list) && list.length > 0)
  assert(listsLock || principals.some((who) => who.identity === identity || who.may('read', '*')), () =>
    describe(call, principals, 'shows a session without a readable lock'),
  )
}

function isAcquire({ name }: Call): boolean {
  return name === 'acquireLock' || name === 'acquireLocks'
}

function isStream({ name }: Call): boolean {
  return name === 'listen' || name === 'streamNotices'
}

function isAllowed({ needs, acceptsRevokedKey = false }: Call, who: Principal): boolean {
  return needs(who) && (!who.isRevoked || acceptsRevokedKey)
}

interface Cause {
  readonly call: Call
  readonly who: Principal
}

/** The rules of ownership in docs/reference/security.md. `all` has the effects of the same command. */
function mayCause(cause: Cause, effect: Effect, all: readonly Effect[]): boolean {
  const { call, who } = cause
  const { kind, subject, identity, session } = effect
  if (subject === 'session') return mayAffectSession(cause, effect)
  // The requests of a session end, or are revoked, with it.
  const ofSession = all.find((other) => other.subject === 'session' && other.session === session)
  if (ofSession !== undefined && kind !== 'create') return mayAffectSession(cause, ofSession)
  if (call.effects?.includes(kind) !== true) return false
  // Canceling a multi-lock releases all its locks, and an operator can cancel a grant only in a session.
  if (call.name === 'cancelRequest' && subject === 'grant' && (who.identity === identity || session === null))
    return who.identity === identity
  const lock = effect.names.find((name) => isNamed(call, name))
  if (lock === undefined || subject === 'record') return lock !== undefined
  if (!who.may('hold', lock) || (who.isRevoked && kind !== 'end')) return false
  if (kind !== 'create') return who.mayActFor(identity, lock)
  return session === null ? who.identity === identity : who.mayActFor(identity, '*')
}

function mayAffectSession({ call, who }: Cause, { kind, identity, session, names }: Effect): boolean {
  if (call.effects?.includes(kind) !== true) return false
  if (call.name === 'openSession') return who.identity === identity
  if (call.name !== 'revokeLock') return isNamed(call, session ?? '') && who.mayActFor(identity, '*')
  const revoked = names.filter((lock) => isNamed(call, lock))
  return revoked.length > 0 && (revoked.length === names.length || who.mayActFor(identity, '*'))
}

function isNamed({ name: operation, names = [] }: Call, name: string): boolean {
  return names.some(
    (each) => each === name || (operation === 'heartbeat' && each.endsWith('/') && name.startsWith(each)),
  )
}

function describe({ name, params, query, body, names }: Call, principals: readonly Principal[], what: string): string {
  const callers = [...new Set(principals.map(String))].join(' or ')
  return `access: ${name} ${what}\n  ${JSON.stringify({ params, query, body, names })}\n  by ${callers}`
}
