// An adversarial client. It has one session and several concurrent tasks, each of which runs jobs in sequence (job.ts).
import type { NodeId } from '../../../../src/base/ids.ts'
import type { NextEvent } from '../scenario/events.ts'
import type { ClientDeps, PreferredNode } from './caller.ts'
import { ClientSession } from './session.ts'
import { Job } from './job.ts'
import type { JobDeps } from './job.ts'
import { KeyJob } from './key-job.ts'
import { MultiLockJob } from './multi-lock-job.ts'
import { start } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { intrude } from './intruder.ts'

export class Client {
  readonly #deps: ClientDeps
  readonly #home: PreferredNode
  readonly #session: ClientSession
  /** The probability of closing or abandoning the session after a job. Some clients keep one session forever (H13). */
  readonly #dropSessionChance: number
  #busyTasks = 0
  #reads = 0

  constructor(deps: ClientDeps) {
    this.#deps = deps
    this.#dropSessionChance = deps.random.pick([0, 0.15])
    this.#home = { node: deps.random.pick(deps.nodes) }
    this.#session = new ClientSession(deps, this.#home)
  }

  /** Whether one of its tasks is running a job. */
  get busy(): boolean {
    return this.#busyTasks > 0
  }

  start(): void {
    for (let task = 0; task < this.#deps.style.tasks; task++) start(this.#runJobs(task))
  }

  /** Closes the client's session, if it has one. */
  closeSession(): void {
    this.#spawn(this.#session.close())
  }

  /** Reads at the given node, such as a deposed leader, in parallel with its other work. */
  readAt(node: NodeId): void {
    this.#spawn(this.#job(`${this.#deps.name} looks ${++this.#reads}`).read(node))
  }

  /** Runs jobs in sequence until the workload ends. */
  #runJobs(task: number): Task {
    const { schedule, random, style } = this.#deps
    const name = `${this.#deps.name}.${task}`
    const pauses = random.fork(`pauses of task ${task}`)
    let jobs = 0
    const draw = (): NextEvent => {
      const afterMs = jobs === 0 ? pauses.between(0, style.thinkMs) : pauses.exponential(style.thinkMs)
      return { what: String(jobs++), afterMs }
    }
    return schedule.follow({ name, draw }, (job) => this.#runJob(`${name}.${job}`))
  }

  *#runJob(job: string): Task<boolean> {
    if (this.#deps.shared.closing) return false
    intrude({ ...this.#deps, random: this.#deps.random.fork(`intruder beside ${job}`) })
    this.#busyTasks++
    const deps = this.#depsFor(job)
    this.#maybeRevokeKey(deps)
    const isMultiLock = deps.locks.length > 1 && deps.random.fork('several').chance(deps.style.habits.multiLock)
    const isRedis = deps.random.fork('keys').chance(deps.style.habits.redisKey)
    yield* (isMultiLock ? new MultiLockJob(deps) : isRedis ? new KeyJob(deps) : new Job(deps)).run()
    this.#busyTasks--
    return true
  }

  /** Sometimes an administrator revokes the client's key for a while, which ends its waits and denies its renewals. */
  #maybeRevokeKey({ identity, random, frontend: { services }, timeline }: JobDeps): void {
    const revocation = random.fork('key revocation')
    if (identity === null || !revocation.chance(0.03)) return
    const afterMs = revocation.exponential(200)
    timeline.after(afterMs, () => services.setRevoked(identity, true))
    timeline.after(afterMs + revocation.between(0, 2000), () => services.setRevoked(identity, false))
  }

  #job(name: string): Job {
    return new Job(this.#depsFor(name))
  }

  #depsFor(name: string): JobDeps {
    const random = this.#deps.random.fork(name)
    return {
      ...this.#deps,
      name,
      random,
      session: this.#session,
      home: this.#home,
      dropSessionChance: this.#dropSessionChance,
    }
  }

  /** Runs an extra task concurrently with the client's regular tasks. */
  #spawn(task: Task): void {
    this.#busyTasks++
    start(task, () => this.#busyTasks--)
  }
}
