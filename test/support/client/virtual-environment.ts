// A client environment with virtual time and scripted responses. Time stands still while any work can proceed, and then
// jumps to the next timer, so a wait of minutes takes no real time.
import { ExchangeError } from '../../../src/client/connections/exchange.ts'
import type { ExchangeResponse, ExchangeFailure, ExchangeRequest } from '../../../src/client/connections/exchange.ts'
import type { LeaseManager } from '../../../src/client/leases/renewal/lease-manager.ts'
import type { Environment } from '../../../src/client/leases/context.ts'
import type { Timer } from '../../../src/client/runtime/clock.ts'

/** What happens to an exchange `afterMs` (default 1) after it was sent. */
export type ScriptedResult =
  | {
      readonly status: number
      readonly body?: unknown
      readonly afterMs?: number
      readonly cluster?: string
      readonly leader?: string
      readonly members?: string
      readonly retryAfterMs?: number
    }
  | { readonly fails: Exclude<ExchangeFailure, 'aborted'>; readonly afterMs?: number; readonly wasStale?: boolean }
  /** No response arrives, and the connection stays open. */
  | 'silence'

export interface SentRequest extends ExchangeRequest {
  readonly atMs: number
  /** The parsed body. */
  readonly fields: Readonly<Record<string, unknown>>
}

export class VirtualEnvironment implements Environment {
  nowMs = 0
  readonly sent: SentRequest[] = []
  readonly clock = { now: () => ({ monotonicMs: this.nowMs, sinceBootMs: null }) }
  /** Random numbers, used in a cycle. */
  randomValues: readonly number[] = [0.5]
  readonly #respond: (request: SentRequest, count: number) => ScriptedResult
  readonly #timers = new Map<number, { readonly atMs: number; readonly fire: () => void }>()
  #lastTimer = 0
  #draws = 0
  #ids = 0

  /** The callback scripts the response to every request. `count` starts at 0. */
  constructor(answer: (request: SentRequest, count: number) => ScriptedResult) {
    this.#respond = answer
  }

  get pendingTimers(): number {
    return this.#timers.size
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const id = ++this.#lastTimer
    this.#timers.set(id, { atMs: this.nowMs + delayMs, fire })
    return { cancel: () => void this.#timers.delete(id) }
  }

  repeat(intervalMs: number, task: (signal: AbortSignal) => void): void {
    this.setTimer(intervalMs, () => {
      task(new AbortController().signal)
      this.repeat(intervalMs, task)
    })
  }

  wallClock(): number {
    return this.clock.now().monotonicMs
  }

  random(): number {
    return this.randomValues[this.#draws++ % this.randomValues.length] ?? 0
  }

  randomId(): string {
    return `request-id-number-${++this.#ids}`
  }

  exchange(request: ExchangeRequest): Promise<ExchangeResponse> {
    const body: unknown = request.body === undefined ? null : JSON.parse(JSON.stringify(request.body))
    const fields = isFields(body) ? body : {}
    const sent: SentRequest = { ...request, atMs: this.nowMs, fields }
    this.sent.push(sent)
    const scripted = this.#respond(sent, this.sent.length - 1)
    return new Promise((resolve, reject) => {
      const { signal, timeoutMs } = request
      const afterMs = scripted === 'silence' ? Infinity : (scripted.afterMs ?? 1)
      const end = (settle: () => void): void => {
        timer.cancel()
        signal?.removeEventListener('abort', onAbort)
        settle()
      }
      const fail = (kind: ExchangeFailure, wasStale = false): void =>
        end(() => reject(new ExchangeError(kind, kind, { mayBeDone: kind !== 'refused', wasStale })))
      const onAbort = (): void => fail('aborted')
      signal?.addEventListener('abort', onAbort, { once: true })
      const timer = this.setTimer(Math.min(afterMs, timeoutMs), () => {
        if (scripted === 'silence' || afterMs >= timeoutMs) fail('silent')
        else if ('fails' in scripted) fail(scripted.fails, scripted.wasStale)
        else end(() => resolve(responseOf(scripted)))
      })
    })
  }

  createLeaseManager(): LeaseManager {
    throw new Error('nothing is kept in this world')
  }

  close(): void {}

  /** Lets time pass until the promise is settled, for at most `forMs`. */
  async run<Result>(promise: Promise<Result>, forMs = 24 * 3_600_000): Promise<Result> {
    const untilMs = this.nowMs + forMs
    let isSettled = false
    const settled = promise.finally(() => {
      isSettled = true
    })
    // Not an unhandled rejection: the promise is awaited below.
    settled.catch(() => {})
    for (;;) {
      await quiet()
      if (isSettled) return settled
      if (!this.#step(untilMs)) throw new Error(`nothing more happens until ${this.nowMs}, and it is not settled`)
    }
  }

  /** Lets this much time pass. */
  async pass(forMs: number): Promise<void> {
    const untilMs = this.nowMs + forMs
    await quiet()
    while (this.#step(untilMs)) await quiet()
    this.nowMs = untilMs
  }

  /** Fires the timers of the next millisecond. */
  tick(): void {
    const untilMs = this.nowMs + 1
    while (this.#step(untilMs));
    this.nowMs = untilMs
  }

  #step(untilMs: number): boolean {
    let next: number | null = null
    let nextAtMs = Infinity
    for (const [id, { atMs }] of this.#timers) {
      if (atMs >= nextAtMs) continue
      next = id
      nextAtMs = atMs
    }
    const timer = next === null ? undefined : this.#timers.get(next)
    if (next === null || timer === undefined || nextAtMs > untilMs) return false
    this.#timers.delete(next)
    this.nowMs = nextAtMs
    timer.fire()
    return true
  }
}

/** Resolves once all pending microtasks have run. */
function quiet(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

type ScriptedResponse = Extract<ScriptedResult, { status: number }>

function responseOf(scripted: ScriptedResponse): ExchangeResponse {
  const { status, body = null, cluster = null, leader = null, retryAfterMs = null } = scripted
  return { status, body, cluster, leader, members: scripted.members, retryAfterMs }
}

function isFields(body: unknown): body is Readonly<Record<string, unknown>> {
  return typeof body === 'object' && body !== null
}

// Builders for typical responses of a node.

export function granted(request: SentRequest, token = 1): ScriptedResponse {
  const { requestId, session = null, ttlMs = 30_000 } = request.fields
  const lock = decodeURIComponent(request.path.split('/')[3] ?? '')
  const body = { lock, token, session, requestId, mode: 'exclusive', sequence: 7, ttlMs, validForMs: 29_900 }
  return { status: 200, body }
}

export function stillWaiting(request: SentRequest): ScriptedResponse {
  const { requestId, session, pollMs } = request.fields
  const lock = decodeURIComponent(request.path.split('/')[3] ?? '')
  return {
    status: 202,
    body: { lock, session, requestId, sequence: 7, position: 1, queueLength: 1 },
    afterMs: Number(pollMs),
  }
}

export function problem(status: number, code: string, more: Readonly<Record<string, unknown>> = {}): ScriptedResponse {
  const retry = ['no_leader', 'overloaded', 'disk_low'].includes(code) ? { retryAfterMs: 1000 } : {}
  return {
    status,
    body: { type: `urn:holdfast:error:${code}`, title: code, status, code, detail: 'why', ...more },
    ...retry,
  }
}
