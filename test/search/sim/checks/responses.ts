// Checks that the responses to clients match the log (S4). Every attempt to acquire a lock or open a session carries a
// unique tag, which links its response to the outcomes that the log produced for that attempt. An attempt that was
// reported as not done must never take effect. The outcomes also show that every command takes effect once (C21), that
// no waiter is forgotten (26), and that a granted attempt is in its request's attempt set (H12).
import type { ProblemDetails } from '../../../../src/api/problem.ts'
import { assert } from '../../../../src/base/assert.ts'
import type { NumberedCommand, CommandId } from '../../../../src/lockfsm/state/command.ts'
import type { Outcome, Result } from '../../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { answeredAttemptsOf } from '../../../../src/lockfsm/state/state.ts'
import { grantOf } from '../../../../src/lockfsm/rules/holders.ts'
import type { ApiResponse } from '../machines/api.ts'
import { attemptTagOf } from '../machines/frontend.ts'
import { isSameData } from '../../../support/same-data.ts'

export class ResponseChecks {
  /** True once a member has installed a snapshot, and has therefore skipped some outcomes. */
  hasInstalledSnapshot = false
  readonly #tags = new Map<string, string>()
  /** The outcomes that the log produced, by attempt tag. */
  readonly #outcomesByTag = new Map<string, Result[]>()
  readonly #effective = new Set<string>()
  readonly #notDone = new Map<string, string>()
  /** The latest outcome by command ID. A command gets at most one `queued`, then at most one final outcome. */
  readonly #progress = new Map<string, 'queued' | 'final'>()
  /** Attempts that were queued and have neither received an outcome nor been withdrawn by their node. */
  readonly #waiting = new Set<string>()

  readonly commandKinds = new Set<string>()

  /** Called after an entry was applied, with the resulting `state`. */
  applied(commands: readonly NumberedCommand[], outcomes: readonly Outcome[], state: LockState): void {
    const withdrawn = new Set<string>()
    for (const { commandId, command } of commands) {
      this.commandKinds.add(command.kind)
      const tag = attemptTagOf(command)
      if (tag !== null) this.#tags.set(keyOf(commandId), tag)
      if (command.kind !== 'withdraw') continue
      for (const { of, number } of command.attempts)
        if (of === 'acquire') withdrawn.add(keyOf({ ...commandId, number }))
    }
    for (const { to, result } of outcomes) {
      this.#recordOutcome(to, result)
      const tag = this.#tags.get(keyOf(to))
      if (tag === undefined) continue
      const logged = this.#outcomesByTag.get(tag)
      if (logged === undefined) this.#outcomesByTag.set(tag, [result])
      else logged.push(result)
      if (result.kind !== 'rejected' || result.code === 'wait_timeout') this.#noteEffect(tag)
    }
    for (const key of withdrawn) this.#waiting.delete(key)
    this.#checkSets(outcomes, state, withdrawn)
  }

  /** The attempt tag of a command; null if the command has none or has not been applied yet. */
  tagOf(commandId: CommandId): string | null {
    return this.#tags.get(keyOf(commandId)) ?? null
  }

  /** Checks the service's response to an attempt. The body of a success is the outcome, or lists it first. */
  responded(tag: string, response: ApiResponse): void {
    if (response.kind === 'notDone') this.#checkNotExecuted(tag, response.problem.code)
    else if (response.kind === 'rejected')
      this.#checkLogged(tag, response.problem, (logged) => isSameRejection(logged, response.problem))
    else if ('body' in response) {
      // The service adds `renewInMs`, so the log does not have it.
      const { renewInMs: _, ...outcome } = Object(response.body).locks?.[0] ?? Object(response.body)
      this.answered(tag, withLoggedPause(outcome))
    }
  }

  /** Checks that the result that a client received is one that the log produced for that attempt. */
  answered(tag: string, result: Result): void {
    const isSame = (logged: Result): boolean =>
      isSameData(logged, result) ||
      (this.hasInstalledSnapshot && (isSameGrant(logged, result) || isLaterState(logged, result)))
    this.#checkLogged(tag, result, isSame)
  }

  #checkLogged(tag: string, received: object, isSame: (logged: Result) => boolean): void {
    const logged = this.#outcomesByTag.get(tag) ?? []
    const text = (): string => logged.map((each) => JSON.stringify(each)).join(', ') || 'nothing'
    assert(
      logged.some(isSame),
      () => `S4: attempt ${tag} was answered ${JSON.stringify(received)}, but the log says ${text()}`,
    )
  }

  /** Records that an attempt was reported as definitely not done. It must have no effect, now or later. */
  definitelyNotDone(tag: string, answer: string): void {
    assert(!this.#effective.has(tag), () => `S4: attempt ${tag} was answered ${answer}, but had an effect`)
    this.#notDone.set(tag, answer)
  }

  /** If a node reports an executed attempt as not done, it is only luck that the lock table has rejected that attempt. */
  #checkNotExecuted(tag: string, code: string): void {
    this.definitelyNotDone(tag, code)
    assert(
      this.#outcomesByTag.get(tag)?.every(isSkipped) ?? true,
      () => `33: attempt ${tag} got ${code}, but was executed`,
    )
  }

  /**
   * A waiting attempt must be in the attempt set of a queued request. A granted attempt must be in the holder's attempt
   * set, unless the grant is claimed.
   */
  #checkSets(outcomes: readonly Outcome[], state: LockState, withdrawn: ReadonlySet<string>): void {
    const waiting = new Set<string>()
    for (const { queue } of state.locks.values()) {
      for (const { attempts } of queue) for (const attempt of attempts) waiting.add(keyOf(attempt))
    }
    for (const { request } of [...state.multiLockWaits.byLock.values()].flatMap(({ waits }) => waits))
      for (const attempt of request.attempts) waiting.add(keyOf(attempt))
    for (const key of this.#waiting)
      assert(waiting.has(key), () => `26: attempt ${key} waits, and no request knows of it`)
    for (const { to, result } of outcomes) {
      if (result.kind !== 'granted' || withdrawn.has(keyOf(to))) continue
      const lock = state.locks.get(result.lock)
      const holder = lock === undefined ? null : grantOf(lock, result.token)
      // The grant may have ended within the entry.
      if (holder === null) continue
      // If more attempts receive the grant than the set can hold, the grant counts as claimed, and no withdrawal ends
      // it.
      const isKnown = holder.claimed || answeredAttemptsOf(holder).some((attempt) => keyOf(attempt) === keyOf(to))
      assert(
        isKnown,
        () => `H12: attempt ${keyOf(to)} was granted token ${result.token}, whose request does not know it`,
      )
    }
  }

  #noteEffect(tag: string): void {
    this.#effective.add(tag)
    const answer = this.#notDone.get(tag)
    assert(answer === undefined, () => `S4: attempt ${tag} was answered ${answer}, and had an effect later`)
  }

  #recordOutcome(to: CommandId, result: Result): void {
    const key = keyOf(to)
    const before = this.#progress.get(key)
    assert(before !== 'final', () => `21: command ${key} got a second outcome: ${result.kind}`)
    assert(before === undefined || result.kind !== 'queued', () => `21: command ${key} was queued twice`)
    this.#progress.set(key, result.kind === 'queued' ? 'queued' : 'final')
    if (result.kind === 'queued') this.#waiting.add(key)
    else this.#waiting.delete(key)
  }
}

/**
 * Compares two grants or sessions, ignoring the fields that may differ after a snapshot install. The node then responds
 * with the snapshot's version, which may have been renewed or downgraded since. Its validity counts from the snapshot's
 * time, and the records do not show which attempt was first. guarantees.ts checks the validity period.
 */
function isSameGrant(logged: Result, answered: Result): boolean {
  const changing = { validForMs: 0, maxValidForMs: 0, others: null, ttlMs: 0, repeated: false, mode: null, fence: null }
  const normalize = (result: Result): string =>
    JSON.stringify([
      { ...changing, ...result, ...changing },
      result.kind === 'granted' && result.others?.map(normalize),
    ])
  return logged.kind === answered.kind && 'validForMs' in logged && normalize(logged) === normalize(answered)
}

/**
 * An attempt that got its queue position stays with a session's request. A node that has skipped that outcome therefore
 * responds as it would to a retry: with the request's current position, or with its grant (H19, H95).
 */
function isLaterState(logged: Result, answered: Result): boolean {
  if (logged.kind !== 'stillWaiting' || logged.session === null) return false
  if (answered.kind !== 'stillWaiting' && answered.kind !== 'granted') return false
  return answered.session === logged.session && answered.sequence === logged.sequence
}

/** A problem has all plain fields of the rejection except the owner's name, and the same holders and run. */
function isSameRejection({ kind, ...logged }: Result, problem: ProblemDetails): boolean {
  const summary = (value: unknown): unknown =>
    typeof value === 'object' && value !== null ? String([value].flat().map((each) => Object(each).token)) : value
  const fields = Object.entries(logged).filter(([name]) => name !== 'ownedBy')
  return kind === 'rejected' && fields.every(([name, value]) => summary(value) === summary(Object(problem)[name]))
}

/** Whether the lock table has passed over the command without deciding it. */
export function isSkipped(result: Result): boolean {
  return result.kind === 'rejected' && (result.code === 'too_old' || result.code === 'deferred')
}

function keyOf({ node, epoch, number }: CommandId): string {
  return `${node}/${epoch}/${number}`
}

/** A response has the times of a pause as text, and adds an end by the node's wall clock. */
function withLoggedPause<Body extends { pause?: { pausedAt: string; endsAt: unknown } }>(body: Body): Body {
  if (body.pause === undefined) return body
  const { endsAt: _, ...pause } = body.pause
  return { ...body, pause: { ...pause, pausedAt: Date.parse(pause.pausedAt) } }
}
