// Workloads that fill the run history of a node with 1 GiB of memory. Cluster version 10 must keep the runs of rare jobs,
// without losing what version 9 keeps. A `scale` below 1 shrinks the history and the workloads alike.
import type { Test } from 'tap'
import { asClusterTime, asLockName } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { Table } from './table.ts'

const minutesPerDay = 1440

class Cluster extends Table {
  constructor(version: number, scale: number) {
    super({ version })
    this.send({ kind: 'nodeCapacity', memoryBytes: Math.floor(4 * 33 * 2 ** 20 * scale), shortage: null })
  }

  /** Checking the invariants after each entry would take hours. Time passes, so that the tombstones expire. */
  override entry(_: number | null, commands: readonly NumberedCommand[]): readonly Outcome[] {
    return apply(this.state, { time: asClusterTime(this.state.time + 5000), commands })
  }

  /** Requests a run as a client does, and returns whether it was executed. */
  once(lock: string, run: string): boolean {
    const { result } = this.acquire({ lock, once: run, owner: 'app-7d9f8b6c5d-x2x9k:1' })
    if (result.kind === 'granted') this.release(result.token, { lock })
    else if (result.kind !== 'rejected' || result.code !== 'already_done') throw new Error(JSON.stringify(result))
    return result.kind === 'granted'
  }

  onceEach(jobs: { readonly prefix: string; readonly count: number }, run: string): void {
    for (let index = 0; index < jobs.count; index++) this.once(`${jobs.prefix}-${index}`, run)
  }

  runCount(job: string): number {
    return this.state.jobs.byName.get(asLockName(job))?.runs.size ?? 0
  }
}

const minuteName = (minute: number): string =>
  new Date(Date.UTC(2027, 0, 1, 0, minute)).toISOString().slice(0, 19) + 'Z'
const dayName = (day: number): string => minuteName(day * minutesPerDay).slice(0, 10)

export function testEvictionWorkloads(t: Test, scale: number): void {
  const scaled = (count: number): number => Math.round(count * scale)
  const minutes = scaled(minutesPerDay)

  /** Plays the workload in cluster versions 9 and 10, and returns their results. */
  function compare(play: (cluster: Cluster) => number): { readonly before: number; readonly after: number } {
    const [before = NaN, after = NaN] = [9, 10].map((version) => {
      const cluster = new Cluster(version, scale)
      const result = play(cluster)
      const { routine, premature } = cluster.state.jobs.evicted
      if (routine === 0 || premature > 0) throw new Error(`${routine} routine and ${premature} premature evictions`)
      return result
    })
    return { before, after }
  }

  function runFrequentJobs(cluster: Cluster, { day, count }: { readonly day: number; readonly count: number }): void {
    for (let minute = 0; minute < minutes; minute++)
      cluster.onceEach({ prefix: 'poll', count }, minuteName(day * minutesPerDay + minute))
  }

  t.test('a daily job keeps 12 days beside ten jobs that run every minute', async (t) => {
    const { before, after } = compare((cluster) => {
      for (let day = 0; day < 12; day++) {
        runFrequentJobs(cluster, { day, count: 10 })
        cluster.once('invoices', dayName(day))
      }
      return cluster.runCount('invoices')
    })
    t.same({ before, after }, { before: 6, after: 12 })
  })

  t.test('20,000 order IDs stay beside ten jobs that run every minute', async (t) => {
    const kept = compare((cluster) => {
      for (let order = 0; order < scaled(20_000); order++) cluster.once('orders', `order-${order}`)
      for (let day = 0; day < 8; day++) runFrequentJobs(cluster, { day, count: 10 })
      return cluster.runCount('orders')
    })
    t.same(kept, { before: scaled(20_000), after: scaled(20_000) })
  })

  t.test("200 migrations stay beside another tenant's 2,000 daily jobs", async (t) => {
    const kept = compare((cluster) => {
      for (let index = 0; index < 200; index++) cluster.as('shop').once('migrate', `schema-${index}`)
      for (let day = 0; day < 45; day++)
        cluster.as('crm').onceEach({ prefix: 'mail', count: scaled(2000) }, dayName(day))
      return cluster.runCount('migrate')
    })
    t.same(kept, { before: 200, after: 200 })
  })

  t.test('a job that runs every minute beside 2,000 daily jobs loses a quarter of its history', async (t) => {
    const { before, after } = compare((cluster) => {
      for (let day = 0; day < 40; day++) {
        for (let minute = 0; minute < minutes; minute++) {
          cluster.once('poll', minuteName(day * minutesPerDay + minute))
          for (let job = minute; job < scaled(2000); job += minutes) cluster.once(`mail-${job}`, dayName(day))
        }
      }
      return cluster.runCount('poll')
    })
    t.ok(before > scaled(25_000), `${before} minutes in version 9`)
    t.equal(Math.round((4 * after) / before), 3, `${after} minutes in version 10`)
  })

  t.test('a backfill of 365 days beside 1,000 daily jobs is not repeated when it is requested again', async (t) => {
    const repeated = compare((cluster) => {
      const daily = { prefix: 'mail', count: scaled(1000) }
      const days = Array.from({ length: 365 }, (_, day) => dayName(day - 365))
      let today = 0
      while (today < 80 || cluster.state.jobs.evicted.routine === 0) cluster.onceEach(daily, dayName(today++))
      for (const day of days) cluster.once('backfill', day)
      cluster.onceEach(daily, dayName(today))
      return days.filter((day) => cluster.once('backfill', day)).length
    })
    t.same(repeated, { before: 0, after: 0 })
  })
}
