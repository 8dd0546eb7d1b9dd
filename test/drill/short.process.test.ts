// The part of the deployment drill that waits for no lease and no due time. full.deadline.release.test.ts has the rest.
import t from 'tap'
import { prepareDrill } from './drill.ts'
import { executedOnce } from './ledger.ts'
import { dailyAt, everyMinuteUntil, minutesAgo } from './times.ts'

// With empty caches, Go first compiles the standard library.
t.setTimeout(900_000)
const drill = await prepareDrill(t)

t.test('a deployment during a run lets it finish, and its new schedule loses no run', { timeout: 300_000 }, (t) => {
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
