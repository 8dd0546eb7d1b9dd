// Tests what schedulers do while their job is paused, and after the resume.
import t from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'
import { jobFixture, missedIn } from './job-fixture.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const { jobOf, jumpTo } = jobFixture(cluster)

t.test('a paused job skips and reports its runs, and a resume starts only the latest', async (t) => {
  const { begun, errors, start, announced, raised } = jobOf(t, '59 * * * *')
  const { client } = start()
  start()
  await cluster.advance(2_000)
  await client.pause(t.name, { reason: 'wrong totals' })
  for (const time of ['00:59', '01:59', '02:59', '03:30']) await jumpTo(`2026-12-25T${time}:00Z`)
  t.same([begun.length, await raised()], [1, ['paused']])
  t.match(await announced(), { overdue: false })
  await client.resume(t.name)
  await cluster.advance(12_000)
  t.same([begun.slice(1), await raised()], [['2026-12-25T02:59:00Z 1'], []])
  t.same(missedIn(errors), ['2026-12-25T00:59:00Z', '2026-12-25T01:59:00Z'])
  for (const error of errors)
    t.match(error, { message: /skipped run .* paused by .*wrong totals/, details: { pause: { scope: t.name } } })
})

t.test('a deployment during a pause does not cost the run that waits for the resume', async (t) => {
  const { begun, errors, start, raised } = jobOf(t)
  const old = start().client
  await old.pause(t.name)
  await jumpTo('2026-12-25T09:00:00Z')
  await cluster.until(old.close())
  const { client } = start()
  await cluster.advance(100)
  await client.resume(t.name)
  await cluster.advance(100)
  t.same([begun, errors, await raised()], [['2026-12-24T23:59:00Z 1'], [], []])
})

t.test('a run whose start deadline passes during a pause does not make the job overdue afterwards', async (t) => {
  const { begun, errors, start, raised } = jobOf(t)
  const { client } = start({ startDeadlineMs: 5_000 })
  await client.pause(t.name)
  await cluster.advance(2_000)
  await jumpTo('2026-12-25T09:00:00Z')
  await client.resume(t.name)
  await cluster.advance(100)
  t.same([begun, missedIn(errors), await raised()], [[], ['2026-12-24T23:59:00Z'], []])
})

t.test('a pause hides that a job has failed and lost its schedulers only while it lasts', async (t) => {
  const { start, raised } = jobOf(t)
  const { client, schedule } = start({ maxAttempts: 1, work: () => Promise.reject(new Error('disk full')) })
  await cluster.advance(4_000)
  await schedule.stop()
  await jumpTo('2026-12-26T09:00:00Z')
  await client.pause(t.name)
  t.same(await raised(), ['paused'])
  await client.resume(t.name)
  t.same(await raised(), ['failing', 'overdue'])
})

t.test('runs that were missed before a pause are not blamed on it, or executed after it', async (t) => {
  const { begun, errors, start } = jobOf(t)
  const { client, schedule } = start()
  await cluster.advance(2_000)
  await schedule.stop()
  await jumpTo('2026-12-27T09:00:00Z')
  await client.pause(t.name)
  start()
  await cluster.advance(100)
  await client.resume(t.name)
  await cluster.advance(100)
  t.match(errors[0], { message: /missed run 2026-12-25T23:59:00Z/ })
  t.same([begun.length, missedIn(errors).length], [1, 2])
})
