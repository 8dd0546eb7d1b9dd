// The deployments that no seed draws: changed settings, a late key, and runs that outlast the TTL. These also compare what
// the clients report.
import t from 'tap'
import { jobCheckMs } from '../../../src/scheduling/jobs/decision.ts'
import { prepareDrill } from './scenario.ts'
import { executedOnce } from './ledger.ts'
import { dailyAt, everyMinuteUntil, inSeconds, minutesAgo, passingOf, secondsAfter } from './times.ts'

t.setTimeout(900_000)
const timeout = 300_000
const drill = await prepareDrill(t)
// The scenarios mostly wait.
t.jobs = 2

const beyondTtlSeconds = 33
const daySeconds = 86_400

t.test('between runs, one by one and then all at once across a due time', { timeout }, (t) => {
  const first = inSeconds(0)
  const second = secondsAfter(first, 60)
  const release = { cron: everyMinuteUntil(second) }
  return drill(t, {
    async play(service) {
      await service.start(release)
      await service.awaitDone(first)
      await service.replaceOneByOne(release)
      await service.stop(...service.running)
      await passingOf(second)
      await service.start(release)
      await service.awaitDone(second)
    },
    runs: executedOnce(first, second),
  })
})

t.test('a deployment during a run lets it finish, and its new schedule loses no run', { timeout }, (t) => {
  const frequentRun = minutesAgo(10)
  const dailyRun = minutesAgo(1)
  return drill(t, {
    async play(service) {
      service.ledger.holdRuns()
      await service.start({ cron: everyMinuteUntil(frequentRun) })
      const { holder, standby } = await service.awaitStandby(frequentRun)
      service.signal(holder)
      await service.stop(standby)
      await service.start({ cron: dailyAt(dailyRun) }, 1)
      service.ledger.letRunsFinish()
      await service.stop(holder)
      await service.awaitDone(frequentRun)
      await service.awaitDone(dailyRun)
    },
    runs: executedOnce(frequentRun, dailyRun),
  })
})

t.test('all at once during a run that outlasts the TTL', { timeout }, (t) => {
  const run = minutesAgo(1)
  const release = { cron: dailyAt(run) }
  return drill(t, {
    async play(service) {
      service.ledger.holdRuns()
      await service.start(release)
      const { holder, standby } = await service.awaitStandby(run)
      service.signal(holder)
      await service.stop(standby)
      await passingOf(inSeconds(beyondTtlSeconds))
      service.ledger.letRunsFinish()
      await service.stop(holder)
      await service.start(release, 1)
      await service.awaitDone(run)
    },
    runs: executedOnce(run),
  })
})

t.test('a late key stops no run, and the deployment that follows lets it finish', { timeout }, (t) => {
  const run = minutesAgo(1)
  // The key may expire just before a renewal. The recipe's grace period would then begin before the new key arrives.
  const release = { cron: dailyAt(run), graceSeconds: 2 }
  return drill(t, {
    async play(service) {
      service.ledger.holdRuns()
      await service.start(release)
      const { holder } = await service.awaitStandby(run)
      const key = await service.rotateKey(0)
      // Every scheduler reads its job in this time, and no lease ends.
      await passingOf(inSeconds(jobCheckMs / 1000 + 2))
      service.deliverKey(key)
      service.signal(holder)
      await service.replaceOneByOne(release)
      service.ledger.letRunsFinish()
      await service.stop(holder)
      await service.awaitDone(run)
    },
    runs: executedOnce(run),
    reports: ['rejected key'],
  })
})

t.test('a frequent job that becomes daily executes its first daily run', { timeout }, (t) => {
  const frequentRun = minutesAgo(10)
  const dailyRun = inSeconds(15)
  return drill(t, {
    async play(service) {
      await service.start({ cron: everyMinuteUntil(frequentRun) }, 1)
      await service.awaitDone(frequentRun)
      await service.replaceOneByOne({ cron: dailyAt(dailyRun) })
      await service.awaitDone(dailyRun)
      await service.awaitDueTime(secondsAfter(dailyRun, daySeconds))
    },
    runs: executedOnce(frequentRun, dailyRun),
  })
})

t.test('a new time and partition count, and their rollback, repeat and overlap nothing', { timeout }, (t) => {
  const run = minutesAgo(31)
  const movedRun = minutesAgo(1)
  return drill(t, {
    async play(service) {
      await service.start({ cron: dailyAt(run) })
      await service.awaitDone(run)
      await service.replaceOneByOne({ cron: dailyAt(movedRun), partitions: 3 })
      await service.awaitDueTime(secondsAfter(movedRun, daySeconds))
      await service.replaceAllAtOnce({ cron: dailyAt(run) })
      await service.awaitDueTime(secondsAfter(run, daySeconds))
    },
    runs: executedOnce(run),
    reports: ['substituted run', 'different partitions'],
  })
})

t.test('a run that outlasts the drain time is interrupted with a report, and repeated', { timeout }, (t) => {
  const run = minutesAgo(1)
  return drill(t, {
    async play(service) {
      service.ledger.holdRuns()
      await service.start({ cron: dailyAt(run), drainSeconds: 1 })
      const { holder } = await service.awaitStandby(run)
      await service.stop(holder)
      service.ledger.letRunsFinish()
      await service.awaitDone(run)
    },
    runs: [`started ${run}`, `interrupted ${run}`, ...executedOnce(run)],
    reports: ['drain limit'],
  })
})

t.test('a replica that waits for its last batches starts no run', { timeout }, (t) => {
  const run = inSeconds(40)
  return drill(t, {
    async play(service) {
      await service.start({ cron: dailyAt(run) }, 1)
      const replicas = service.running
      await passingOf(secondsAfter(run, -6))
      await service.ledger.whilePrices('stuck', async () => {
        await passingOf(secondsAfter(run, -3))
        service.terminate(...replicas)
        await passingOf(secondsAfter(run, 3))
      })
      await service.stop(...replicas)
    },
    runs: [],
  })
})
