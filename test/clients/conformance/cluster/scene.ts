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

interface SceneParts {
  readonly deployment: Deployment
  readonly adapter: Adapter
  readonly balancer: Balancer | null
  readonly startAdapter: () => Promise<Adapter>
}

export class Scene implements Disposable {
  readonly deployment: Deployment
  readonly adapter: Adapter
  readonly operator: Operator
  /** The cell's lock. The names of its further locks start with this one. */
  readonly lock = `cells/${randomUUID()}`
  readonly #balancer: Balancer | null
  readonly #startAdapter: () => Promise<Adapter>
  readonly #adapters: Adapter[]
  #credentials: Pick<Start, 'key' | 'keyFile'>
  #calls = 0

  private constructor({ deployment, adapter, balancer, startAdapter }: SceneParts) {
    this.deployment = deployment
    this.adapter = adapter
    this.operator = new Operator(deployment)
    this.#balancer = balancer
    this.#startAdapter = startAdapter
    this.#adapters = [adapter]
    this.#credentials = { key: deployment.clientKey }
  }

  static async open(deployment: Deployment, startAdapter: () => Promise<Adapter>): Promise<Scene> {
    const parts = { deployment, adapter: await startAdapter(), startAdapter }
    if (deployment.route !== 'gateway') return new Scene({ ...parts, balancer: null })
    // The gateway prefers the leader, so that its failure hits all calls and streams of the client.
    const leader = await deployment.leader()
    const chooseNode = (): string =>
      ([leader, ...deployment.nodes].find((node) => deployment.isRunning(node)) ?? leader).url
    return new Scene({ ...parts, balancer: await Balancer.open(deployment.identity, chooseNode) })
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

  /** Starts another process with a client of its own, which `start` accepts. */
  async addProcess(): Promise<Adapter> {
    const adapter = await this.#startAdapter()
    this.#adapters.push(adapter)
    return adapter
  }

  /** What all processes of the cell have written to stderr. */
  log(): string {
    return this.#adapters.map((adapter) => adapter.log()).join('\n')
  }

  /** Starts a call of the client, by default for the cell's lock and with a TTL of an hour. */
  start(recipe: Start['recipe'], options: Partial<Start> = {}, adapter = this.adapter): Caller {
    const { deployment, lock } = this
    const ofNodes = deployment.nodes.map((node) => deployment.endpointOf(node))
    const endpoints = this.#balancer === null ? ofNodes : [this.#balancer.endpoint]
    const connection = { endpoint: endpoints[0] ?? '', endpoints, ...this.#credentials }
    const channel = adapter.channel(`call ${this.#calls++}`)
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
    for (const adapter of this.#adapters) adapter.signal('SIGKILL')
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
    return asKind(await this.channel.next(), kind)
  }

  /** Checks the next report. Fields that are not given may have any value. */
  async expect(expected: Partial<Report>): Promise<void> {
    const report = await this.channel.next()
    assert.deepEqual(report, { ...report, ...expected })
  }

  /** Like `next`, but passes over the reports of the error handler, which an outage or a lost session may cause. */
  async nextAfterErrors<Kind extends Report['report']>(kind: Kind): Promise<Extract<Report, { report: Kind }>> {
    let report = await this.channel.next()
    while (report.report === 'error') report = await this.channel.next()
    return asKind(report, kind)
  }

  assertNoReport(why: string): void {
    assert.deepEqual(this.channel.unread(), [], `${why}, but got ${JSON.stringify(this.channel.unread())}`)
  }

  async expectHeld(held = true): Promise<void> {
    this.channel.send({ command: 'check' })
    await this.expect({ report: 'checked', held })
  }

  async setMetadata(metadata: Readonly<Record<string, unknown>>): Promise<void> {
    this.channel.send({ command: 'setMetadata', metadata })
    await this.expect({ report: 'updated', code: null })
  }

  expectLoss(endedBy: string | null): Promise<void> {
    return this.expect({ report: 'stopped', code: 'lock_lost', endedBy })
  }

  /** Lets the work return, and expects the call to end with this code. */
  async finish(code: string | null = null): Promise<void> {
    this.channel.send({ command: 'return' })
    await this.expect({ report: 'settled', code })
  }

  /** Ends a call without running work, which must have nothing more to report. */
  async stop(): Promise<void> {
    this.channel.send({ command: 'stop' })
    await this.expect({ report: 'settled', code: null })
  }
}

export function asKind<Kind extends Report['report']>(report: Report, kind: Kind): Extract<Report, { report: Kind }> {
  assert.equal(report.report, kind, `expected the report ${kind}, but got ${JSON.stringify(report)}`)
  return report as Extract<Report, { report: Kind }>
}
