// Measures what it costs to start a group of partitions, and to change the workers of a running one. Each worker has its
// own client, but all share this process, so their computations take turns on one thread. Each `--build` has its own
// cluster and client library. A heartbeat worker makes the calls of the Python, Go and Java clients, whose plans the
// nodes compute.
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Static } from 'typebox'
import type { Heartbeat } from '../src/api/workers.ts'
import type * as clientLibrary from '../src/client/index.ts'
import { seconds } from './acquire-release.ts'
import type { Build } from './builds.ts'
import { BenchCluster, cpuSecondsOf } from './cluster.ts'
import { Connection } from './connection.ts'
import type { Collector, Figures } from './report.ts'
import type { Settings } from './settings.ts'

interface Load {
  readonly kind: 'Node.js' | 'heartbeat'
  readonly workers: number
  readonly partitions: number
  /** Whether workers leave and join after the start. */
  readonly hasChanges?: true
}

const loads: readonly Load[] = [
  { kind: 'Node.js', workers: 4, partitions: 200 },
  { kind: 'Node.js', workers: 40, partitions: 2000 },
  { kind: 'Node.js', workers: 50, partitions: 1000, hasChanges: true },
  { kind: 'heartbeat', workers: 10, partitions: 100 },
  { kind: 'heartbeat', workers: 100, partitions: 1000 },
]
/** A balanced group has settled if no work has started for this long. */
const quietMs = 1000

interface Deployment {
  readonly build: Build
  readonly cluster: BenchCluster
  readonly library: typeof clientLibrary
}

interface Worker {
  /** The number of partitions whose work is running. */
  readonly running: () => number
  readonly stop: () => Promise<unknown>
}

interface WorkerSetup {
  readonly group: string
  readonly partitions: number
  readonly onStart: () => void
}

export async function measurePartitions({ builds, rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  const deployments: Deployment[] = []
  try {
    for (const build of builds) {
      // Users import the bundle. From separate modules, the renewal threads of 40 clients would need 2 s more to start.
      const library = await import(pathToFileURL(join(build.directory, 'build/bundled/lib/client.mjs')).href)
      deployments.push({ build, library, cluster: await BenchCluster.start(3, { build }) })
    }
    for (const load of loads.filter((each) => isWanted(nameOf(each))))
      for (let round = 0; round < rounds; round++)
        for (const deployment of round % 2 === 0 ? deployments : deployments.toReversed())
          await measureLoad(load, deployment, collector)
  } finally {
    for (const { cluster } of deployments) await cluster[Symbol.asyncDispose]()
  }
}

function nameOf({ kind, workers, partitions }: Load): string {
  return `${workers} ${kind} workers with ${partitions} partitions`
}

async function measureLoad(load: Load, deployment: Deployment, collector: Collector): Promise<void> {
  const group = new Group(load, deployment)
  const measure = async (name: string, change: () => unknown): Promise<void> =>
    collector.add(`${nameOf(load)}, ${name}, ${deployment.build.name}`, await group.measure(change))
  try {
    await measure('all start', () => group.join(load.workers))
    if (load.hasChanges !== true) return
    await measure('one leaves', () => group.leave(1))
    await measure('one joins', () => group.join(1))
    await measure('ten leave', () => group.leave(10))
    await measure('ten join', () => group.join(10))
  } finally {
    await group.leave(load.workers)
  }
}

class Group {
  readonly #name = crypto.randomUUID()
  readonly #load: Load
  readonly #deployment: Deployment
  readonly #workers: Worker[] = []
  #starts = 0
  #lastStartAt = 0

  constructor(load: Load, deployment: Deployment) {
    this.#load = load
    this.#deployment = deployment
  }

  join(count: number): void {
    const { kind, partitions } = this.#load
    const startWorker = kind === 'Node.js' ? startNodeWorker : startHeartbeatWorker
    const onStart = (): void => {
      this.#starts++
      this.#lastStartAt = performance.now()
    }
    for (let joined = 0; joined < count; joined++)
      this.#workers.push(startWorker(this.#deployment, { group: this.#name, partitions, onStart }))
  }

  async leave(count: number): Promise<void> {
    await Promise.all(this.#workers.splice(0, count).map((worker) => worker.stop()))
  }

  async measure(change: () => unknown): Promise<Figures> {
    const from = performance.now()
    const cpuBefore = process.cpuUsage()
    const nodeSecondsBefore = this.#nodeSeconds()
    this.#starts = 0
    await change()
    while (!this.#isSettled()) {
      if (performance.now() - from > 120_000) throw new Error(`${nameOf(this.#load)} did not settle`)
      await seconds(0.05)
    }
    const { user, system } = process.cpuUsage(cpuBefore)
    return {
      'until settled': [this.#lastStartAt - from, 'ms'],
      'starts of work': [this.#starts, ''],
      'CPU of all workers': [(user + system) / 1000, 'ms'],
      'CPU of all nodes': [(this.#nodeSeconds() - nodeSecondsBefore) * 1000, 'ms'],
    }
  }

  #isSettled(): boolean {
    const counts = this.#workers.map((worker) => worker.running())
    const isBalanced = Math.max(...counts) - Math.min(...counts) <= 1
    const isComplete = counts.reduce((a, b) => a + b) === this.#load.partitions
    return isBalanced && isComplete && performance.now() - this.#lastStartAt > quietMs
  }

  #nodeSeconds(): number {
    return this.#deployment.cluster.nodes.reduce((sum, node) => sum + cpuSecondsOf(node.process.pid), 0)
  }
}

function startNodeWorker({ cluster, library }: Deployment, { group, partitions, onStart }: WorkerSetup): Worker {
  const endpoints = cluster.nodes.map(({ http }) => `http://${http.host}:${http.port}`)
  const client = new library.LockClient({ endpoints })
  let running = 0
  client.partitions(group, partitions, async ({ signal }) => {
    onStart()
    running++
    if (!signal.aborted) await once(signal, 'abort')
    running--
  })
  return { running: () => running, stop: () => client.close() }
}

function startHeartbeatWorker({ cluster }: Deployment, { group, partitions, onStart }: WorkerSetup): Worker {
  let running: readonly number[] = []
  let isStopped = false
  const work = async (): Promise<void> => {
    const connection = new Connection((await cluster.leader()).http)
    const post = async (path: string, body: object) => {
      const response = await connection.post(path, JSON.stringify(body))
      if (response.status >= 300) throw new Error(`${path}: ${response.status} ${response.body}`)
      return JSON.parse(response.body)
    }
    const { session } = await post('/v1/sessions', { ttlMs: 30_000 })
    let stopped: readonly number[] = []
    while (!isStopped) {
      const report = { session, count: partitions, running, stopped }
      const response: Static<typeof Heartbeat> = await post(`/v1/partitions/${group}/heartbeat`, report)
      const tokensTo = (action: 'run' | 'stop'): readonly number[] =>
        response.partitions.filter((grant) => grant.action === action).map(({ token }) => token)
      for (const token of tokensTo('run')) if (!running.includes(token)) onStart()
      running = tokensTo('run')
      stopped = tokensTo('stop')
      if (stopped.length === 0) await seconds(response.askInMs / 1000)
    }
    await post(`/v1/partitions/${group}/heartbeat`, { session, count: partitions, stopped: running, leaving: true })
    connection.close()
  }
  const ended = work()
  const stop = (): Promise<void> => {
    isStopped = true
    return ended
  }
  return { running: () => running.length, stop }
}
