// A service whose replicas share a job and a partition group, and the steps of its deployments.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { PostgresServer } from '../../support/stores/postgres-server.ts'
import { postgresProgram } from '../../support/stores/programs.ts'
import { root } from '../../support/checkout.ts'
import { deathOf, RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Client } from './clients.ts'
import type { Cluster, Route } from './cluster.ts'
import { Database } from './database.ts'
import { Ledger } from './ledger.ts'
import { freeze, signalTwice } from './signals.ts'
import { abandonedBatches, undrainedRuns } from './verdict.ts'

const pollMs = 400

interface Setup {
  readonly cluster: Cluster
  readonly postgres: PostgresServer
  readonly client: Client
  readonly route: Route
}

/** The settings of one version of the service. */
export interface Release {
  readonly cron: string
  /** Default: 2. */
  readonly partitions?: number
  /** Default: 600, as in the recipes. */
  readonly drainSeconds?: number
  /** The `--grace` of the CLI's partitions. Default: 10, as in its recipe. */
  readonly graceSeconds?: number
  /** The schedule of a job that is not due. With it, a replica also campaigns and enters critical sections. */
  readonly yearly?: string
}

export interface Replica {
  readonly name: string
  readonly release: Release
  readonly processes: readonly RunningProcess[]
  /** When it was told to stop, or null while it should run. */
  stoppedAt: number | null
}

export class Service {
  readonly title: string
  readonly client: Client
  readonly ledger: Ledger
  readonly database: Database
  readonly problems: string[] = []
  readonly #cluster: Cluster
  readonly #route: Route
  /** Names its identity and its database, and is the prefix of its locks. */
  readonly #name: string
  readonly #replicas: Replica[] = []

  private constructor({ cluster, client, route }: Setup, name: string, ledger: Ledger, database: Database) {
    this.title = `${client.name} (${route})`
    this.client = client
    this.ledger = ledger
    this.database = database
    this.#cluster = cluster
    this.#route = route
    this.#name = name
  }

  static async create(t: Test, setup: Setup): Promise<Service> {
    const { cluster, postgres, client } = setup
    const name = `app-${randomUUID().slice(0, 8)}`
    const ledger = new Ledger(temporaryDirectory(t), client.files)
    const packages = join(ledger.directory, 'node_modules')
    mkdirSync(packages)
    symlinkSync(cluster.packageDirectory, join(packages, 'holdfast'))
    symlinkSync(join(root, 'node_modules/pg'), join(packages, 'pg'))
    const service = new Service(setup, name, ledger, await Database.create(t, postgres, { name, ledger }))
    t.teardown(() => service.kill(...service.#replicas))
    const { key } = await cluster.request<{ key: string }>(`identities/${name}/keys`, { hold: [`${name}/`] })
    service.deliverKey(key)
    return service
  }

  report(problems: readonly string[]): void {
    this.problems.push(...problems)
  }

  /** Reports the violations that remain after a time, unless another problem explains them. */
  async expectWithin(limitMs: number, check: () => Promise<readonly string[]>): Promise<void> {
    const deadline = performance.now() + limitMs
    let violations = await check()
    while (violations.length > 0 && this.problems.length === 0 && performance.now() < deadline) {
      await sleep(500)
      violations = await check()
    }
    if (this.problems.length === 0) this.report(violations)
  }

  /** The replicas that have not been told to stop, oldest first. */
  get running(): readonly Replica[] {
    return this.#replicas.filter(({ stoppedAt }) => stoppedAt === null)
  }

  get log(): string {
    return this.#replicas.flatMap(({ processes }) => processes.map(({ out, err }) => out + err)).join('')
  }

  /** Starts replicas, and waits until all partitions run, and every replica has some. */
  async start(release: Release, count = 2): Promise<void> {
    for (let started = 0; started < count; started++) this.launch(release)
    const since = Date.now()
    const latestBatches = `SELECT DISTINCT ON (lock) replica FROM ledger
      WHERE lock LIKE '%/partitions/%' AND time > $1 ORDER BY lock, line DESC`
    const isBalanced = async (): Promise<boolean> => {
      const owners = (await this.database.query<{ replica: string }>(latestBatches, [since])).map(
        ({ replica }) => replica,
      )
      const listed = Math.max(...this.running.map((replica) => replica.release.partitions ?? 2))
      return owners.length === listed && this.running.every(({ name }) => owners.includes(name))
    }
    await until('the replicas share all partitions', isBalanced, pollMs)
  }

  /** Begins the drain of a replica that is executing a run. The signal arrives twice. */
  signal(replica: Replica): void {
    replica.stoppedAt = Date.now()
    signalTwice(...replica.processes)
  }

  /** Signals those of the replicas that are not yet stopping. */
  terminate(...replicas: readonly Replica[]): void {
    for (const replica of replicas.filter(({ stoppedAt }) => stoppedAt === null)) {
      replica.stoppedAt = Date.now()
      for (const each of replica.processes) each.signal('SIGTERM')
    }
  }

  /** Terminates the replicas, and waits for their orderly exits. */
  async stop(...replicas: readonly Replica[]): Promise<void> {
    this.terminate(...replicas)
    for (const { pid, ended } of replicas.flatMap(({ processes }) => processes)) {
      await deathOf([pid])
      const { code, signal } = await ended
      assert.equal(code ?? signal, this.client.exit, `a replica ended with ${code ?? signal}`)
    }
    for (const { name, release, stoppedAt } of replicas) {
      if (!this.client.killsWork) this.report(await abandonedBatches(this.database, name))
      if (release.drainSeconds === undefined && stoppedAt !== null)
        this.report(await undrainedRuns(this.database, { replica: name, stoppedAt }))
    }
  }

  /** Ends the replicas with all their child processes, as the loss of their hosts would. */
  async kill(...replicas: readonly Replica[]): Promise<void> {
    for (const replica of replicas) replica.stoppedAt = Date.now()
    const processes = replicas.flatMap((replica) => replica.processes)
    freeze(processes)('SIGKILL')
    await Promise.all(processes.map(({ ended }) => ended))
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
    const inspect = () => this.#cluster.request<{ queueLength: number }>(`locks/${this.#name}%2Freport`)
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

  async revoke(lock: string): Promise<void> {
    await this.#cluster.request(`locks/${encodeURIComponent(`${this.#name}/${lock}`)}/revoke`, { reason: 'drill' })
  }

  /** Makes the replicas' key expire after a time, and returns its successor. */
  async rotateKey(graceMs: number): Promise<string> {
    const { key } = await this.#cluster.request<{ key: string }>(`identities/${this.#name}/rotate`, { graceMs })
    return key
  }

  deliverKey(key: string): void {
    const file = join(this.ledger.directory, 'key')
    writeFileSync(`${file}.next`, key, { mode: 0o600 })
    renameSync(`${file}.next`, file)
  }

  #job(): Promise<{ runs: readonly { name: string; state: string }[]; schedule: { dueAt: string } }> {
    return this.#cluster.request(`jobs/${this.#name}%2Freport`)
  }

  /** Starts a replica without waiting for it. */
  launch(release: Release): void {
    const { cron, partitions = 2, drainSeconds = 600, graceSeconds = 10, yearly = '' } = release
    const name = `replica-${this.#replicas.length + 1}`
    const cwd = this.ledger.directory
    const { PATH, ...connection } = this.#cluster.variablesFor(this.#route)
    const env = {
      ...connection,
      ...this.database.variablesFor(name),
      ...this.client.env,
      PATH: [dirname(postgresProgram('initdb')), PATH].join(delimiter),
      // The CLI warns that it ignores any other zone.
      TZ: 'UTC',
      HOLDFAST_KEY_FILE: join(cwd, 'key'),
      REPLICA: name,
      APP: this.#name,
      JOB: `${this.#name}/report`,
      CRON: cron,
      YEARLY: yearly,
      DRAIN: String(drainSeconds),
      GRACE: String(graceSeconds),
      GROUP: `${this.#name}/orders`,
      PARTITIONS: String(partitions),
    }
    const { commands, otherCommands = [] } = this.client
    const processes = (yearly === '' ? commands : [...commands, ...otherCommands]).map(
      // In production, starting replicas take no CPU time from the nodes, the gateways or the database.
      (command) => new RunningProcess(spawnForTest('nice', command, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })),
    )
    const replica: Replica = { name, release, processes, stoppedAt: null }
    this.#replicas.push(replica)
    void Promise.race(processes.map(({ ended }) => ended)).then(({ code, signal, out, err }) => {
      if (replica.stoppedAt === null) this.report([`${name} exited with ${code ?? signal}: ${(out + err).slice(-500)}`])
    })
  }
}
