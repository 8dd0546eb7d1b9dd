// Tests the cooldowns after a slow cron expression, in virtual time.
import t from 'tap'
import { Cooldowns, TimeBudget, tickMs } from '../../../src/service/workers/cron-time-limit.ts'

function createThread() {
  const host = { now: 0, isSlow: true }
  const cooldowns = new Cooldowns(() => host.now)
  const ask = (lane: string, cron = '@daily'): string => {
    const task = { lane, question: { job: 'report', cron, now: 0, history: { runs: [], isPartial: false } } }
    const rejection = cooldowns.rejectionOf(task)
    if (rejection !== null && 'problem' in rejection) return rejection.problem.code
    if (host.isSlow) cooldowns.start(task)
    else cooldowns.reset(task)
    return host.isSlow ? 'interrupted' : 'answered'
  }
  return { host, ask }
}

t.test('the cooldown of a slow schedule doubles up to ten minutes, and starts over after a success', async (t) => {
  const { host, ask } = createThread()
  const cooldownSeconds = (): number => {
    let seconds = 0
    for (; ask('ann') === 'overloaded'; seconds++) host.now += 1000
    return seconds
  }
  t.same(Array.from({ length: 11 }, cooldownSeconds), [0, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600])
  host.isSlow = false
  t.equal(cooldownSeconds(), 600)
  t.equal(ask('ann'), 'answered')
  host.isSlow = true
  t.same(Array.from({ length: 2 }, cooldownSeconds), [0, 2])
})

t.test('a slow schedule costs its own lane a second, and other lanes nothing', async (t) => {
  const { host, ask } = createThread()
  t.equal(ask('ann'), 'interrupted')
  host.isSlow = false
  t.same([ask('ann', '@hourly'), ask('bob')], ['overloaded', 'answered'])
  host.now += 1000
  t.same([ask('ann', '@hourly'), ask('ann')], ['answered', 'overloaded'])
})

t.test('a question gets one second, or two if the process had no CPU time', async (t) => {
  const limitMsAt = (cpuShare: number): number => {
    let elapsedMs = 0
    const budget = new TimeBudget(() => elapsedMs * cpuShare)
    do elapsedMs += tickMs
    while (budget.tick() && elapsedMs < 60_000)
    return elapsedMs
  }
  t.same([1, 0.1, 0].map(limitMsAt), [1000, 2000, 2000])
})
