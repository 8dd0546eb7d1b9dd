import type { StoreEnding } from '../shared/endings.ts'
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import type { BreakOptions, Broken, Revoked, RevokeOptions } from '../shared/holding.ts'
import { checkLabel, checkLockName } from '../shared/options.ts'
import type { NamedGrant } from './acquisition.ts'
import * as answers from './answers.ts'
import type { Answered, CallTerms, SimpleCall } from './calls.ts'
import type { Terms } from './operations.ts'

type Send = <Result>(
  call: SimpleCall<Result>,
  terms: Terms,
  more: Pick<CallTerms, 'effect' | 'about'>,
) => Promise<Answered<Result>>

export class EndingCalls {
  readonly #send: Send

  constructor(send: Send) {
    this.#send = send
  }

  /**
   * Releases several locks in one request. Resolves to a function that gives each grant's result as `release` would: it
   * returns whether another caller had already released the lock, or throws `token_stale`.
   */
  async releaseAll(
    asked: { readonly locks: readonly NamedGrant[]; readonly session?: string | undefined } & Terms,
  ): Promise<(grant: NamedGrant) => boolean> {
    const { locks, session } = asked
    const call = {
      method: 'POST',
      path: '/v1/locks/release',
      body: { locks, session },
      check: answers.areAllReleased,
    } as const
    const { result, mayBeRepeated } = await this.#send(call, asked, { effect: 'repeatable' })
    return ({ lock, token }) => {
      const isIt = (each: NamedGrant): boolean => each.lock === lock && each.token === token
      const released = result.released.find(isIt)
      if (released !== undefined) return answers.isRepeatedRelease(released) && !mayBeRepeated
      const { endedBy = 'unknown', reason } = result.stale.find(isIt) ?? {}
      const details = { lock, token, endedBy, ...(reason === undefined ? {} : { reason }) }
      throw new HoldfastError('token_stale', `token_stale: the token does not hold lock ${lock} (${endedBy})`, {
        details,
      })
    }
  }

  /** A revoke is retried only if it names a token. Without one, a retry could revoke the next holder (H57). */
  async revoke(lock: string, asked: Pick<RevokeOptions, 'token' | 'reason'> & Terms): Promise<Revoked> {
    const { token, reason } = asked
    checkLockName(lock)
    if (reason !== undefined) checkLabel('reason', reason)
    const path = `/v1/locks/${encodeURIComponent(lock)}/revoke`
    const call = {
      method: 'POST',
      path,
      body: { token, reason },
      check: answers.about(answers.isRevoked, { lock }),
    } as const
    const effect = token === undefined ? 'once' : 'repeatable'
    const { result } = await this.#send(call, asked, { effect, about: { lock } }).catch(explainOlderNode)
    const { revoked, endsInMs, holders, sessionCount, sessions } = result
    return { revoked, endsInMs, holders, sessionCount, sessions }
  }

  /** A break is not retried if it may have taken effect, because a retry could break the next holder's lock (H57). */
  async break(lock: string, asked: Pick<BreakOptions, 'token' | 'reason'> & Terms): Promise<Broken> {
    const { token, reason } = asked
    checkLockName(lock)
    if (reason !== undefined) checkLabel('reason', reason)
    const path = `/v1/locks/${encodeURIComponent(lock)}/break`
    const call = {
      method: 'POST',
      path,
      body: { token, reason },
      check: answers.about(answers.isBroken, { lock }),
    } as const
    const { ended, holders } = (await this.#send(call, asked, { effect: 'once', about: { lock } })).result
    return { ended, holders }
  }

  async endOf({ lock, token }: NamedGrant, terms: Terms): Promise<StoreEnding> {
    const path = `/v1/locks/${encodeURIComponent(lock)}/check`
    const call = { method: 'POST', path, body: { token }, check: answers.isChecked } as const
    return (await this.#send(call, terms, { effect: 'none' })).result
  }
}

/** Explains the errors of older nodes, which support neither the revoke route nor the `revoke` option of sessions. */
export function explainOlderNode(cause: unknown): never {
  if (!isHoldfastError(cause)) throw cause
  const isUnknown = cause.code === 'not_found' || (cause.code === 'invalid_request' && cause.details.field === 'revoke')
  if (!isUnknown) throw cause
  const message = 'invalid_request: revoke needs cluster version 5: upgrade every node, then finalize the upgrade'
  throw new HoldfastError('invalid_request', message, { details: { field: 'revoke' }, cause })
}
