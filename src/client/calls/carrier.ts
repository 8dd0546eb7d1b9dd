// Delivers exchanges to endpoints. Writes to an endpoint share one multiplexed connection, which is opened on demand
// and reopened after it breaks. If it cannot be opened, because the node is older or a proxy blocks the upgrade, each
// call uses plain HTTP and the upgrade is retried periodically.
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Address } from './addresses.ts'
import { CallsConnection } from './calls-connection.ts'
import type { ExchangeEnds, RenewalHint } from './calls-connection.ts'
import { wasEstablished } from './connections.ts'
import { exchangeAlone, ExchangeError, knownWords, whyFailed } from './exchange.ts'
import type { ExchangeRequest } from './exchange.ts'
import { againWithNewKey, keyWithheld } from './key-failures.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Instant, Time } from '../shared/clock.ts'

/**
 * The time allowed for opening a multiplexed connection, up to its first line. Some proxies never respond to an upgrade
 * request, or buffer the data that follows it.
 */
const openMs = 1500
/** How long plain HTTP is used before the upgrade is tried again. */
const declinedMs = 10_000

/** Sends exchanges to one endpoint, over the multiplexed connection or plain HTTP. */
export class Carrier {
  readonly #address: Address
  readonly #time: Time
  readonly #onHint: (hint: RenewalHint) => void
  /** The multiplexed connection, which is open or still opening. */
  #connection: CallsConnection | null = null
  /** The access key with which the connection was opened. */
  #key: string | null = null
  /** When an upgrade last failed; null unless the transport has fallen back to plain HTTP. */
  #declinedAt: Instant | null = null

  constructor(address: Address, time: Time, onHint: (hint: RenewalHint) => void) {
    this.#onHint = onHint
    this.#address = address
    this.#time = time
  }

  exchange(asked: ExchangeRequest, ends: ExchangeEnds): void {
    const { credentials } = this.#address
    if (!credentials.maySendTo(asked.endpoint)) return ends.fail(keyWithheld(asked))
    const key = credentials.key()
    // A connection is authenticated by the key that opened it, so a new key needs a new one. Pending calls still
    // finish.
    if (key !== this.#key) this.#connection?.retire()
    this.#key = key
    this.#carry(asked, credentials.hasKeyFile ? againWithNewKey(asked, ends, credentials) : ends)
  }

  #carry(asked: ExchangeRequest, ends: ExchangeEnds): void {
    if (asked.signal?.aborted === true) {
      ends.fail(new ExchangeError('aborted', `${asked.endpoint}: aborted`, { mayBeDone: false }))
      return
    }
    if (!isCarried(asked)) return this.#alone(asked, ends)
    const from = this.#declinedAt
    const isDeclined = from !== null
    const isDue = from === null || elapsedMs({ from, to: this.#time.clock.now() }) >= declinedMs
    if (this.#connection === null && isDue) this.#connection = this.#open()
    if (isDeclined || this.#connection === null) this.#alone(asked, ends)
    else this.#connection.send(asked, ends)
  }

  close(): void {
    this.#connection?.destroy()
  }

  #alone(asked: ExchangeRequest, ends: ExchangeEnds): void {
    exchangeAlone(asked, this.#address, this.#time).then(
      (response) => ends.response(response),
      (error: ExchangeError) => ends.fail(error),
    )
  }

  #open(): CallsConnection {
    let opening: ClientRequest | null = null
    const connection = new CallsConnection(this.#time, {
      late: ({ asked, ends }) => this.#alone(asked, ends),
      hint: this.#onHint,
      opened: () => {
        tooLong.cancel()
        opening = null
        this.#declinedAt = null
      },
      closed: () => {
        tooLong.cancel()
        if (this.#connection === connection) this.#connection = null
        decline()
      },
    })
    const decline = (): void => {
      if (opening === null) return
      opening.destroy()
      opening = null
      this.#declinedAt = this.#time.clock.now()
      for (const { asked, ends } of connection.takeBack()) this.#alone(asked, ends)
      connection.retire()
    }
    const tooLong = this.#time.setTimer(openMs, decline)
    opening = this.#ask()
    opening.on('upgrade', (_response: IncomingMessage, socket: Duplex, first: Buffer) =>
      connection.begin(socket, first),
    )
    opening.on('response', (response: IncomingMessage) => {
      // Drain the response, so that its keep-alive connection can be reused.
      response.resume()
      response.once('end', decline)
    })
    opening.on('error', (error: Error) => {
      if (opening === null) return
      if (wasEstablished(opening.socket)) return decline()
      opening = null
      for (const { asked, ends } of connection.takeBack()) {
        const message = `${asked.endpoint}: ${whyFailed(error)}`
        ends.fail(new ExchangeError('refused', message, { mayBeDone: false, cause: error }))
      }
      connection.retire()
    })
    return connection
  }

  #ask(): ClientRequest {
    const { send, hostname, port, agent, hostHeader } = this.#address
    const headers = {
      host: hostHeader,
      connection: 'Upgrade',
      upgrade: 'holdfast-calls',
      'holdfast-api': knownWords,
      ...(this.#key !== null && { authorization: `Bearer ${this.#key}` }),
    }
    const request = send({ hostname, port, agent, path: '/v1/calls', headers })
    request.end()
    return request
  }
}

/**
 * Only writes to locks and sessions are multiplexed. The response to a read can be large and would delay all later
 * responses, and operator calls are not served on such a connection.
 */
function isCarried({ method, path }: ExchangeRequest): boolean {
  return method !== 'GET' && /^\/v1\/(?:locks|sessions)(?:\/|$)/.test(path)
}
