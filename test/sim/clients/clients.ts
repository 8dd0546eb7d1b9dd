// An adversarial client. It has one session and several concurrent tasks, each of which runs jobs in sequence (job.ts).
import type { NodeId } from '../../../src/base/ids.ts'
import type { NextEvent } from '../scenario/events.ts'
import type { ClientParts, Home } from './call.ts'
import { ClientSession } from './session.ts'
import { Job } from './job.ts'
import type { JobParts } from './job.ts'
import { SeveralJob } from './several-job.ts'
import { start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { intrude } from './intruder.ts'

export class Client {
  readonly #parts: ClientParts
  readonly #home: Home
  readonly #session: ClientSession
  /** The probability of closing or abandoning the session after a job. Some clients keep one session forever (H13). */
  readonly #leaves: number
  #busyTasks = 0
  #looks = 0

  constructor(parts: ClientParts) {
    this.#parts = parts
    this.#leaves = parts.random.pick([0, 0.15])
    this.#home = { node: parts.random.pick(parts.nodes) }
    this.#session = new ClientSession(parts, this.#home)
  }

  /** Whether one of its tasks is running a job. */
  get busy(): boolean {
    return this.#busyTasks > 0
  }

  start(): void {
    for (let task = 0; task < this.#parts.style.tasks; task++) start(this.#live(task))
  }

  /** Closes the client's session, if it has one. */
  dismiss(): void {
    this.#do(this.#session.close())
  }

  /** Reads at the given node, such as a deposed leader, in parallel with its other work. */
  look(node: NodeId): void {
    this.#do(this.#job(`${this.#parts.name} looks ${++this.#looks}`).read(node))
  }

  /** Runs jobs in sequence until the workload ends. */
  #live(task: number): Task {
    const { schedule, random, style } = this.#parts
    const name = `${this.#parts.name}.${task}`
    const pauses = random.fork(`pauses of task ${task}`)
    let jobs = 0
    const draw = (): NextEvent => {
      const afterMs = jobs === 0 ? pauses.between(0, style.thinkMs) : pauses.exponential(style.thinkMs)
      return { what: String(jobs++), afterMs }
    }
    return schedule.follow({ name, draw }, (job) => this.#go(`${name}.${job}`))
  }

  *#go(job: string): Task<boolean> {
    if (this.#parts.shared.closing) return false
    intrude({ ...this.#parts, random: this.#parts.random.fork(`intruder beside ${job}`) })
    this.#busyTasks++
    const parts = this.#partsOf(job)
    const wantsSeveral = parts.locks.length > 1 && parts.random.fork('several').chance(0.1)
    yield* (wantsSeveral ? new SeveralJob(parts) : new Job(parts)).run()
    this.#busyTasks--
    return true
  }

  #job(name: string): Job {
    return new Job(this.#partsOf(name))
  }

  #partsOf(name: string): JobParts {
    const random = this.#parts.random.fork(name)
    return { ...this.#parts, name, random, session: this.#session, home: this.#home, leaves: this.#leaves }
  }

  /** Runs an extra task concurrently with the client's regular tasks. */
  #do(task: Task): void {
    this.#busyTasks++
    start(task, () => this.#busyTasks--)
  }
}
