// One cell of the matrix while it runs: a client in the adapter, the proxy through which it reaches the node, and a
// rival that waits for its lock. The steps throw if the client or the lock does not behave as they expect.
import assert from 'node:assert/strict'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { LossyProxy } from '../../support/proxies/lossy-proxy.ts'
import type { Fate } from '../matrix.ts'
import type { Channel } from './adapter-process.ts'
import type { Recipe, Report, Start } from './protocol.ts'

/** Cells wait for conditions, and a client on a busy machine may be seconds late without losing a lease this long. */
export const ttlMs = 20_000

export interface Testbed {
  readonly url: string
  /** The first key may hold and operate on every lock, and the second on none that a cell uses. */
  readonly keys: { readonly allowed: string; readonly denied: string }
}

export type Row = Pick<Start, 'recipe' | 'mode' | 'limit'>

interface CellParts {
  readonly testbed: Testbed
  readonly row: Row
  readonly lock: string
  readonly channel: Channel
  readonly proxy: LossyProxy
}

interface LockView {
  readonly holders: readonly { readonly token: number; readonly heldMs: number }[]
  readonly queueLength: number
}

interface RunView {
  readonly state: string
  readonly failures?: readonly { readonly counted: boolean }[]
}

export class Cell {
  readonly recipe: Recipe
  readonly testbed: Testbed
  readonly channel: Channel
  readonly proxy: LossyProxy
  readonly #row: Row
  readonly #lock: string
  readonly #tokens: number[] = []
  /** Resolves with the rival's token when the lock has passed to it. */
  rival: Promise<number> = Promise.resolve(0)

  constructor({ testbed, row, lock, channel, proxy }: CellParts) {
    this.recipe = row.recipe
    this.testbed = testbed
    this.channel = channel
    this.proxy = proxy
    this.#row = row
    this.#lock = lock
  }

  /** The token of the client's latest grant. */
  get token(): number {
    return this.#tokens.at(-1) ?? 0
  }

  start(options: Partial<Start> = {}): void {
    const connection = { endpoint: this.proxy.url, key: this.testbed.keys.allowed }
    this.channel.send({ command: 'start', lock: this.#lock, ttlMs, ...this.#row, ...connection, ...options })
  }

  /** Starts the recipe, waits until its work runs, and queues the rival. */
  async hold(options: Partial<Start> = {}): Promise<void> {
    this.start(options)
    await this.started()
    let hasPassed = false
    this.rival = this.operate('acquire', { ttlMs: 600_000, waitMs: 240_000 }).then(tokenIn)
    this.rival.then(() => (hasPassed = true)).catch(() => {})
    await this.until('the rival is queued', ({ queueLength }) => queueLength > 0 || hasPassed)
  }

  async started(): Promise<void> {
    const report = await this.channel.next()
    assert(report.report === 'started', `expected the work to start, but got ${JSON.stringify(report)}`)
    assert(report.token > this.token, 'each grant has a higher token')
    this.#tokens.push(report.token)
  }

  /** Checks the next report. Fields that are not given may have any value. */
  async expect(expected: Partial<Report>): Promise<void> {
    const report = await this.channel.next()
    assert.deepEqual(report, { ...report, ...expected })
  }

  async assertHeld(why: string): Promise<void> {
    assert.equal((await this.inspect()).holders[0]?.token, this.token, why)
  }

  /** Checks how the client's first grant has ended. A cell releases a lock that its client has kept. */
  async assertFate(expected: Fate): Promise<void> {
    const [token] = this.#tokens
    if (token === undefined) return assert.equal('never granted', expected)
    await this.rival
    const endedBy = (await this.operate('check', { token })).body['actualEndedBy']
    assert.equal(endedBy === 'session_closed' ? 'released' : endedBy, expected === 'kept' ? 'released' : expected)
  }

  /** Checks the recorded run of a `once` cell: whether it is done, and how many attempts it has used up. */
  async assertRun(expected: { isDone: boolean; failures: number }): Promise<void> {
    if (this.recipe !== 'once') return
    const [run] = (await this.#read<{ runs: readonly RunView[] }>('jobs')).runs
    const failures = run?.failures?.filter(({ counted }) => counted).length ?? 0
    assert.deepEqual({ isDone: run?.state === 'done', failures }, expected)
  }

  inspect(): Promise<LockView> {
    return this.#read('locks')
  }

  async until(what: string, condition: (lock: LockView) => boolean): Promise<void> {
    await until(what, async () => condition(await this.inspect()), 500)
  }

  operate(verb: string, body: object = {}) {
    return call(lockUrl(this.testbed.url, this.#lock, verb), { body, headers: this.#headers(), timeoutMs: 300_000 })
  }

  async #read<View>(kind: 'locks' | 'jobs'): Promise<View> {
    const url = `${this.testbed.url}/v1/${kind}/${encodeURIComponent(this.#lock)}`
    return (await call(url, { method: 'GET', headers: this.#headers() })).body as View
  }

  #headers(): Record<string, string> {
    return { authorization: `Bearer ${this.testbed.keys.allowed}` }
  }
}
