// The way to one endpoint. Calls share one connection that carries many of them. The first call opens it, and again
// when it has broken. Where it cannot be opened, because the node is older or a proxy does not let it through, each call
// is an HTTP exchange of its own, and now and then another attempt is made beside them.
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
 * How long it may take to open the connection, until the first line has arrived. Some proxies never answer an offer to
 * switch protocols, or keep back what follows.
 */
const openMs = 1500
/** How long only single calls are used before the next attempt. */
const declinedMs = 10_000

export class Carrier {
  readonly #address: Address
  readonly #time: Time
  readonly #onHint: (hint: RenewalHint) => void
  /** Open or being opened. */
  #connection: CallsConnection | null = null
  /** With which it was opened. */
  #key: string | null = null
  /** When single calls were last found to be the only way; null if they are not. */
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
    // A connection is as good as the key that opened it. The calls under way on it go on.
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
      (answer) => ends.answer(answer),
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
    opening.on('upgrade', (_answer: IncomingMessage, socket: Duplex, first: Buffer) => connection.begin(socket, first))
    opening.on('response', (answer: IncomingMessage) => {
      // Once it is read, its connection can carry the next call.
      answer.resume()
      answer.once('end', decline)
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
 * The answer to a read may have any length, and would delay all that follow it. Calls for operators are not carried at
 * all.
 */
function isCarried({ method, path }: ExchangeRequest): boolean {
  return method !== 'GET' && /^\/v1\/(?:locks|sessions)(?:\/|$)/.test(path)
}
