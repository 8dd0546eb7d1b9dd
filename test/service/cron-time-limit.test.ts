// Tests the cooldowns after a slow cron expression, in virtual time.
import t from 'tap'
import { CronTimeLimit, computeWithin } from '../../src/service/workers/cron-time-limit.ts'
import { answer } from '../../src/service/workers/next-run.ts'

function createThread() {
  const host = { now: 0, cpuMs: 0, isSlow: true, stalls: 0 }
  const limit = new CronTimeLimit({
    now: () => host.now,
    cpuMs: () => host.cpuMs,
    answerWithin: (question, limitMs) => {
      if (host.stalls > 0) host.stalls--
      else if (host.isSlow) host.cpuMs += limitMs
      else return answer(question)
      host.now += limitMs
      return null
    },
  })
  const ask = (lane: string, cron = '@daily'): string => {
    const result = limit.evaluate({
      lane,
      question: { job: 'report', cron, now: 0, history: { runs: [], isPartial: false } },
    })
    if (result.wasInterrupted) return 'interrupted'
    return 'problem' in result.answer ? result.answer.problem.code : 'answered'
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

t.test('a question gets one more attempt only if the process had no CPU time', async (t) => {
  const { host, ask } = createThread()
  t.same([ask('ann'), host.now], ['interrupted', 1000])
  host.isSlow = false
  host.stalls = 1
  t.equal(ask('bob'), 'answered')
  host.stalls = 2
  t.equal(ask('bob'), 'interrupted')
})

t.test('an error of the computation is not mistaken for the time limit', async (t) => {
  t.throws(() => computeWithin(() => JSON.parse('{'), 60_000), SyntaxError)
})

t.test('a computation is interrupted at the time limit', async (t) => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 8000)
  t.equal(computeWithin(block, 1), null)
})
