// Measures what a fleet of idle holders costs the nodes: Go clients of one identity with one lock each, the default TTL,
// TLS and a key. The fleet goes through a revocation, a transfer of leadership and the death of the leader. Each `--build`
// runs with its own client library.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { createKey } from '../src/access/access-keys.ts'
import { fromRoot } from '../test/support/checkout.ts'
import { call, callCluster, lockUrl } from '../test/support/processes/http-client.ts'
import { until } from '../test/support/processes/process-cluster.ts'
import { seconds } from './acquire-release.ts'
import type { Build } from './builds.ts'
import { BenchCluster, cpuSecondsOf, metricIn } from './cluster.ts'
import type { Node } from './cluster.ts'
import { writeCredentials } from './credentials.ts'
import { residentMemory } from './node-stats.ts'
import type { HolderLoad } from './peers/holder-burst.ts'
import { installProgram, startProgram } from './peers/programs.ts'
import type { ProgramProcess } from './peers/programs.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'
import { withoutTypes } from './without-types.ts'

const program = { kind: 'holder', language: 'Go' } as const
const load = { prefix: 'bench/idle', intervalMs: 10, ttlMs: 30_000, hasClientPerLock: true }
/** A client opens its notice stream after it has held a lock for a second. */
const settleSeconds = 3

export async function measureIdleHolders(settings: Settings, collector: Collector): Promise<void> {
  for (const build of settings.builds) installProgram(program, build)
  for (let round = 0; round < settings.rounds; round++) {
    const builds = round % 2 === 0 ? settings.builds : settings.builds.toReversed()
    for (const build of builds) await measureRound(build, settings, collector)
  }
}

async function measureRound(build: Build, { locks, loadSeconds }: Settings, collector: Collector): Promise<void> {
  await using nodes = await Nodes.start(build)
  using fleet = new Fleet(build, { locks, variables: nodes.variables })
  await fleet.allGranted
  await seconds(settleSeconds)
  const phases: Readonly<Record<string, () => Promise<Figures | void>>> = {
    idle: async () => {},
    revocation: async () => {
      const lost = fleet.nextLoss()
      const revokedAt = performance.now()
      await nodes.revoke(`${load.prefix}/0`)
      await lost
      return { 'holder told after': [performance.now() - revokedAt, 'ms'] }
    },
    transfer: () => nodes.transferLeadership(),
    'leader killed': () => nodes.killLeader(),
  }
  for (const [phase, begin] of Object.entries(phases)) {
    const lossesBefore = fleet.losses
    const endSample = await nodes.beginSample()
    const [own] = await Promise.all([begin(), seconds(loadSeconds)])
    const lost: Figures = { 'lost leases': [fleet.losses - lossesBefore, ''] }
    collector.add(`${locks} holders, ${phase}, ${build.name}`, { ...lost, ...(await endSample()), ...own })
  }
}

/** One process with all the clients. */
class Fleet implements Disposable {
  readonly allGranted: Promise<void>
  losses = 0
  readonly #process: ProgramProcess
  #onLoss = (): void => {}

  constructor(build: Build, { locks, variables }: { locks: number; variables: Readonly<Record<string, string>> }) {
    this.#process = startProgram(program, [JSON.stringify({ ...load, locks } satisfies HolderLoad)], {
      build,
      variables,
    })
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.allGranted = promise
    this.#process.once('exit', () => reject(new Error('the holders have exited')))
    let grants = 0
    createInterface(this.#process.stdout).on('line', (line) => {
      if (line === 'lost') {
        this.losses++
        this.#onLoss()
      } else if (++grants === locks) resolve()
    })
  }

  nextLoss(): Promise<void> {
    return new Promise((resolve) => (this.#onLoss = resolve))
  }

  [Symbol.dispose](): void {
    if (!this.#process.kill('SIGKILL')) throw new Error('the holders have exited')
  }
}

/** The cluster and its operator. */
class Nodes implements AsyncDisposable {
  /** The environment of the holders. */
  readonly variables: Readonly<Record<string, string>>
  readonly #cluster: BenchCluster
  readonly #headers: Readonly<Record<string, string>>

  private constructor(cluster: BenchCluster, operatorKey: string, variables: Readonly<Record<string, string>>) {
    this.#cluster = cluster
    this.#headers = { authorization: `Bearer ${operatorKey}` }
    this.variables = variables
  }

  static async start(build: Build): Promise<Nodes> {
    const { key: holderKey, ...holder } = createKey()
    const { key: operatorKey, ...operator } = createKey()
    const { tlsFlags, accessFile, caFile } = await writeCredentials({
      fleet: { hold: ['bench/'], keys: [holder] },
      operator: { administer: true, keys: [operator] },
    })
    const flags = [...tlsFlags, '--access-file', accessFile]
    const preload = pathToFileURL(withoutTypes(fromRoot('bench/connection-probe.ts'))).href
    const cluster = await BenchCluster.start(3, { build, flags, preload, advertisesHttps: true })
    const endpoints = cluster.nodes.map(({ http }) => `https://${http.host}:${http.port}`).join()
    const variables = { HOLDFAST_ENDPOINTS: endpoints, HOLDFAST_CA_FILE: caFile, HOLDFAST_KEY: holderKey }
    return new Nodes(cluster, operatorKey, variables)
  }

  async revoke(lock: string): Promise<void> {
    await this.#post(lockUrl(urlOf(await this.#leader()), lock, 'revoke'))
  }

  async transferLeadership(): Promise<void> {
    await this.#post(`${urlOf(await this.#leader())}/v1/cluster/transfer`)
  }

  async killLeader(): Promise<void> {
    await this.#cluster.end(await this.#leader(), 'SIGKILL')
  }

  /** The returned function reports on the nodes that are still running then. */
  async beginSample(): Promise<() => Promise<Figures>> {
    await Promise.all(this.#running.map(takeAcceptTimes))
    const cpuBefore = new Map(this.#running.map((node) => [node, cpuSecondsOf(node.process.pid)]))
    const startedAt = performance.now()
    return async () => {
      const nodes = this.#running
      const cpuSeconds = sum(nodes.map((node) => cpuSecondsOf(node.process.pid) - (cpuBefore.get(node) ?? 0)))
      const elapsedSeconds = (performance.now() - startedAt) / 1000
      const acceptedAt = (await Promise.all(nodes.map(takeAcceptTimes))).flat()
      const streams = await Promise.all(nodes.map((node) => this.#countStreams(node)))
      return {
        'CPU of all nodes': [(100 * cpuSeconds) / elapsedSeconds, '% of a core'],
        'memory of all nodes': [sum(nodes.map((node) => residentMemory(node).nowMiB)), 'MiB'],
        'new connections': [acceptedAt.length, ''],
        'most in one second': [mostInOneSecond(acceptedAt), ''],
        'notice streams': [sum(streams), ''],
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cluster[Symbol.asyncDispose]()
  }

  get #running(): readonly Node[] {
    return this.#cluster.nodes.filter(({ process }) => process.exitCode === null && process.signalCode === null)
  }

  #leader(): Promise<Node> {
    return until('a leader is known', async () => {
      const [any] = this.#running
      const view = any && (await call(`${urlOf(any)}/v1/cluster`, { method: 'GET', headers: this.#headers }))
      return this.#running.find(({ id }) => id === view?.body['leader']) ?? null
    })
  }

  /** A release without notice streams lacks the metric. */
  async #countStreams(node: Node): Promise<number> {
    const response = await fetch(`${urlOf(node)}/metrics`, { headers: this.#headers })
    return metricIn(await response.text(), 'holdfast_notice_streams') || 0
  }

  async #post(url: string): Promise<void> {
    const { status, body } = await callCluster(url, { body: {}, headers: this.#headers, retryOn: ['no_leader'] })
    if (status !== 200) throw new Error(`${url} has failed: ${JSON.stringify(body)}`)
  }
}

function urlOf({ http }: Node): string {
  return `http://${http.host}:${http.port}`
}

/** See connection-probe.ts. */
async function takeAcceptTimes({ process }: Node): Promise<readonly number[]> {
  process.send('take')
  const [times] = await once(process, 'message')
  return times
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function mostInOneSecond(timesMs: readonly number[]): number {
  const countFrom = (startMs: number): number => timesMs.filter((ms) => ms >= startMs && ms < startMs + 1000).length
  return Math.max(0, ...timesMs.map(countFrom))
}
