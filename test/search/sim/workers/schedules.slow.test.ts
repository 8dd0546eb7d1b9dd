// Histories of schedulers that ask the nodes for their next run, beside schedulers of the Node.js client.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import type { RunWork } from '../../../../src/client/index.ts'
import { runNameOf } from '../../../../src/scheduling/jobs/timetable.ts'
import type { ClusterOptions } from '../liveness/cluster.ts'
import { leaderOf } from '../liveness/run.ts'
import { Group } from './group.ts'
import { Link } from './link.ts'
import { PollingScheduler } from './polling-scheduler.ts'
import type { SchedulerOptions } from './polling-scheduler.ts'

const cron = '*/10 * * * * *'

/** Starts a cluster, five seconds before a run is due. Runs are numbered from that one. */
async function start(t: Test, options: Partial<ClusterOptions> = {}) {
  const world = await Group.start({ maxVersion: oldestServedVersion, ...options })
  const { cluster } = world
  const schedulers: PollingScheduler[] = []
  t.teardown(() => (schedulers.forEach((each) => each.crash()), world.stop()))
  const first = Math.ceil((cluster.time.now() + 5000) / 60_000) * 60_000
  await cluster.time.advance(first - 5000 - cluster.time.now())
  /** Such as `a 0`, or `a 0#2` for a second attempt. */
  const begun: string[] = []
  const numberOf = (run: string): number | string => (run.endsWith('Z') ? (Date.parse(run) - first) / 10_000 : 'extra')
  const noted =
    (owner: string, work?: RunWork<unknown>): RunWork<unknown> =>
    (held) => {
      begun.push(`${owner} ${numberOf(held.run.name)}${held.run.attempt > 1 ? `#${held.run.attempt}` : ''}`)
      return work?.(held)
    }
  const poll = (owner: string, { work, ...more }: Partial<SchedulerOptions> = {}): PollingScheduler => {
    const setup = { job: 'report', cron, work: noted(owner, work), ...more }
    const scheduler = new PollingScheduler(cluster, new Link(cluster, schedulers.length), setup)
    schedulers.push(scheduler)
    return scheduler
  }
  const schedule = (owner: string, jitterMs = 0) =>
    cluster.client({ ttlMs: 3000 }).schedule('report', cron, noted(owner), { jitterMs, onError: () => {} })
  const missedBy = ({ missed }: PollingScheduler) =>
    missed.flatMap(({ reason, runs, pause }) => runs.map((run) => `${pause ? 'paused' : reason} ${numberOf(run)}`))
  return { world, cluster, first, begun, poll, schedule, missedBy }
}

const withoutOwners = (begun: readonly string[]): string[] => begun.map((line) => line.replace(/^\w+ /, ''))

t.test('schedulers of both kinds execute each run once, at the same jittered time', async (t) => {
  const { world, cluster, first, begun, poll, schedule, missedBy } = await start(t)
  const node = schedule('node', 4000)
  const startsAt = node.next?.getTime() ?? 0
  const pollers = ['a', 'b'].map((owner) => poll(owner, { jitterMs: 4000 }))
  await world.timeUntil(() => begun.length > 0)
  t.ok(startsAt > first + 100 && Math.abs(cluster.time.now() - startsAt) <= 100)
  await world.pass(10_000)
  await cluster.finish(node.stop())
  await world.pass(first + 36_000 - cluster.time.now())
  t.same(withoutOwners(begun), ['0', '1', '2', '3'])
  t.same(pollers.flatMap(missedBy), [])
})

t.test('a run whose scheduler is killed is finished by one of the other kind', async (t) => {
  const { world, begun, poll, schedule } = await start(t)
  const a = poll('a', { work: () => new Promise(() => {}) })
  await world.pass(6000)
  schedule('node')
  a.crash()
  await world.pass(8000)
  t.same(begun, ['a 0', 'node 0#2'])
})

t.test('the runs behind hung work are reported, and a long run is not overdue', async (t) => {
  const { world, first, begun, poll, missedBy } = await start(t)
  const a = poll('a', { cron: `${first / 60_000} * * * *`, job: 'long', work: () => new Promise(() => {}) })
  const b = poll('b', { work: ({ signal }) => once(signal, 'abort') })
  await world.pass(36_000)
  t.same(missedBy(b), ['late 1', 'late 2'])
  b.crash()
  await world.pass(90_000)
  t.match(await world.call('/v1/jobs/long'), { runs: [{ state: 'running' }], schedule: { overdue: false } })
  t.same([begun.length, a.missed], [2, []])
})

t.test('a run is not started after its period, although the cluster was stalled across its end', async (t) => {
  const { world, cluster, begun, poll, missedBy } = await start(t, { nodes: 3 })
  const { token } = Object(await world.call('/v1/locks/report/acquire', { ttlMs: 60_000 }))
  const a = poll('a')
  await world.pass(12_000)
  const others = cluster.ids.filter((id) => id !== leaderOf(cluster))
  const restarts = others.map((id) => cluster.inject(id, { kind: 'crash' }))
  await world.pass(4000)
  for (const restart of restarts) restart()
  await world.timeUntil(() => cluster.ready.length === 3)
  await world.call('/v1/locks/report/release', { token })
  await world.timeUntil(() => begun.length > 0)
  t.same([begun, missedBy(a)], [['a 1'], ['late 0']])
})

t.test('an operator can request an extra run, and retry one that was given up', async (t) => {
  const { world, first, begun, poll, missedBy } = await start(t)
  const work: RunWork<unknown> = () => (begun.length === 1 ? Promise.reject(new Error('disk full')) : null)
  const a = poll('a', { cron: '0 * * * * *', maxAttempts: 1, work })
  await world.pass(8000)
  t.same(missedBy(a), ['given_up 0'])
  await world.call('/v1/jobs/report/retry', { run: runNameOf(first) })
  await world.pass(11_000)
  await world.call('/v1/jobs/report/run-now', {})
  await world.pass(11_000)
  t.same([begun, missedBy(a)], [['a 0', 'a 0#2', 'a extra'], ['given_up 0']])
})

t.test('a pause skips runs, and a resume starts only the latest', async (t) => {
  const { world, begun, poll, missedBy } = await start(t)
  await world.call('/v1/pauses', { scope: 'report' })
  const a = poll('a')
  await world.pass(28_000)
  await world.call('/v1/pauses?scope=report', undefined, 'DELETE')
  await world.pass(1000)
  t.same([begun, missedBy(a)], [['a 2'], ['paused 0', 'paused 1']])
})

t.test('a new scheduler catches up only within its limit, and reports what earlier ones left', async (t) => {
  const { world, cluster, begun, poll, missedBy } = await start(t)
  await cluster.finish(world.cluster.sleep(0).then(() => poll('gone').stop()))
  await world.pass(30_000)
  const strict = poll('strict', { catchUpMs: 1000 })
  await world.pass(1000)
  t.same([begun, missedBy(strict)], [[], ['late 0', 'late 1', 'late 2']])
  poll('lenient', { catchUpMs: 9000 })
  await world.pass(1000)
  t.same(begun, ['lenient 2'])
})
