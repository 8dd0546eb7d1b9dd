// Runs the client processes of a round, on both the near and the far side: plain HTTP clients, library clients, and a
// series of `holdfast run` commands. Restarts killed processes and collects all client records.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { compiled } from '../support/compiled.ts'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import type { Random } from '../sim/engine/random.ts'
import { until } from '../support/processes/process-cluster.ts'
import type { Told } from './clients/records.ts'
import { instant } from './clients/instant.ts'
import type { ClientPlan } from './clients/main.ts'

const clientProgram = compiled('test/chaos/clients/main.js')
const jobProgram = compiled('test/chaos/clients/job.js')
const holdfast = compiled('src/cli/main.js')

/** Shared by all clients except the jobs, which have a lock of their own. */
const locks = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
const jobLock = 'job'

export type Side = 'near' | 'far'

export interface ClientsPlan {
  /** The member URLs that the clients of each side use. */
  readonly endpoints: Readonly<Record<Side, readonly string[]>>
  readonly directory: string
  readonly random: Random
  /** The clients' records in order of arrival; `at` is the time of the event. */
  readonly records: Told[]
}

export class ClientProcesses implements AsyncDisposable {
  readonly clients: readonly Client[]

  constructor({ endpoints, directory, random, records }: ClientsPlan) {
    const begin = (habits: Habits): Client => new Client(habits, records, join(directory, 'clients.log'))
    this.clients = (['near', 'far'] as const).flatMap((side) => {
      const plan = { endpoints: endpoints[side], random: random.fork(side) }
      return [
        begin(workerOf('bare', { ...plan, name: `${side}-bare` })),
        begin(workerOf('library', { ...plan, name: `${side}-library` })),
        begin(jobsOf({ ...plan, name: `${side}-run` })),
      ]
    })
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
interface Habits {
  readonly name: string
  /** Returns the Node.js arguments for the next process. */
  next(tell: (record: Told) => void): readonly string[]
  /** Exit codes that are allowed before the client is told to finish. */
  readonly mayEndWith: readonly number[]
}

interface ClientParts {
  readonly name: string
  readonly endpoints: readonly string[]
  readonly random: Random
}

function workerOf(kind: 'bare' | 'library', { name, endpoints, random }: ClientParts): Habits {
  const next = (): readonly string[] => {
    const plan: ClientPlan = { kind, name, endpoints, locks, seed: String(random.next()) }
    return [clientProgram, JSON.stringify(plan)]
  }
  return { name, next, mayEndWith: [] }
}

function jobsOf({ name, endpoints, random }: ClientParts): Habits {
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
  readonly #habits: Habits
  readonly #told: Told[]
  readonly #logPath: string
  readonly #life: Promise<void>
  #process: ChildProcess | null = null
  #isAsked = false

  constructor(habits: Habits, records: Told[], logPath: string) {
    this.name = habits.name
    this.#habits = habits
    this.#told = records
    this.#logPath = logPath
    this.#life = this.#live()
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.#process?.kill(signal)
  }

  async finish(): Promise<void> {
    this.#isAsked = true
    this.#process?.stdin?.end()
    await this.#life
  }

  async #live(): Promise<void> {
    try {
      while (!this.#isAsked) {
        const words = this.#habits.next((record) => this.#told.push(record))
        const code = await this.#run(words)
        // A null exit code means that a signal ended the process, which only an injected fault does.
        const isExcused = code === null || this.#habits.mayEndWith.includes(code) || (this.#isAsked && code === 0)
        if (!isExcused) throw new Error(`${this.name} ended with ${code}`)
      }
    } catch (error) {
      this.#told.push({ kind: 'strange', what: String(error), client: this.name, at: instant() })
    }
  }

  async #run(words: readonly string[]): Promise<number | null> {
    const log = openSync(this.#logPath, 'a')
    const child = spawn(process.execPath, words, { stdio: ['pipe', 'pipe', log] })
    closeSync(log)
    this.#process = child
    child.stdin?.on('error', () => {})
    if (child.stdout === null) throw new Error('its output is a pipe')
    createInterface(child.stdout).on('line', (line) => this.#told.push(JSON.parse(line)))
    let isAllOver = false
    child.once('close', () => (isAllOver = true))
    const code = await new Promise<number | null>((resolve) => child.once('exit', resolve))
    // The pipe closes only after all descendants have exited, so this also checks that `holdfast run` leaves no
    // orphans, even when it is killed.
    await until(`everything that ${this.name} has started has ended`, async () => isAllOver)
    return code
  }
}
