// A client that uses plain HTTP and narrates every response. It talks to a single node, so in a network partition it is
// on that node's side. A client for production must follow all the rules in docs/guides/writing-a-client.md.
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { narrate } from './narration.js'

/**
 * @typedef {object} Response
 * @property {number} status
 * @property {{ lock?: string, token?: number, validForMs?: number, code?: string }} body
 * @property {number} sentAt When the request was sent, by `performance.now()`.
 * @property {number} receivedAt When the response arrived, by the same clock.
 */

const renewalIntervalMs = 1000
const retryDelayMs = 500
/** A holder stops this long before its deadline, so that its work has time to end. */
const safetyMarginMs = 500

export class Client {
  #label
  #url

  /**
   * @param {string} name
   * @param {{ id: string, url: string }} node
   */
  constructor(name, node) {
    this.#label = `${name} at ${node.id}`
    this.#url = node.url
  }

  /**
   * Sends one acquire.
   * @param {string} lock
   * @param {{ ttlMs: number, waitMs?: number, requestId?: string }} options
   * @returns {Promise<Response>}
   */
  acquire(lock, options) {
    return this.#post({ lock, action: 'acquire', body: options })
  }

  /**
   * Retries an acquire while the node responds with 503. All attempts have one request ID, so at most one takes effect.
   * @param {string} lock
   * @param {{ ttlMs: number, waitMs: number }} options
   * @returns {Promise<Response>}
   */
  async acquireWithRetries(lock, options) {
    const requestId = randomUUID()
    const giveUpAt = performance.now() + options.waitMs
    for (;;) {
      const response = await this.acquire(lock, { requestId, ...options })
      if (response.status !== 503 || performance.now() > giveUpAt) return response
      await sleep(retryDelayMs)
    }
  }

  /**
   * @param {Response} grant
   * @param {AbortSignal} [signal]
   * @returns {Promise<Response>}
   */
  renew(grant, signal) {
    const { lock, token } = grant.body
    return this.#post({ lock, action: 'renew', body: { token }, signal })
  }

  /**
   * @param {Response} grant
   * @returns {Promise<Response>}
   */
  release(grant) {
    const { lock, token } = grant.body
    return this.#post({ lock, action: 'release', body: { token } })
  }

  /**
   * Holds a lock for as long as its renewals succeed in time. The holder needs no message to learn that it must stop,
   * only its own clock.
   * @param {Response} grant The grant, or its latest renewal.
   * @returns {Promise<{ stoppedAt: number, deadline: number }>}
   */
  async holdUntilLost(grant) {
    let deadline = deadlineOf(grant)
    for (;;) {
      const renewal = await this.#renewBefore(grant, deadline - safetyMarginMs)
      if (renewal === null) break
      deadline = deadlineOf(renewal)
    }
    const stoppedAt = performance.now()
    narrate(this.#label, `stops working, ${Math.round(deadline - stoppedAt)} ms before the deadline of the lease`)
    return { stoppedAt, deadline }
  }

  /**
   * Tries to renew a lock at intervals.
   * @param {Response} grant
   * @param {number} stopAt
   * @returns {Promise<Response | null>} The successful renewal, or null if there is none by `stopAt`.
   */
  async #renewBefore(grant, stopAt) {
    const remainingMs = Math.max(0, Math.floor(stopAt - performance.now()))
    const signal = AbortSignal.timeout(remainingMs)
    try {
      for (;;) {
        await sleep(renewalIntervalMs, undefined, { signal })
        const response = await this.renew(grant, signal)
        if (response.status === 200) return response
        if (response.body.code === 'token_stale') return null
      }
    } catch (error) {
      if (signal.aborted) return null
      throw error
    }
  }

  /**
   * @param {{ lock: string, action: string, body: object, signal?: AbortSignal }} request
   * @returns {Promise<Response>}
   */
  async #post({ lock, action, body, signal }) {
    const sentAt = performance.now()
    const response = await fetch(`${this.#url}/v1/locks/${lock}/${action}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
      signal,
    })
    const result = await response.json()
    const outcome = response.ok ? `token ${result.token}` : result.code
    narrate(this.#label, `${action} ${lock}: ${response.status} ${outcome}`)
    return { status: response.status, body: result, sentAt, receivedAt: performance.now() }
  }
}

/**
 * A lease counts from the moment when its request was sent, because the response may have been delayed.
 * @param {Response} response
 * @returns {number}
 */
function deadlineOf({ sentAt, body }) {
  return sentAt + body.validForMs
}
