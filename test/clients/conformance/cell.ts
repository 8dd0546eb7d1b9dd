// One cell of the matrix while it runs: a client in the adapter, the links through which it reaches the node, and a
// rival that waits for its lock. The steps throw if the client or the lock does not behave as they expect.
import assert from 'node:assert/strict'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import type { HttpCall } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { Fate } from '../recipe-matrix/matrix.ts'
import type { Adapter, Channel } from './adapter-process.ts'
import type { Link } from './link.ts'
import type { Report, Start } from './protocol.ts'

/** Cells wait for conditions, and a client on a busy machine may be seconds late without losing a lease this long. */
export const ttlMs = 20_000

export interface Testbed {
  readonly url: string
  readonly cluster: string
  readonly directory: string
  /** The first key may hold and operate on every lock, and the second on none that a cell uses. */
  readonly keys: { readonly allowed: string; readonly denied: string }
}

export type Row = Pick<Start, 'recipe' | 'mode' | 'limit' | 'session'>

interface CellParts {
  readonly testbed: Testbed
  readonly row: Row
  readonly lock: string
  readonly adapter: Adapter
  readonly links: readonly [Link, ...Link[]]
  /** The name of the cell in the adapter's protocol. The default is the name of the lock. */
  readonly name?: string
}

interface LockView {
  readonly holders: readonly HolderView[]
  readonly queueLength: number
  readonly queue: readonly { readonly waitedMs: number; readonly sequence: number }[]
}

interface HolderView {
  readonly token: number
  readonly heldMs: number
  readonly session: string | null
  readonly metadata?: unknown
}

interface RunView {
  readonly state: string
  readonly failures?: readonly { readonly counted: boolean }[]
}

interface Stop {
  /** The default is null, for a loss that no node can have explained. */
  readonly endedBy?: string | null
  /** A time of `performance.now()`. By default, the work must be told before the rival gets the lock. */
  readonly before?: number
}

export class Cell {
  readonly recipe: Start['recipe']
  readonly testbed: Testbed
  readonly channel: Channel
  readonly adapter: Adapter
  /** One link for each endpoint of the client, and the first of them. */
  readonly links: CellParts['links']
  readonly link: Link
  readonly #parts: CellParts
  readonly #row: Row
  readonly #lock: string
  readonly #tokens: number[] = []
  /** Resolves with the rival's token when the lock has passed to it. */
  rival: Promise<number> = Promise.resolve(0)

  constructor(parts: CellParts) {
    const { testbed, row, lock, adapter, links, name = lock } = parts
    this.#parts = parts
    this.recipe = row.recipe
    this.testbed = testbed
    this.channel = adapter.channel(name)
    this.adapter = adapter
    this.links = links
    this.link = links[0]
    this.#row = row
    this.#lock = lock
  }

  /** The token of the client's latest grant. */
  get token(): number {
    return this.#tokens.at(-1) ?? 0
  }

  get lock(): string {
    return this.#lock
  }

  /** Returns a cell for another lock of the same client and session. */
  neighbor(name: string, recipe = this.recipe): Cell {
    return new Cell({ ...this.#parts, row: { ...this.#row, recipe }, lock: `${this.#lock}/${name}` })
  }

  /** Returns a cell for another caller of the same lock. In the same adapter, it also has the same client. */
  contender(adapter = this.adapter, number = 1): Cell {
    return new Cell({ ...this.#parts, adapter, name: `${this.#lock} (contender ${number})` })
  }

  start(options: Partial<Start> = {}): void {
    const connection = {
      endpoint: this.link.url,
      endpoints: this.links.map(({ url }) => url),
      key: this.testbed.keys.allowed,
    }
    this.channel.send({ command: 'start', lock: this.#lock, ttlMs, ...this.#row, ...connection, ...options })
  }

  /** Starts the recipe, waits until its work runs, and queues the rival. */
  async hold(options: Partial<Start> = {}): Promise<void> {
    this.start(options)
    await this.started()
    await this.queueRival()
  }

  async queueRival(position = 1): Promise<void> {
    let hasPassed = false
    this.rival = this.operate('acquire', { ttlMs: 600_000, waitMs: 240_000 }).then(tokenIn)
    this.rival.then(() => (hasPassed = true)).catch(() => {})
    await this.until('the rival is queued', ({ queueLength }) => queueLength >= position || hasPassed)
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

  /** Waits until the grant is older than this, or has ended. */
  async heldFor(ms: number): Promise<void> {
    for (;;) {
      const [holder] = (await this.inspect()).holders
      if (holder?.token !== this.token || holder.heldMs > ms) return
      await setTimeout(Math.max(50, ms - holder.heldMs))
    }
  }

  /** Waits until the grant has grown older by this much, or has ended. */
  async heldForAnother(ms: number): Promise<void> {
    await this.heldFor(((await this.inspect()).holders[0]?.heldMs ?? 0) + ms)
  }

  /** Checks that the client still holds the lock after so long, and lets the work succeed. */
  async keepFor(ms: number): Promise<void> {
    await this.heldFor(ms)
    await this.assertHeld('the client has renewed the lock')
    this.channel.send({ command: 'check' })
    await this.expect({ report: 'checked', held: true })
    await this.succeed()
  }

  async succeed(): Promise<void> {
    this.channel.send({ command: 'return' })
    await this.expect({ report: 'settled', code: null })
    await this.assertRun({ isDone: true, failures: 0 })
  }

  /** Checks that the client tells the work to stop in time, without being asked. */
  async expectStop({ endedBy = null, before }: Stop = {}): Promise<void> {
    const late = before === undefined ? this.rival : reach(before)
    const report = await Promise.race([this.channel.next(), late.then(() => null)])
    const limit = before === undefined ? 'the rival gets the lock' : 'its deadline, less any safety margin'
    assert(report !== null, `the work must be told to stop before ${limit}`)
    assert.deepEqual(report, { ...report, report: 'stopped', code: 'lock_lost', endedBy })
  }

  /** Like `expectStop`, and then asks the client whether the lock is held. */
  async expectLoss(stop?: Stop): Promise<void> {
    await this.expectStop(stop)
    await this.expectNotHeld()
  }

  async expectNotHeld(): Promise<void> {
    this.channel.send({ command: 'check' })
    await this.expect({ report: 'checked', held: false })
  }

  /** Checks that the call ends with one of these codes. */
  async expectSettled(...codes: (string | null)[]): Promise<void> {
    const report = await this.channel.next()
    const isExpected = report.report === 'settled' && codes.includes(report.code)
    assert(
      isExpected,
      `expected the call to end with one of ${JSON.stringify(codes)}, but got ${JSON.stringify(report)}`,
    )
  }

  async assertHeld(why: string): Promise<void> {
    assert.equal((await this.inspect()).holders[0]?.token, this.token, why)
  }

  /** Checks how the client's first grant has ended. A cell releases a lock that its client has kept. */
  async assertFate(expected: Fate): Promise<void> {
    const [token] = this.#tokens
    if (token === undefined) return assert.equal('never granted', expected)
    await this.rival
    const endedBy = (await this.operate('check', { token })).body['endedBy']
    assert.equal(endedBy === 'session_closed' ? 'released' : endedBy, expected === 'kept' ? 'released' : expected)
  }

  /** Checks the recorded run of a job: whether it is done, and how many attempts it has used up. */
  async assertRun(expected: { isDone: boolean; failures: number }): Promise<void> {
    if (this.recipe !== 'once' && this.recipe !== 'schedule') return
    const [run] = (await this.read<{ runs: readonly RunView[] }>('jobs')).runs
    const failures = run?.failures?.filter(({ counted }) => counted).length ?? 0
    assert.deepEqual({ isDone: run?.state === 'done', failures }, expected)
  }

  inspect(): Promise<LockView> {
    return this.read('locks')
  }

  async until(what: string, condition: (lock: LockView) => boolean): Promise<void> {
    await until(what, async () => condition(await this.inspect()), 500)
  }

  operate(verb: string, body: object = {}) {
    return call(lockUrl(this.testbed.url, this.#lock, verb), { body, headers: this.#headers(), timeoutMs: 300_000 })
  }

  async whilePaused(during: () => Promise<void>): Promise<void> {
    const url = `${this.testbed.url}/v1/pauses`
    const headers = this.#headers()
    assert.equal((await call(url, { body: { scope: this.#lock }, headers })).status, 200)
    await during()
    await call(`${url}?scope=${encodeURIComponent(this.#lock)}`, { method: 'DELETE', headers })
  }

  /** Makes any other call. */
  call(path: string, options: HttpCall) {
    return call(this.testbed.url + path, { headers: this.#headers(), ...options })
  }

  /** Makes a call about the cell's job or group. */
  post(kind: 'jobs' | 'partitions', verb: string, body: object = {}) {
    const url = `${this.testbed.url}/v1/${kind}/${encodeURIComponent(this.#lock)}/${verb}`
    return call(url, { body, headers: this.#headers() })
  }

  async read<View>(kind: 'locks' | 'jobs' | 'partitions'): Promise<View> {
    const url = `${this.testbed.url}/v1/${kind}/${encodeURIComponent(this.#lock)}`
    return (await call(url, { method: 'GET', headers: this.#headers() })).body as View
  }

  #headers(): Record<string, string> {
    return { authorization: `Bearer ${this.testbed.keys.allowed}` }
  }
}

/** Resolves at a time of `performance.now()`, but only after this process has read the reports that came before it. */
export async function reach(time: number): Promise<void> {
  await setTimeout(Math.max(0, time - performance.now()))
  await setImmediate()
}
