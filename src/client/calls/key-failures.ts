// The two ways in which an exchange fails because of the client's key, so that its call goes on with another.
import type { Credentials } from '../shared/credentials.ts'
import type { ExchangeEnds } from './calls-connection.ts'
import { ExchangeError } from './exchange.ts'
import type { ExchangeRequest } from './exchange.ts'

export function keyWithheld({ endpoint }: ExchangeRequest): ExchangeError {
  const message = `${endpoint}: not asked, because the key goes only to endpoints and to addresses with TLS`
  return new ExchangeError('refused', message, { mayBeDone: false })
}

/** If the key is refused while its file has a newer one, the call is repeated at once, as after a stale connection. */
export function againWithNewKey(
  { endpoint }: ExchangeRequest,
  ends: ExchangeEnds,
  credentials: Credentials,
): ExchangeEnds {
  const sent = credentials.key(Infinity)
  return {
    answer: (answer) => {
      if (answer.status !== 401 || credentials.key(0) === sent) ends.answer(answer)
      else
        ends.fail(new ExchangeError('lost', `${endpoint}: the key has changed`, { mayBeDone: false, wasStale: true }))
    },
    fail: (error) => ends.fail(error),
  }
}
