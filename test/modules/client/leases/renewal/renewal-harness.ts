// Drives the renewal state machine in virtual time. It records the actions, and the test supplies the responses.
import type { Instant } from '../../../../../src/client/runtime/clock.ts'
import type { Action, FromRenewer, LeaseName, RenewalEvent } from '../../../../../src/client/leases/renewal/messages.ts'
import { createRenewalState } from '../../../../../src/client/leases/renewal/renewal-state.ts'
import { nextAction, handleEvent } from '../../../../../src/client/leases/renewal/state-machine.ts'
import type { RenewerOptions } from '../../../../../src/client/leases/renewal/renewal-state.ts'
import type { OnLost } from '../../../../../src/client/types/locks.ts'

export type Sent = Extract<Action, { kind: 'send' }> & { readonly at: number }

export const a = 'http://a:1'
export const b = 'http://b:1'
export const c = 'http://c:1'

export class RenewalHarness {
  now = 0
  /** The total time that the simulated machine has been suspended. */
  suspendedMs = 0
  readonly sent: Sent[] = []
  readonly canceled: number[] = []
  readonly messages: (FromRenewer & { readonly at: number })[] = []
  readonly killedAt: number[] = []
  /** When leases were reported as late. */
  readonly lateAt: number[] = []
  /** The reports of failing renewals, and null for each end of them. */
  readonly failures: (string | null)[] = []
  /** The delay after which the renewal state machine last asked to be run again. */
  sleepMs = Infinity
  readonly state

  constructor(options: Partial<RenewerOptions> = {}) {
    const { endpoints = [a, b, c], followLeader = true, random = () => 0.5, cluster = null } = options
    this.state = createRenewalState({ endpoints, followLeader, random, cluster })
  }

  get instant(): Instant {
    return { monotonicMs: this.now, sinceBootMs: this.now + this.suspendedMs }
  }

  hold(
    id: number,
    { what = lock(id), ttlMs = 3000, validForMs = ttlMs - 10, onLost = 'abort' }: Partial<HoldOptions> = {},
  ): this {
    const valid = { from: this.instant, ms: validForMs }
    return this.take({ kind: 'hold', lease: { id, what, ttlMs, valid, onLost } })
  }

  take(event: RenewalEvent): this {
    handleEvent(this.state, event, this.instant)
    return this.act()
  }

  /** Records the state machine's actions until it asks to sleep. */
  act(): this {
    for (;;) {
      const action = nextAction(this.state, this.instant)
      switch (action.kind) {
        case 'sleep':
          this.sleepMs = action.forMs
          return this
        case 'send':
          this.sent.push({ ...action, at: this.now })
          break
        case 'cancel':
          this.canceled.push(action.renewal)
          break
        case 'tell':
          if (action.message.kind === 'late') this.lateAt.push(this.now)
          else if (action.message.kind === 'reachability') this.failures.push(action.message.failure)
          else this.messages.push({ ...action.message, at: this.now })
          break
        case 'kill':
          this.killedAt.push(this.now)
      }
    }
  }

  /** Advances time, and runs the state machine whenever its sleep ends. */
  pass(ms: number): this {
    const until = this.now + ms
    while (this.now + this.sleepMs <= until) {
      this.now += this.sleepMs
      this.act()
    }
    this.sleepMs -= until - this.now
    this.now = until
    return this
  }

  /** Responds to the last renewal, unless another is given. */
  respond({ renewal = this.last.renewal, ...more }: Partial<ScriptedResponse> = {}): this {
    const response = { status: 200, body: this.good(), cluster: null, leader: null, ...more }
    return this.take({ kind: 'answered', renewal, response })
  }

  fail({ renewal = this.last.renewal, why = 'refused', wasStale = false } = {}): this {
    return this.take({ kind: 'failed', renewal, failure: { why, wasStale } })
  }

  /** The body of a successful response to the last renewal. */
  good(validForMs = 2990): unknown {
    const { body } = this.last
    if (isRecord(body) && Array.isArray(body['sessions'])) {
      return { renewed: body['sessions'].map((session: unknown) => ({ session, validForMs })), gone: [] }
    }
    return { lock: 'x', token: isRecord(body) ? body['token'] : 0, ttlMs: 3000, validForMs }
  }

  get last(): Sent {
    const last = this.sent.at(-1)
    if (last === undefined) throw new Error('nothing was sent')
    return last
  }

  get lost(): readonly number[] {
    return this.messages.flatMap((news) => (news.kind === 'lost' ? [news.id] : []))
  }
}

interface HoldOptions {
  readonly what: LeaseName
  readonly ttlMs: number
  readonly validForMs: number
  readonly onLost: OnLost
}

interface ScriptedResponse {
  readonly renewal: number
  readonly status: number
  readonly body: unknown
  readonly cluster: string | null
  readonly leader: string | null
}

export function lock(token: number): LeaseName {
  return { kind: 'lock', lock: `lock ${token}`, token }
}

export function session(id: number): LeaseName {
  return { kind: 'session', session: `s-${id}` }
}

/** The sessions or the token that a renewal request names. */
export function namesIn({ path, body }: Pick<Sent, 'path' | 'body'>): readonly string[] {
  if (!isRecord(body)) return [path]
  return Array.isArray(body['sessions']) ? body['sessions'].map(String) : [`token ${String(body['token'])}`]
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
