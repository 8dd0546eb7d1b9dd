// A TCP relay that can be cut. Like a real network partition, a cut closes no connection and causes no error. The data
// just stops arriving, and is delivered after the healing, as TCP would retransmit it.
import { connect, createServer } from 'node:net'

/** @import { Server, Socket } from 'node:net' */

export const host = '127.0.0.1'

export class Relay {
  /** @type {Server} */
  #server
  #isCut = false
  /** @type {(() => void)[]} The deliveries that wait for the healing, in their order. */
  #delayed = []

  /** @param {{ port: number, targetPort: number }} ports */
  constructor({ port, targetPort }) {
    this.#server = createServer({ noDelay: true }, (incoming) => {
      const outgoing = connect({ host, port: targetPort, noDelay: true })
      this.#forward({ from: incoming, to: outgoing })
      this.#forward({ from: outgoing, to: incoming })
    })
    this.#server.listen(port, host)
  }

  cut() {
    this.#isCut = true
  }

  heal() {
    this.#isCut = false
    for (const deliver of this.#delayed.splice(0)) deliver()
  }

  /** Stops listening. The open connections end with their nodes. */
  close() {
    this.#server.close()
  }

  /** @param {{ from: Socket, to: Socket }} direction */
  #forward({ from, to }) {
    from.on('data', (data) => this.#whenConnected(() => to.write(data)))
    from.on('close', () => this.#whenConnected(() => to.end()))
    // A socket fails if its node is down or has abandoned the connection. It then closes, and the nodes reconnect.
    from.on('error', () => {})
  }

  /** @param {() => void} deliver */
  #whenConnected(deliver) {
    if (this.#isCut) this.#delayed.push(deliver)
    else deliver()
  }
}
