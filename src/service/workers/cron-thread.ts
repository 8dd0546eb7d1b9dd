// Evaluates cron expressions outside the node's event loop (L5). The thread starts with the first question, and again
// with the first one after it has failed.
//
// Questions wait here rather than in the thread, so that lanes can take turns. Each identity has one lane for its running
// schedulers and one for its new ones, whose expressions take the most time.
//
// A question that exceeds its time (cron-time-limit.ts) ends the thread. The timeout of `node:vm` would keep it, but
// starts another thread for each call, and aborts the process if it cannot. The thread's cache is backed up here, because
// computing thousands of schedules again would delay all schedulers.
import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { packageFile } from '../../base/package-files.ts'
import { prepareThreadSource } from '../../base/thread-source.ts'
import { noLeaderAfterMs } from '../../base/timeouts.ts'
import { Fifo } from '../../lockfsm/collections/fifo.ts'
import type { Log } from '../../telemetry/log.ts'
import { waitedTooLong } from '../core/time-slice.ts'
import { Cooldowns, TimeBudget, tickMs } from './cron-time-limit.ts'
import type { CronTask } from './cron-time-limit.ts'
import type { CronRequest, CronResult } from './cron-worker.ts'
import type { Answer, Asker, CronEvaluator, Question } from './next-run.ts'
import { RecentMap } from './recent-map.ts'
import { scheduleKeyOf, schedulesMax } from './schedule-cache.ts'

/** Enough to keep the thread busy while the event loop is. */
const sentMax = 4

const threadFailed: Answer = {
  problem: { code: 'overloaded', detail: 'nothing was done: the thread that evaluates cron expressions has failed' },
}

interface Ticket {
  readonly task: CronTask
  readonly asker: Asker
  readonly since: number
  readonly resolve: (answer: Answer) => void
  readonly reject: (error: Error) => void
}

export interface CronThreadDeps {
  readonly log: Log
  readonly start?: () => Worker
  readonly now?: () => number
}

/** A full cache takes about a third of this heap. With the default limits, garbage would take several times as much. */
const resourceLimits = { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 80 }

/** Returns a function that starts the thread. The program is read now, because an installation may replace it later. */
function loadWorker(): () => Worker {
  const program = readFileSync(packageFile('build/bundled/node/cron-worker.js'), 'utf8')
  return () => {
    const { code, options } = prepareThreadSource(program)
    // Node.js keeps a compile cache for each set of V8 flags. A running node changes those, so each start would add one.
    const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
    return new Worker(code, { ...options, env, resourceLimits })
  }
}

export class CronThread implements CronEvaluator {
  readonly #deps: Required<CronThreadDeps>
  /** The lane whose turn is next comes first. No lane is empty. */
  readonly #lanes = new Map<string, Fifo<Ticket>>()
  readonly #sent: Ticket[] = []
  readonly #cooldowns: Cooldowns
  readonly #backups = new RecentMap<string>(schedulesMax)
  #worker: Worker | null = null
  #workerState: 'starting' | 'ready' | 'interrupted' = 'starting'
  /** Times the first of the sent questions. */
  #ticker: NodeJS.Timeout | undefined
  #isClosed = false

  constructor({ log, start = loadWorker(), now = () => performance.now() }: CronThreadDeps) {
    this.#deps = { log, start, now }
    this.#cooldowns = new Cooldowns(now)
  }

  ask(question: Question, asker: Asker): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const key = JSON.stringify([asker.identity, question.cursor === undefined])
      const lane = this.#lanes.getOrInsertComputed(key, () => new Fifo())
      lane.push({ task: { question, lane: key }, asker, since: this.#deps.now(), resolve, reject })
      this.#send()
    })
  }

  close(): void {
    this.#isClosed = true
    void this.#worker?.terminate()
  }

  #send(): void {
    while (this.#sent.length < sentMax) {
      const ticket = this.#takeNext()
      if (ticket === undefined) return
      const isOverdue = this.#deps.now() - ticket.since >= noLeaderAfterMs
      if (isOverdue || !ticket.asker.isWaiting()) ticket.resolve({ problem: waitedTooLong })
      else this.#post(ticket)
    }
  }

  #takeNext(): Ticket | undefined {
    for (const [key, lane] of this.#lanes) {
      const ticket = lane.at(0)
      lane.remove(0)
      this.#lanes.delete(key)
      if (lane.length > 0) this.#lanes.set(key, lane)
      return ticket
    }
    return undefined
  }

  #post(ticket: Ticket): void {
    const rejection = this.#isClosed ? { problem: waitedTooLong } : this.#cooldowns.rejectionOf(ticket.task)
    if (rejection !== null) return ticket.resolve(rejection)
    this.#sent.push(ticket)
    const { question } = ticket.task
    try {
      this.#worker ??= this.#start()
      this.#worker.postMessage({ question, backup: this.#backups.get(scheduleKeyOf(question)) } satisfies CronRequest)
      if (this.#sent.length === 1) this.#timeFirst()
    } catch (error) {
      this.#fail(error)
    }
  }

  #start(): Worker {
    const worker = this.#deps.start()
    this.#workerState = 'starting'
    let failure: unknown
    worker.on('message', (message: 'ready' | CronResult | Error) => {
      if (this.#workerState === 'interrupted') return
      if (message === 'ready') this.#workerState = 'ready'
      else this.#settleFirst(message)
      this.#timeFirst()
      this.#send()
    })
    worker.on('error', (error) => (failure = error))
    worker.on('exit', () => {
      if (this.#workerState === 'interrupted') this.#resumeAfterInterruption()
      else this.#fail(failure)
      this.#send()
    })
    worker.unref()
    return worker
  }

  #settleFirst(result: CronResult | Error): void {
    const ticket = this.#sent.shift()
    if (ticket === undefined) return
    if (result instanceof Error) return ticket.reject(result)
    this.#cooldowns.reset(ticket.task)
    if (result.backup !== undefined) this.#backups.set(scheduleKeyOf(ticket.task.question), result.backup)
    ticket.resolve(result.answer)
  }

  #timeFirst(): void {
    clearInterval(this.#ticker)
    if (this.#workerState !== 'ready' || this.#sent.length === 0) return
    const budget = new TimeBudget(() => process.cpuUsage().user / 1000)
    this.#ticker = setInterval(() => {
      if (!budget.tick()) this.#interrupt()
    }, tickMs).unref()
  }

  #interrupt(): void {
    clearInterval(this.#ticker)
    this.#workerState = 'interrupted'
    void this.#worker?.terminate()
  }

  /** Rejects the slow question, and passes those behind it to a new thread. */
  #resumeAfterInterruption(): void {
    this.#worker = null
    const [slow, ...others] = this.#sent.splice(0)
    if (slow === undefined) return
    const { job, cron, timeZone } = slow.task.question
    this.#deps.log.warn(
      { job, cron, timeZone, identity: slow.asker.identity },
      'a cron expression took too long to evaluate, so its calls are rejected for a while; check the expression and the CPU load',
    )
    slow.resolve(this.#cooldowns.start(slow.task))
    for (const ticket of others) this.#post(ticket)
  }

  #fail(err: unknown): void {
    this.#worker = null
    clearInterval(this.#ticker)
    if (!this.#isClosed)
      this.#deps.log.error(
        { err },
        'the thread that evaluates cron expressions has failed; the next call starts another',
      )
    for (const ticket of this.#sent.splice(0)) ticket.resolve(threadFailed)
  }
}
