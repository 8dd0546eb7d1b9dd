import { Credentials } from '../shared/credentials.ts'
import type { ExchangeCallbacks } from './calls-connection.ts'
import { ExchangeError } from './exchange.ts'
import type { ExchangeRequest } from './exchange.ts'

/** The failure for an address that is not trusted with the key. The call continues at another endpoint. */
export function keyWithheld({ endpoint }: ExchangeRequest): ExchangeError {
  const message = `${endpoint}: not asked, because the key goes only to endpoints and to addresses with TLS`
  return new ExchangeError('refused', message, { mayBeDone: false })
}

/**
 * If a node rejects the key and the key file now has another one, reports a stale connection to cause an immediate
 * retry.
 */
export function retryOnKeyRotation(
  { endpoint }: ExchangeRequest,
  callbacks: ExchangeCallbacks,
  credentials: Credentials,
): ExchangeCallbacks {
  const sent = credentials.key(Infinity)
  return {
    response: (response) => {
      if (response.status !== 401 || credentials.key(0) === sent) callbacks.response(response)
      else
        callbacks.fail(new ExchangeError('lost', `${endpoint}: the key has changed`, { mayBeDone: false, wasStale: true }))
    },
    fail: (error) => callbacks.fail(error),
  }
}
