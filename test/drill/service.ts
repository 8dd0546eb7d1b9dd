// A service whose replicas share a job and a partition group, and the steps of its deployments.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { deathOf, environmentFor, holdfast, RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { call } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import type { Client } from './clients.ts'
import { Ledger } from './ledger.ts'
import { signalTwice } from './signals.ts'

const pollMs = 200

export interface Cluster {
  readonly url: string
  /** Calls the API as an administrator: with POST if there is a body, and otherwise with GET. */
  request<Response>(path: string, body?: object): Promise<Response>
}

/** Starts a node that requires access keys. */
export async function startCluster(t: Test): Promise<Cluster> {
  const cluster = await ProcessCluster.prepare(t, 1)
  const node = cluster.node('n1')
  const accessFile = join(cluster.directory, 'access.json')
  const added = await holdfast(t, ['key', 'add', 'admin', '--administer'], { HOLDFAST_ACCESS_FILE: accessFile })
  node.start({ 'access-file': accessFile, 'replicate-identities': 'true' })
  await node.ready()
  const headers = { authorization: `Bearer ${added.out.trim()}` }
  await until('the identities are replicated', async () => {
    const { body } = await call(`${node.url}/v1/identities`, { method: 'GET', headers })
    return Number(body['revision']) > 0
  })
  return {
    url: node.url,
    async request<Response>(path: string, body?: object) {
      const response = await call(`${node.url}/v1/${path}`, { method: body ? 'POST' : 'GET', body, headers })
      assert.equal(response.status, 200, response.text)
      return response.body as Response
    },
  }
}

/** The settings of one version of the service. */
export interface Release {
  readonly cron: string
  /** Default: 2. */
  readonly partitions?: number
  /** Default: 600, as in the recipes. */
  readonly drainSeconds?: number
}

export interface Replica {
  readonly name: string
  readonly partitions: number
  readonly processes: readonly RunningProcess[]
  state: 'running' | 'stopping'
}

export class Service {
  readonly ledger: Ledger
  readonly #t: Test
  readonly #cluster: Cluster
  readonly #client: Client
  /** Names its identity and its job, and is the prefix of its group. */
  readonly #name = `app-${randomUUID().slice(0, 8)}`
  readonly #replicas: Replica[] = []

  private constructor(t: Test, cluster: Cluster, client: Client) {
    this.ledger = new Ledger(temporaryDirectory(t))
    this.#t = t
    this.#cluster = cluster
    this.#client = client
  }

  static async create(t: Test, cluster: Cluster, client: Client): Promise<Service> {
    const service = new Service(t, cluster, client)
    const { key } = await cluster.request<{ key: string }>(`identities/${service.#name}/keys`, { hold: ['*'] })
    service.deliverKey(key)
    return service
  }

  /** The replicas that have not been told to stop, oldest first. */
  get running(): readonly Replica[] {
    return this.#replicas.filter(({ state }) => state === 'running')
  }

  get log(): string {
    return this.#replicas.flatMap(({ processes }) => processes.map(({ err }) => err)).join('')
  }

  /** Starts replicas, and waits until all partitions run, and every replica has some. */
  async start(release: Release, count = 2): Promise<void> {
    for (let started = 0; started < count; started++) this.#replicas.push(this.#launch(release))
    const isBalanced = async (): Promise<boolean> => {
      const owners = [...this.ledger.partitions().owners.values()]
      const listed = Math.max(...this.running.map(({ partitions }) => partitions))
      return owners.length === listed && this.running.every(({ name }) => owners.includes(name))
    }
    await until('the replicas share all partitions', isBalanced, pollMs)
  }

  /** Begins the drain of a replica that is executing a run. The signal arrives twice. */
  signal(replica: Replica): void {
    replica.state = 'stopping'
    signalTwice(...replica.processes)
  }

  /** Signals those of the replicas that are not yet stopping, and waits for the orderly exits of all. */
  async stop(...replicas: readonly Replica[]): Promise<void> {
    for (const replica of replicas.filter(({ state }) => state === 'running')) {
      replica.state = 'stopping'
      for (const each of replica.processes) each.signal('SIGTERM')
    }
    for (const { pid, ended } of replicas.flatMap(({ processes }) => processes)) {
      await deathOf([pid])
      const { code, signal } = await ended
      assert.equal(code ?? signal, this.#client.exit, `a replica ended with ${code ?? signal}`)
    }
  }

  async replaceOneByOne(release: Release): Promise<void> {
    for (const replica of this.running) {
      await this.stop(replica)
      await this.start(release, 1)
    }
  }

  async replaceAllAtOnce(release: Release): Promise<void> {
    await this.stop(...this.running)
    await this.start(release)
  }

  /** Waits until one replica executes the run, and the other is queued for it. */
  async awaitStandby(run: string): Promise<{ readonly holder: Replica; readonly standby: Replica }> {
    const holderName = await this.ledger.awaitRun('started', run)
    const inspect = () => this.#cluster.request<{ queueLength: number }>(`locks/${this.#name}`)
    await until('a replica stands by', async () => (await inspect()).queueLength === 1, pollMs)
    const holder = this.running.find(({ name }) => name === holderName)
    const standby = this.running.find(({ name }) => name !== holderName)
    assert(holder !== undefined && standby !== undefined)
    return { holder, standby }
  }

  /** Waits until the cluster has recorded the run as done, after which no replica can repeat it. */
  async awaitDone(run: string): Promise<void> {
    const isDone = async () => (await this.#job()).runs.some(({ name, state }) => name === run && state === 'done')
    await until(`run ${run} is done`, isDone, pollMs)
  }

  async awaitDueTime(time: string): Promise<void> {
    const isAnnounced = async () => Date.parse((await this.#job()).schedule.dueAt) === Date.parse(time)
    await until(`the job is due at ${time}`, isAnnounced, pollMs)
  }

  /** Makes the replicas' key expire, and returns its successor. */
  async rotateKey(): Promise<string> {
    const { key } = await this.#cluster.request<{ key: string }>(`identities/${this.#name}/rotate`, { graceMs: 0 })
    return key
  }

  deliverKey(key: string): void {
    const file = join(this.ledger.directory, 'key')
    writeFileSync(`${file}.next`, key, { mode: 0o600 })
    renameSync(`${file}.next`, file)
  }

  #job(): Promise<{ runs: readonly { name: string; state: string }[]; schedule: { dueAt: string } }> {
    return this.#cluster.request(`jobs/${this.#name}`)
  }

  #launch({ cron, partitions = 2, drainSeconds = 600 }: Release): Replica {
    const name = `replica-${this.#replicas.length + 1}`
    const cwd = this.ledger.directory
    const env = {
      ...process.env,
      ...environmentFor(this.#cluster.url),
      ...this.#client.env,
      // The CLI warns that it ignores any other zone.
      TZ: 'UTC',
      HOLDFAST_KEY_FILE: join(cwd, 'key'),
      REPLICA: name,
      JOB: this.#name,
      CRON: cron,
      DRAIN: String(drainSeconds),
      GROUP: `${this.#name}-orders`,
      PARTITIONS: String(partitions),
    }
    const processes = this.#client.commands.map(([program = '', ...args]) => {
      const child = spawnForTest(program, args, { cwd, env, stdio: ['ignore', 'ignore', 'pipe'] })
      this.#t.teardown(() => child.kill('SIGKILL'))
      return new RunningProcess(child)
    })
    return { name, partitions, processes, state: 'running' }
  }
}
