import { systemClock, systemTimers } from '../shared/clock.ts'
import type { Time } from '../shared/clock.ts'
import { Addresses } from './addresses.ts'
import type { RenewalHint } from './calls-connection.ts'
import { Transport } from './carrier.ts'
import type { ExchangeResponse, ExchangeRequest } from './exchange.ts'
import { Credentials } from '../shared/credentials.ts'
import type { CredentialSources } from '../shared/credentials.ts'

/** The clock, timers and connections that exchanges use. Simulations replace them. */
export interface TransportDeps extends Time {
  readonly addresses: Pick<Addresses, 'of' | 'close'>
}

export function systemTransportDeps(credentials?: CredentialSources): TransportDeps {
  return { ...systemTimers, clock: systemClock, addresses: new Addresses(systemTimers, new Credentials(credentials)) }
}

/** The transports of one thread, one for each endpoint. */
export class Transports {
  /** Called when a node suggests renewing leases early. */
  onHint: (hint: RenewalHint) => void = () => {}
  readonly #deps: TransportDeps
  readonly #transports = new Map<string, Transport>()

  constructor(deps: TransportDeps = systemTransportDeps()) {
    this.#deps = deps
  }

  /** Sends the request through its endpoint's transport. Rejects with an ExchangeError. */
  exchange(request: ExchangeRequest): Promise<ExchangeResponse> {
    const transport = this.#transportTo(request.endpoint)
    return new Promise((response, fail) => transport.exchange(request, { response, fail }))
  }

  /** Closes all connections. */
  close(): void {
    for (const transport of this.#transports.values()) transport.close()
    this.#deps.addresses.close()
  }

  #transportTo(endpoint: string): Transport {
    const known = this.#transports.get(endpoint)
    if (known !== undefined) return known
    const transport = new Transport(this.#deps.addresses.of(endpoint), this.#deps, (hint) => this.onHint(hint))
    this.#transports.set(endpoint, transport)
    return transport
  }
}
