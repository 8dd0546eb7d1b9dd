// The cell's own requests about locks, which bypass the client under test.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { lockUrl, tokenIn } from '../../../support/processes/http-client.ts'
import type { HttpResponse } from '../../../support/processes/http-client.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { Deployment } from './deployment.ts'

/** No regular renewal of such a lease falls within a cell, so a holder can learn of its end only from a hint. */
export const longTtlMs = 3_600_000

interface HolderView {
  readonly token: number
  readonly heldMs: number
  readonly session: string | null
  readonly metadata: unknown
}

interface SessionView {
  readonly session: string
  readonly ttlMs: number
}

interface LockView {
  readonly holders: readonly HolderView[]
  readonly queue: readonly { readonly session: string | null; readonly waitedMs: number }[]
  readonly queueLength: number
  readonly severalCount?: number
}

export class Operator {
  readonly #deployment: Deployment

  constructor(deployment: Deployment) {
    this.#deployment = deployment
  }

  /** Acquires a lock, and returns its token. */
  async acquire(lock: string, options: object = {}): Promise<number> {
    return tokenIn(await this.#post(lock, 'acquire', { ttlMs: longTtlMs, ...options }))
  }

  /** Joins the queue of a lock. The result's `token` resolves when the lock is granted. */
  async enqueue(lock: string, options: object = {}): Promise<{ readonly token: Promise<number> }> {
    const before = (await this.inspect(lock)).queueLength
    const token = this.acquire(lock, { waitMs: 240_000, ...options })
    // A cell that has failed does not wait for the grant.
    token.catch(() => {})
    await this.untilQueued(lock, before + 1)
    return { token }
  }

  async send(verb: 'release' | 'revoke' | 'break' | 'proclaim', lock: string, body: object): Promise<void> {
    const { status, text } = await this.#post(lock, verb, body)
    assert.equal(status, 200, `${verb}: ${text}`)
  }

  async endSession(session: string, how: 'force' | 'revoke'): Promise<void> {
    const { status, text } = await this.#deployment.call(`/v1/sessions/${session}?${how}=true`, { method: 'DELETE' })
    assert(status < 300, `${how}: ${text}`)
  }

  inspect(lock: string): Promise<LockView> {
    return this.#get(`/v1/locks/${encodeURIComponent(lock)}`)
  }

  /** The open sessions of all cells on the cluster. */
  async sessions(): Promise<readonly SessionView[]> {
    return (await this.#get<{ sessions: readonly SessionView[] }>('/v1/sessions?limit=1000')).sessions
  }

  async isOpen(session: string): Promise<boolean> {
    return (await this.sessions()).some((each) => each.session === session)
  }

  async metadataOf(lock: string): Promise<unknown> {
    const [holder] = (await this.inspect(lock)).holders
    assert(holder !== undefined, `${lock} is held`)
    return holder.metadata
  }

  /** Returns how a grant has ended, or undefined if it is held. */
  async endOf(lock: string, token: number): Promise<string | undefined> {
    return JSON.parse((await this.#post(lock, 'check', { token })).text).endedBy
  }

  async tokensOf(lock: string): Promise<readonly number[]> {
    return (await this.inspect(lock)).holders.map(({ token }) => token)
  }

  /** Waits until the lock has this many waiters, including multi-locks. */
  async untilQueued(lock: string, count = 1): Promise<void> {
    const hasWaiters = async (): Promise<boolean> => {
      const { queueLength, severalCount = 0 } = await this.inspect(lock)
      return queueLength + severalCount === count
    }
    await until(`${lock} has ${count} waiters`, hasWaiters, 200)
  }

  /** A client may release a lost lock in the background, after it has reported the end of the work. */
  async untilFree(lock: string): Promise<void> {
    await until(`${lock} is free`, async () => (await this.tokensOf(lock)).length === 0, 200)
  }

  /** Waits until the grant of a lock has grown older by this much. Throws if it ends. */
  async heldForAnother(lock: string, ms: number): Promise<void> {
    const [first] = (await this.inspect(lock)).holders
    assert(first !== undefined, `${lock} is held`)
    for (let leftMs = ms; leftMs > 0;) {
      await setTimeout(leftMs)
      const [holder] = (await this.inspect(lock)).holders
      assert(holder?.token === first.token, `${lock} is still held`)
      leftMs = first.heldMs + ms - holder.heldMs
    }
  }

  async #get<View>(path: string): Promise<View> {
    const { status, text } = await this.#deployment.call(path, { method: 'GET' })
    assert.equal(status, 200, text)
    return JSON.parse(text)
  }

  #post(lock: string, verb: string, body: object): Promise<HttpResponse> {
    return this.#deployment.call(lockUrl('', lock, verb), { body, timeoutMs: 300_000 })
  }
}
