// What one cluster cell works with: the nodes, an operator, and one client in an adapter process of its own.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { Adapter, Channel } from '../adapter-process.ts'
import type { Feature, Report, Start } from '../protocol.ts'
import { Balancer } from './balancer.ts'
import { replaceFile } from './deployment.ts'
import type { Deployment, Route } from './deployment.ts'
import { longTtlMs, Operator } from './operator.ts'

export interface ClusterCell {
  readonly needs: readonly Feature[]
  /** The only route on which the cell runs. The default is all. */
  readonly route?: Route
  /** The cell kills or freezes nodes, so no other cell runs on its cluster meanwhile. */
  readonly failsNodes?: true
  readonly play: (scene: Scene) => Promise<void>
}

export type ClusterCells = Readonly<Record<string, ClusterCell>>

export class Scene implements Disposable {
  readonly deployment: Deployment
  readonly adapter: Adapter
  readonly operator: Operator
  /** The cell's lock. The names of its further locks start with this one. */
  readonly lock = `cells/${randomUUID()}`
  readonly #balancer: Balancer | null
  #credentials: Pick<Start, 'key' | 'keyFile'>
  #calls = 0

  private constructor(deployment: Deployment, adapter: Adapter, balancer: Balancer | null) {
    this.deployment = deployment
    this.adapter = adapter
    this.operator = new Operator(deployment)
    this.#balancer = balancer
    this.#credentials = { key: deployment.clientKey }
  }

  static async open(deployment: Deployment, adapter: Adapter): Promise<Scene> {
    if (deployment.route !== 'gateway') return new Scene(deployment, adapter, null)
    // The gateway prefers the leader, so that its failure hits all calls and streams of the client.
    const leader = await deployment.leader()
    const chooseNode = (): string => (deployment.isRunning(leader) ? leader.url : deployment.url)
    return new Scene(deployment, adapter, await Balancer.open(deployment.identity, chooseNode))
  }

  get balancer(): Balancer {
    if (this.#balancer === null) throw new Error('this route has no gateway')
    return this.#balancer
  }

  /** Gives the client a key that no other cell uses. It must precede the first call. */
  async useOwnKey(): Promise<string> {
    const key = await this.deployment.addKey()
    this.#credentials = { key }
    return key
  }

  /** Writes the client's key file. The first use must precede the first call. */
  writeKeyFile(key: string): void {
    const keyFile = this.#credentials.keyFile ?? join(this.deployment.directory, randomUUID())
    replaceFile(keyFile, key)
    this.#credentials = { keyFile }
  }

  /** Starts a call of the client, by default for the cell's lock and with a TTL of an hour. */
  start(recipe: Start['recipe'], options: Partial<Start> = {}): Caller {
    const { deployment, lock } = this
    const ofNodes = deployment.nodes.map((node) => deployment.endpointOf(node))
    const endpoints = this.#balancer === null ? ofNodes : [this.#balancer.endpoint]
    const connection = { endpoint: endpoints[0] ?? '', endpoints, ...this.#credentials }
    const channel = this.adapter.channel(`call ${this.#calls++}`)
    channel.send({ command: 'start', recipe, lock, ttlMs: longTtlMs, mode: 'exclusive', ...connection, ...options })
    return new Caller(channel)
  }

  /** Starts `withLock`, and waits until its work runs. */
  async hold(options: Partial<Start> = {}): Promise<{ readonly holder: Caller; readonly token: number }> {
    const holder = this.start('withLock', options)
    const { token } = await holder.next('started')
    return { holder, token }
  }

  /** Pauses the client's process, so that it misses whatever happens meanwhile. */
  async whileStopped<Result>(action: () => Promise<Result>): Promise<Result> {
    this.adapter.signal('SIGSTOP')
    const result = await action()
    this.adapter.signal('SIGCONT')
    return result
  }

  [Symbol.dispose](): void {
    this.adapter.signal('SIGKILL')
    this.#balancer?.[Symbol.dispose]()
  }
}

/** One call of the client. Its steps throw if the adapter reports something else than they expect. */
export class Caller {
  readonly channel: Channel

  constructor(channel: Channel) {
    this.channel = channel
  }

  async next<Kind extends Report['report']>(kind: Kind): Promise<Extract<Report, { report: Kind }>> {
    const report = await this.channel.next()
    assert.equal(report.report, kind, `expected the report ${kind}, but got ${JSON.stringify(report)}`)
    return report as Extract<Report, { report: Kind }>
  }

  /** Checks the next report. Fields that are not given may have any value. */
  async expect(expected: Partial<Report>): Promise<void> {
    const report = await this.channel.next()
    assert.deepEqual(report, { ...report, ...expected })
  }

  async expectHeld(): Promise<void> {
    this.channel.send({ command: 'check' })
    await this.expect({ report: 'checked', held: true })
  }

  expectLoss(endedBy: string | null): Promise<void> {
    return this.expect({ report: 'stopped', code: 'lock_lost', endedBy })
  }

  /** Lets the work return, and expects the call to end with this code. */
  async finish(code: string | null = null): Promise<void> {
    this.channel.send({ command: 'return' })
    await this.expect({ report: 'settled', code })
  }

  /** Ends an observer, which must have nothing more to report. */
  async stop(): Promise<void> {
    this.channel.send({ command: 'stop' })
    await this.expect({ report: 'settled', code: null })
  }
}
