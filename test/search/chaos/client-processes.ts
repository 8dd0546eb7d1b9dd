// Runs the client processes of a round, on both the near and the far side: plain HTTP clients, Node.js and Python
// clients, and a series of `holdfast run` commands. Restarts killed processes and collects all client records.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Address } from '../../../src/base/address.ts'
import { built, fromRoot, root } from '../../support/checkout.ts'
import { exitCodes } from '../../../src/cli/common/exit-codes.ts'
import type { Random } from '../../support/random.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { TimedRecord } from './clients/records.ts'
import { instant } from './clients/instant.ts'
import type { ClientPlan } from './clients/main.ts'
import type { RedisPlan } from './clients/redis-clients.ts'

const clientProgram = fromRoot('test/search/chaos/clients/main.ts')
const pythonProgram = join(root, 'test/search/chaos/clients/python_client.py')
const redisProgram = fromRoot('test/search/chaos/clients/redis-clients.ts')
const jobProgram = fromRoot('test/search/chaos/clients/job.ts')
const holdfast = built('bundled/cli/main.js')

/** Shared by all clients except the jobs, which have a lock of their own. */
const locks = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
const jobLock = 'job'

export type Side = 'near' | 'far'

export interface ClientsPlan {
  /** The member URLs that the clients of each side use. */
  readonly endpoints: Readonly<Record<Side, readonly string[]>>
  readonly sentinels: readonly Address[]
  readonly directory: string
  readonly random: Random
  /** The clients' records in order of arrival; `at` is the time of the event. */
  readonly records: TimedRecord[]
}

export class ClientProcesses implements AsyncDisposable {
  readonly clients: readonly Client[]

  constructor({ endpoints, sentinels, directory, random, records }: ClientsPlan) {
    const begin = (workload: Workload): Client => new Client(workload, records, join(directory, 'clients.log'))
    const native = (['near', 'far'] as const).flatMap((side) => {
      const plan = { endpoints: endpoints[side], random: random.fork(side) }
      return [
        begin(workerOf('bare', { ...plan, name: `${side}-bare` })),
        begin(workerOf('library', { ...plan, name: `${side}-library` })),
        begin(pythonWorkerOf({ ...plan, name: `${side}-python` })),
        begin(jobsOf({ ...plan, name: `${side}-run` })),
      ]
    })
    this.clients = [...native, begin(redisWorkerOf(sentinels, random.fork('redis')))]
  }

  /** All clients release what they hold, and exit. */
  async finish(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.finish()))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ends = this.clients.map((client) => client.finish())
    for (const client of this.clients) client.signal('SIGKILL')
    await Promise.all(ends)
  }
}

/** Describes the processes that a client runs, one after the other. */
interface Workload {
  readonly name: string
  /** Node.js by default. */
  readonly program?: string
  /** Returns the arguments for the next process. */
  next(tell: (record: TimedRecord) => void): readonly string[]
  /** Exit codes that are allowed before the client is told to finish. */
  readonly mayEndWith: readonly number[]
}

interface WorkloadOptions {
  readonly name: string
  readonly endpoints: readonly string[]
  readonly random: Random
}

function workerOf(kind: 'bare' | 'library', { name, endpoints, random }: WorkloadOptions): Workload {
  const next = (): readonly string[] => {
    const plan: ClientPlan = { kind, name, endpoints, locks, seed: String(random.next()) }
    return [clientProgram, JSON.stringify(plan)]
  }
  return { name, next, mayEndWith: [] }
}

function pythonWorkerOf({ name, endpoints, random }: WorkloadOptions): Workload {
  const next = (): readonly string[] => {
    const plan: Omit<ClientPlan, 'kind'> = { name, endpoints, locks, seed: String(random.next()) }
    return [`PYTHONPATH=${join(root, 'clients/python/src')}`, 'python3', '-B', pythonProgram, JSON.stringify(plan)]
  }
  return { name, program: 'env', next, mayEndWith: [] }
}

/** Sentinel names the members' own addresses, so Redis clients are on the near side. */
function redisWorkerOf(sentinels: readonly Address[], random: Random): Workload {
  const name = 'near-redis'
  const next = (): readonly string[] => {
    const plan: RedisPlan = { name, sentinels, seed: String(random.next()) }
    return [redisProgram, JSON.stringify(plan)]
  }
  return { name, next, mayEndWith: [] }
}

function jobsOf({ name, endpoints, random }: WorkloadOptions): Workload {
  let count = 0
  const run = ['run', '--ttl', '10s', '--wait', '5s', '--endpoints', endpoints.join(','), jobLock, '--']
  const { not_acquired, lost, unreachable, outcome_unknown } = exitCodes
  return {
    name,
    next(tell) {
      const call = `${name}-${++count}`
      tell({ kind: 'asks', call, lock: jobLock, client: name, at: instant() })
      const forMs = random.chance(0.2) ? random.whole(5000, 15_000) : random.whole(100, 1500)
      const job = [name, call, String(forMs), random.pick(['stubborn', 'obedient'])]
      return [holdfast, ...run, process.execPath, jobProgram, ...job]
    },
    mayEndWith: [0, not_acquired.code, lost.code, unreachable.code, outcome_unknown.code],
  }
}

export class Client {
  readonly name: string
  readonly #workload: Workload
  readonly #records: TimedRecord[]
  readonly #logPath: string
  readonly #life: Promise<void>
  #process: ChildProcess | null = null
  #isFinishing = false

  constructor(workload: Workload, records: TimedRecord[], logPath: string) {
    this.name = workload.name
    this.#workload = workload
    this.#records = records
    this.#logPath = logPath
    this.#life = this.#live()
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.#process?.kill(signal)
  }

  async finish(): Promise<void> {
    this.#isFinishing = true
    this.#process?.stdin?.end()
    await this.#life
  }

  async #live(): Promise<void> {
    try {
      while (!this.#isFinishing) {
        const args = this.#workload.next((record) => this.#records.push(record))
        const code = await this.#run(args)
        // A null exit code means that a signal ended the process, which only an injected fault does.
        const isExpected =
          code === null || this.#workload.mayEndWith.includes(code) || (this.#isFinishing && code === 0)
        if (!isExpected) throw new Error(`${this.name} ended with ${code}`)
      }
    } catch (error) {
      this.#records.push({ kind: 'strange', what: String(error), client: this.name, at: instant() })
    }
  }

  async #run(words: readonly string[]): Promise<number | null> {
    const log = openSync(this.#logPath, 'a')
    const child = spawn(this.#workload.program ?? process.execPath, words, { stdio: ['pipe', 'pipe', log] })
    closeSync(log)
    this.#process = child
    child.stdin?.on('error', () => {})
    if (child.stdout === null) throw new Error('its output is a pipe')
    createInterface(child.stdout).on('line', (line) => this.#records.push(JSON.parse(line)))
    let isAllOver = false
    child.once('close', () => (isAllOver = true))
    const code = await new Promise<number | null>((resolve) => child.once('exit', resolve))
    // The pipe closes only after all descendants have exited, so this also checks that `holdfast run` leaves no
    // orphans, even when it is killed.
    await until(`everything that ${this.name} has started has ended`, async () => isAllOver)
    return code
  }
}
