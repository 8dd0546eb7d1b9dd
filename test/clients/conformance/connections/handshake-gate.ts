// Delays the TLS handshakes of a gateway, and records how many were in progress at once.
import type { Socket } from 'node:net'

interface Arrival {
  /** A time of `performance.now()`. */
  readonly at: number
  /** The handshakes in progress, including this one. */
  readonly inProgress: number
}

export class HandshakeGate {
  /** Returns the delay of the next handshake. With Infinity, it hangs. */
  nextDelayMs = (): number => 0
  readonly arrivals: Arrival[] = []
  readonly #waiting = new Set<Socket>()

  admit(socket: Socket, startHandshake: () => void): void {
    const delayMs = this.nextDelayMs()
    if (delayMs === 0) return startHandshake()
    this.#waiting.add(socket)
    this.arrivals.push({ at: performance.now(), inProgress: this.#waiting.size })
    socket.on('close', () => this.#waiting.delete(socket))
    if (delayMs === Infinity) return
    setTimeout(() => {
      this.#waiting.delete(socket)
      if (!socket.destroyed) startHandshake()
    }, delayMs)
  }
}
