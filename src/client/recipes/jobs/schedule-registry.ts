// Lists the running and draining schedules of one client, so that retiring a job can stop them, and closing the client
// can wait for them. It also rejects a second live schedule of a job, because only one of the two would execute each run.
// Several clients of one process may share a job, as they do in tests.
import { invalid } from '../../types/errors.ts'

export class ScheduleRegistry<Schedule extends { readonly name: string }> {
  readonly #byJob = new Map<string, Set<Schedule>>()
  readonly #isLive: (schedule: Schedule) => boolean

  /** A schedule is live until it is told to stop. */
  constructor(isLive: (schedule: Schedule) => boolean) {
    this.#isLive = isLive
  }

  /** Throws `invalid_option` if the job already has a live schedule. */
  add(schedule: Schedule): void {
    const { name } = schedule
    if (this.ofJob(name).some(this.#isLive))
      throw invalid(
        'name',
        `this client already has a schedule of job ${name}. Give each task its own job name, or stop the other schedule first`,
      )
    this.#byJob.getOrInsert(name, new Set()).add(schedule)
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
