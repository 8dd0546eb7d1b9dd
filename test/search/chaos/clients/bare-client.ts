// A plain HTTP client that retries every call at random nodes until the outcome is known. It also imitates careless
// programs: it sends a request to two nodes at once, retries a release after the lock has a new holder, or never
// releases at all. It can also cancel a request, and then send a late duplicate of it.
import { setTimeout as pause } from 'node:timers/promises'
import { call } from '../../../support/processes/http-client.ts'
import type { HttpResponse, HttpCall } from '../../../support/processes/http-client.ts'
import type { ChaosClientOptions } from './records.ts'
import { instant } from './instant.ts'

interface RetriedResponse extends HttpResponse {
  /** The time just before the attempt that got this response was sent. */
  readonly sentAt: number
  /** Whether an earlier attempt had an unknown outcome, so that a duplicate of the request may still be applied. */
  readonly hasCopies: boolean
}

interface BareClientOptions extends ChaosClientOptions {
  /** Added to every call, for a cluster that requires TLS or a key. */
  readonly callOptions?: HttpCall
  /** Enables cancellations. A cluster with access control does not remember those of an anonymous caller. */
  readonly mayCancel?: boolean
}

const ttlMs = 4000
/** How long to retry a call whose outcome is unknown. */
const retryForMs = 20_000
/** The response timeout, in addition to the time that the call may wait for a lock. */
const responseTimeoutMs = 3000

export class BareClient {
  readonly #setup: BareClientOptions
  #requests = 0
  /** The token of each lock's last known holder. */
  readonly #seen = new Map<string, number>()

  constructor(setup: BareClientOptions) {
    this.#setup = setup
  }

  async work(isOver: () => boolean): Promise<void> {
    const { random, locks, mayCancel = false } = this.#setup
    while (!isOver()) {
      const lock = random.pick(locks)
      if (random.chance(0.3)) await this.#read(lock)
      else if (mayCancel && random.chance(0.1)) await this.#acquireAndCancel(lock)
      else await this.#use(lock)
      await pause(random.exponential(20))
    }
  }

  async #use(lock: string): Promise<void> {
    const { random } = this.#setup
    const token = await this.#acquire(lock)
    if (token === null) return
    await pause(random.exponential(10))
    if (random.chance(0.1) && !(await this.#renew(lock, token))) return
    // Sometimes skip the release, so that the lock expires.
    if (random.chance(0.02)) return
    await this.#release(lock, token)
    if (random.chance(0.1)) await pause(random.between(0, 500)).then(() => this.#release(lock, token))
  }

  /** Reads the lock's holder or, half of the time, checks whether the last known token is still valid. */
  async #read(lock: string): Promise<void> {
    const { random, tell } = this.#setup
    const call = this.#nextName()
    const token = random.chance(0.5) ? this.#seen.get(lock) : undefined
    tell({ kind: 'reads', call, lock })
    const response = await (token === undefined
      ? this.#callWithRetries(`/v1/locks/${lock}`, { method: 'GET' })
      : this.#callWithRetries(`/v1/locks/${lock}/check`, { body: { token } }))
    if (response === null || !this.#isExpected(response, [200])) return
    const [holder] = response.body['holders'] as readonly { readonly token: number }[]
    if (holder !== undefined) this.#seen.set(lock, holder.token)
    // The model cannot express a lock that is taken although it shows no holder.
    if ('unclaimedCount' in response.body || response.body['endedBy'] === 'unclaimed') return
    if (token === undefined) tell({ kind: 'read', call, holder: holder?.token ?? null })
    else tell({ kind: 'checked', call, token, valid: response.body['valid'] === true })
  }

  /** Returns the token; null if the lock was not granted or the outcome is unknown. */
  async #acquire(lock: string): Promise<number | null> {
    const { random, tell } = this.#setup
    const requestId = this.#nextName()
    const waitMs = random.pick([0, 500, 2000])
    const ask = async (): Promise<'refused' | 'unknown' | number> => {
      const response = await this.#callWithRetries(
        `/v1/locks/${lock}/acquire`,
        { body: { requestId, ttlMs, waitMs } },
        waitMs,
      )
      // 409: an attempt whose response was lost got the lock, and it was released before the retry arrived. 429: too
      // many attempts of this request are still in flight.
      if (response === null || !this.#isExpected(response, [200, 409, 423, 429])) return 'unknown'
      if (response.status === 423 && !response.hasCopies) return 'refused'
      if (response.status !== 200) return 'unknown'
      const { token, validForMs } = response.body as { readonly token: number; readonly validForMs: number }
      tell({ kind: 'granted', call: requestId, token, until: response.sentAt + validForMs })
      return token
    }
    tell({ kind: 'asks', call: requestId, lock })
    const asked = random.chance(0.1) ? [ask(), ask()] : [ask()]
    const granted = await Promise.any(asked.map(async (said) => tokenOf(await said))).catch(() => null)
    if (granted !== null) return granted
    if ((await Promise.all(asked)).every((said) => said === 'refused')) tell({ kind: 'refused', call: requestId })
    return null
  }

  /** Cancels an acquire at any stage: before it has arrived, while it waits, or after it was granted. */
  async #acquireAndCancel(lock: string): Promise<void> {
    const { random, tell } = this.#setup
    const requestId = this.#nextName()
    const acquiring = this.#sendUnwantedAcquire(lock, requestId)
    await pause(random.exponential(10))
    tell({ kind: 'cancels', call: requestId, lock })
    const response = await this.#callWithRetries(`/v1/locks/${lock}/requests/${requestId}`, { method: 'DELETE' })
    const isAcknowledged = response !== null && this.#isExpected(response, [200])
    if (isAcknowledged) tell({ kind: 'canceled', call: requestId })
    await acquiring
    if (isAcknowledged) await this.#sendUnwantedAcquire(lock, requestId)
  }

  /** Sends one attempt of a request that the client cancels. It records a grant, but never relies on it. */
  async #sendUnwantedAcquire(lock: string, requestId: string): Promise<void> {
    const { endpoints, random, callOptions, tell } = this.#setup
    const waitMs = 500
    const url = `${random.pick(endpoints)}/v1/locks/${lock}/acquire`
    const request = { ...callOptions, body: { requestId, ttlMs, waitMs }, timeoutMs: waitMs + responseTimeoutMs }
    tell({ kind: 'asks', call: requestId, lock })
    // Without a response, the outcome stays unknown.
    const response = await call(url, request).catch(() => null)
    if (response === null || !this.#isExpected(response, [200, 409, 423, 503])) return
    if (response.status === 200)
      tell({ kind: 'granted', call: requestId, token: Number(response.body['token']), until: 0 })
  }

  /** Renews a few times. Returns whether the client still has the lock. */
  async #renew(lock: string, token: number): Promise<boolean> {
    const { random, tell } = this.#setup
    for (let renewals = random.whole(1, 4); renewals > 0; renewals--) {
      await pause(random.between(0, ttlMs / 3))
      const response = await this.#callWithRetries(`/v1/locks/${lock}/renew`, { body: { token, ttlMs } })
      if (response === null || !this.#isExpected(response, [200, 412])) return false
      if (response.status === 412) {
        this.#recordEnd(token, response)
        return false
      }
      tell({ kind: 'counts', token, until: response.sentAt + Number(response.body['validForMs']) })
    }
    return true
  }

  async #release(lock: string, token: number): Promise<void> {
    const { tell } = this.#setup
    tell({ kind: 'releases', lock, token })
    const response = await this.#callWithRetries(`/v1/locks/${lock}/release`, { body: { token } })
    if (response === null || !this.#isExpected(response, [200, 412])) return
    if (response.status === 200) tell({ kind: 'released', token })
    else this.#recordEnd(token, response)
  }

  #recordEnd(token: number, { body, text }: HttpResponse): void {
    this.#setup.tell({ kind: 'over', token, endedBy: String(body['endedBy']), why: text })
  }

  /** Retries a call until its outcome is known. Returns null on timeout. */
  async #callWithRetries(path: string, asked: HttpCall, waitMs = 0): Promise<RetriedResponse | null> {
    const { endpoints, random, callOptions } = this.#setup
    let hasCopies = false
    for (const givenUpAt = instant() + retryForMs; instant() < givenUpAt; await pause(random.between(10, 100))) {
      const sentAt = instant()
      try {
        const response = await call(`${random.pick(endpoints)}${path}`, {
          ...callOptions,
          ...asked,
          timeoutMs: waitMs + responseTimeoutMs,
        })
        if (response.status !== 503) return { ...response, sentAt, hasCopies }
        hasCopies ||= response.body['code'] === 'outcome_unknown'
      } catch (error) {
        hasCopies ||= !(error instanceof Error && 'code' in error && error.code === 'ECONNREFUSED')
      }
    }
    return null
  }

  #isExpected({ status, text }: HttpResponse, expected: readonly number[]): boolean {
    if (expected.includes(status)) return true
    this.#setup.tell({ kind: 'strange', what: `an answer with status ${status}: ${text}` })
    return false
  }

  /** A unique name of at least 16 characters. */
  #nextName(): string {
    return `${this.#setup.name}-${process.pid}-${String(++this.#requests).padStart(12, '0')}`
  }
}

function tokenOf(said: number | string): number {
  if (typeof said === 'number') return said
  throw new Error(`no token, but ${said}`)
}
