import { systemClock, systemTimers } from '../shared/clock.ts'
import type { Time } from '../shared/clock.ts'
import { Addresses } from './addresses.ts'
import type { RenewalHint } from './calls-connection.ts'
import { Carrier } from './carrier.ts'
import type { ExchangeAnswer, ExchangeRequest } from './exchange.ts'
import { Credentials } from '../shared/credentials.ts'
import type { CredentialSources } from '../shared/credentials.ts'

/** The clock, timers and connections that exchanges use. Simulations replace them. */
export interface ExchangeParts extends Time {
  readonly addresses: Pick<Addresses, 'of' | 'close'>
}

export function processParts(credentials?: CredentialSources): ExchangeParts {
  return { ...systemTimers, clock: systemClock, addresses: new Addresses(systemTimers, new Credentials(credentials)) }
}

/** The transports of one thread, one for each endpoint. */
export class Exchanges {
  /** Called when a node suggests renewing leases early. */
  onHint: (hint: RenewalHint) => void = () => {}
  readonly #parts: ExchangeParts
  readonly #carriers = new Map<string, Carrier>()

  constructor(parts: ExchangeParts = processParts()) {
    this.#parts = parts
  }

  /** Sends the request through its endpoint's transport. Rejects with an ExchangeError. */
  exchange(asked: ExchangeRequest): Promise<ExchangeAnswer> {
    const carrier = this.#carrierTo(asked.endpoint)
    return new Promise((response, fail) => carrier.exchange(asked, { response, fail }))
  }

  /** Closes all connections. */
  close(): void {
    for (const carrier of this.#carriers.values()) carrier.close()
    this.#parts.addresses.close()
  }

  #carrierTo(endpoint: string): Carrier {
    const known = this.#carriers.get(endpoint)
    if (known !== undefined) return known
    const carrier = new Carrier(this.#parts.addresses.of(endpoint), this.#parts, (hint) => this.onHint(hint))
    this.#carriers.set(endpoint, carrier)
    return carrier
  }
}
