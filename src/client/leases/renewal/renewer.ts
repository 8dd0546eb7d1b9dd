// Drives the renewal state machine (state-machine.ts): passes it the messages from the user's thread and performs its
// actions one at a time. New messages are read before every action, so nothing is sent for a lease that the user's
// thread has already dropped. Threading and networking are injected by renewal-program.ts or the simulator.
import { ExchangeError } from '../../connections/exchange.ts'
import type { ExchangeResponse, ExchangeRequest } from '../../connections/exchange.ts'
import type { Action, FromRenewer, NodeResponse, RenewalEvent, RenewalFailure, ToRenewer } from './messages.ts'
import type { Clock } from '../../runtime/clock.ts'
import { createRenewalState } from './renewal-state.ts'
import { nextAction, handleEvent } from './state-machine.ts'
import type { RenewerOptions, RenewalState } from './renewal-state.ts'

export interface RenewerDeps {
  readonly clock: Clock
  readonly random: () => number
  setTimer(delayMs: number, fire: () => void): { cancel(): void }
  /** The next message from the user's thread; undefined if there is none. */
  receive(): ToRenewer | undefined
  post(message: FromRenewer): void
  /** Sends a POST request. Unless it is canceled, it later calls one of the callbacks, never synchronously. */
  send(call: RenewalCall, callbacks: RenewalCallbacks): { cancel(): void }
  /** Kills the process. */
  kill(): void
}

export interface RenewalCall {
  readonly endpoint: string
  readonly path: string
  readonly body: unknown
  readonly cluster: string | null
  readonly timeoutMs: number
  readonly overdueMs: number
}

export interface RenewalCallbacks {
  answered(response: NodeResponse): void
  failed(failure: RenewalFailure): void
}

export class Renewer {
  readonly #deps: RenewerDeps
  readonly #state: RenewalState
  readonly #calls = new Map<number, { cancel(): void }>()
  #timer: { cancel(): void } | null = null
  #isStopped = false

  constructor(options: Omit<RenewerOptions, 'random'>, deps: RenewerDeps) {
    this.#deps = deps
    this.#state = createRenewalState({ ...options, random: deps.random })
  }

  /** Performs all actions that are due. Must be called whenever the user's thread has sent a message. */
  run(): void {
    const { clock } = this.#deps
    this.#timer?.cancel()
    this.#timer = null
    for (;;) {
      this.#readMessages()
      const now = clock.now()
      const action = nextAction(this.#state, now)
      if (action.kind === 'sleep') return this.#sleep(action.forMs)
      this.#do(action)
    }
  }

  /** Performs the last actions, and sets no more timers, so that leases that are left to expire keep no process alive. */
  stop(): void {
    this.#isStopped = true
    this.run()
  }

  #readMessages(): void {
    const deps = this.#deps
    let message = deps.receive()
    if (message === undefined) return
    const now = deps.clock.now()
    for (; message !== undefined; message = deps.receive()) handleEvent(this.#state, message, now)
  }

  #do(action: Exclude<Action, { kind: 'sleep' }>): void {
    switch (action.kind) {
      case 'send':
        return this.#send(action)
      case 'cancel':
        this.#calls.get(action.renewal)?.cancel()
        this.#calls.delete(action.renewal)
        return
      case 'tell':
        return this.#deps.post(action.message)
      case 'kill':
        return this.#deps.kill()
    }
  }

  #send({ renewal, ...call }: Extract<Action, { kind: 'send' }>): void {
    const onResult = (event: RenewalEvent): void => {
      if (!this.#calls.delete(renewal)) return
      handleEvent(this.#state, event, this.#deps.clock.now())
      this.run()
    }
    const inFlight = this.#deps.send(call, {
      answered: (response) => onResult({ kind: 'answered', renewal, response }),
      failed: (failure) => onResult({ kind: 'failed', renewal, failure }),
    })
    this.#calls.set(renewal, inFlight)
  }

  #sleep(forMs: number): void {
    if (forMs === Infinity || this.#isStopped) return
    this.#timer = this.#deps.setTimer(forMs, () => {
      this.#timer = null
      this.run()
    })
  }
}

/** Implements the renewer's `send` with HTTP exchanges. */
export function sendBy(exchange: (request: ExchangeRequest) => Promise<ExchangeResponse>): RenewerDeps['send'] {
  return (call, callbacks) => {
    const controller = new AbortController()
    exchange({ ...call, method: 'POST', isRenewal: true, signal: controller.signal }).then(
      (response) => callbacks.answered(response),
      (error: unknown) => callbacks.failed(failureOf(call, error)),
    )
    return { cancel: () => controller.abort() }
  }
}

function failureOf({ endpoint }: RenewalCall, error: unknown): RenewalFailure {
  const wasStale = error instanceof ExchangeError && error.wasStale
  return { why: `${endpoint}: ${error instanceof Error ? error.message : String(error)}`, wasStale }
}
