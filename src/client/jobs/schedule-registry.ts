// Lists the running and draining schedules of one client, so that retiring a job or closing the client can stop them. It
// also warns of two live schedules of one job. Several clients of one process may share a job, as they do in tests.
import { warn } from '../shared/report.ts'

export class ScheduleRegistry<Schedule extends { readonly name: string }> {
  readonly #byJob = new Map<string, Set<Schedule>>()
  readonly #warnedJobs = new Set<string>()
  readonly #isLive: (schedule: Schedule) => boolean

  /** A schedule is live until it is told to stop. */
  constructor(isLive: (schedule: Schedule) => boolean) {
    this.#isLive = isLive
  }

  add(schedule: Schedule): void {
    const { name } = schedule
    if (!this.#warnedJobs.has(name) && this.#isLive(schedule) && this.ofJob(name).some(this.#isLive)) {
      this.#warnedJobs.add(name)
      warn(
        `this client has several schedules of job ${name}. When more than one is due, only one of them executes the run, ` +
          'so give each task its own job name',
      )
    }
    this.#byJob.set(name, (this.#byJob.get(name) ?? new Set<Schedule>()).add(schedule))
  }

  delete(schedule: Schedule): void {
    const schedules = this.#byJob.get(schedule.name)
    schedules?.delete(schedule)
    if (schedules?.size === 0) this.#byJob.delete(schedule.name)
  }

  ofJob(name: string): readonly Schedule[] {
    return [...(this.#byJob.get(name) ?? [])]
  }

  all(): readonly Schedule[] {
    return [...this.#byJob.values()].flatMap((schedules) => [...schedules])
  }
}
