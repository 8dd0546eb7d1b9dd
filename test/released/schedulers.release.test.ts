// Schedulers of 0.7.0, which announce no expression, share a job with those of this release while the cluster is upgraded.
import t from 'tap'
import { isHoldfastError } from '../../src/client/index.ts'
import type { Schedule } from '../../src/client/index.ts'
import { runNameOf } from '../../src/scheduling/jobs/timetable.ts'
import { stableLeader, until } from '../support/processes/process-cluster.ts'
import { current, importClient, releaseOf } from './builds.ts'
import type { Build } from './builds.ts'
import { frequentCheckpoints, MixedCluster } from './mixed-cluster.ts'

t.setTimeout(900_000)

const release = releaseOf('0.7.0')
const periodMs = 3000
const expression = { cron: '*/3 * * * * *', timeZone: 'Europe/Berlin' }

const flags = { ...frequentCheckpoints, ...stableLeader }
const cluster = await MixedCluster.start(t, release, { flags, isSecure: false })
const first = cluster.member(0)

const executed: { readonly run: string; readonly build: Build }[] = []
const missed = new Set<string>()
const errors: unknown[] = []

/** A restart of the leader can cost a run, which the schedulers must then report. */
function onError(error: unknown): void {
  if (isHoldfastError(error) && error.code === 'run_missed') for (const run of error.details.runs ?? []) missed.add(run)
  else errors.push(error)
}

async function startScheduler(build: Build): Promise<Schedule> {
  const { LockClient } = await importClient(build)
  const client = new LockClient({ ...cluster.clientOptions, ttlMs: 300_000, onTrouble: () => {} })
  t.teardown(() => client.close())
  return client.schedule('report', expression, ({ run }) => executed.push({ run: run.name, build }), { onError })
}

const schedulers = new Map<Build, Schedule>()
for (const build of [release, current]) schedulers.set(build, await startScheduler(build))

async function awaitRuns(count: number): Promise<void> {
  const total = executed.length + count
  await until(`${count} more runs are executed`, async () => executed.length >= total)
}

/** Lets both schedulers compete, and then each execute a run alone, because one of them may always be faster. */
async function shareRuns(): Promise<void> {
  for (const [build, scheduler] of schedulers) {
    await awaitRuns(2)
    await scheduler.stop()
    await awaitRuns(1)
    schedulers.set(build, await startScheduler(build))
  }
}

/** Two schedulers in other languages have different schedules, and take their cursors from node to node. */
const cursors = new Map<string, unknown>()
async function askEveryNode(): Promise<void> {
  for (const member of cluster.members)
    for (const cron of ['0 0 1 1 *', '0 0 1 7 *']) {
      const { status, body, text } = await member.post('/v1/jobs/polled/next', { cron, cursor: cursors.get(cron) })
      if (status !== 200 || Object(body['warnings']).length > 0) errors.push(text)
      cursors.set(cron, body['cursor'])
    }
}

const scheduleOf = async (job: string) => Object((await first.get(`/v1/jobs/${job}`)).body['schedule'])

await t.test('before the upgrade is finalized, no expression is stored, and a node can be rolled back', async (t) => {
  await shareRuns()
  await cluster.roll(current, askEveryNode)
  await shareRuns()
  const early = await first.post('/v1/jobs/report/schedule', { dueAt: '2100-01-01T00:00:00Z', expression })
  t.match(early, { status: 400, body: { field: 'expression' } })
  t.same(Object.keys(await scheduleOf('report')), ['dueAt', 'overdue', 'requested'])

  await first.checkpoint()
  await first.switchTo(release)
  await cluster.transferTo(first)
  await askEveryNode()
  await shareRuns()
  t.match(await scheduleOf('polled'), { overdue: false })
  await first.switchTo(current)
})

await t.test('afterwards, running schedulers announce their expressions, which survive a restart', async (t) => {
  await until('the upgrade is finalized', async () => (await first.post('/v1/cluster/finalize-upgrade')).status === 200)
  await cluster.reachesVersion(current.clusterVersion)
  t.same(await until('the job has an expression', async () => (await scheduleOf('report')).expression), expression)
  await askEveryNode()
  await first.checkpoint()
  await first.switchTo(current)
  t.has(await scheduleOf('polled'), { expression: { cron: '0 0 1 7 *' }, previousExpression: { cron: '0 0 1 1 *' } })
  await shareRuns()
  t.match(await cluster.startCli(release, ['jobs']).exit, { code: 0, out: /^report /m })
})

await t.test('every run was executed once, or reported', async (t) => {
  for (const scheduler of schedulers.values()) await scheduler.stop()
  const runs = executed.map(({ run }) => run)
  const times = runs.map((run) => Date.parse(run))
  const due: string[] = []
  for (let time = Math.min(...times); time <= Math.max(...times); time += periodMs) due.push(runNameOf(time))
  const lost = due.filter((run) => !runs.includes(run) && !missed.has(run))
  t.same({ lost, repeated: runs.length - new Set(runs).size, errors }, { lost: [], repeated: 0, errors: [] })
  t.equal(new Set(executed.map(({ build }) => build)).size, 2, 'both releases executed runs')
  t.comment(`${runs.length} of ${due.length} runs were executed`)
})
