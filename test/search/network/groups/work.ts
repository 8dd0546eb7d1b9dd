// One call of a member's or a leader's work in an adapter. It returns when it is told to stop, unless the history holds it.
import type { Channel } from '../../../clients/conformance/adapter-process.ts'

export interface Grant {
  readonly lock: string
  readonly token: number
  /** The name of the member's process in the timeline. */
  readonly process: string
}

export class Work {
  readonly grant: Grant
  state: 'live' | 'stopping' | 'returned' = 'live'
  /** An operator has revoked its member lock or session, which leaves the work time to return. */
  isRevoked = false
  readonly #channel: Channel
  readonly #openChecks: ((held: boolean) => void)[] = []
  #isHanging = false

  constructor(channel: Channel, grant: Grant) {
    this.#channel = channel
    this.grant = grant
  }

  get title(): string {
    const { process, lock, token } = this.grant
    return `${process} (${lock}, token ${token})`
  }

  /** Asks the client whether the lock is held. A paused process responds as soon as it continues. */
  check(): Promise<boolean> {
    this.#channel.send({ command: 'check' })
    return new Promise((resolve) => this.#openChecks.push(resolve))
  }

  onChecked(held: boolean): void {
    this.#openChecks.shift()?.(held)
    this.#returnIfDue()
  }

  onStopped(): void {
    if (this.state === 'live') this.state = 'stopping'
    this.#returnIfDue()
  }

  /** Makes the work ignore a stop until `resume`. */
  hang(): void {
    this.#isHanging = true
  }

  resume(): void {
    this.#isHanging = false
    this.#returnIfDue()
  }

  #returnIfDue(): void {
    if (this.state !== 'stopping' || this.#isHanging || this.#openChecks.length > 0) return
    this.state = 'returned'
    this.#channel.send({ command: 'return' })
  }
}
