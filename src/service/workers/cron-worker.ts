// The program of the thread that evaluates cron expressions (cron-thread.ts). It answers each question in order.
import { parentPort } from 'node:worker_threads'
import { asError } from '../../base/assert.ts'
import { CronTimeLimit, computeWithin } from './cron-time-limit.ts'
import type { CronTask } from './cron-time-limit.ts'
import { answer } from './next-run.ts'

const timeLimit = new CronTimeLimit({
  answerWithin: (question, limitMs) => computeWithin(() => answer(question), limitMs),
  now: () => performance.now(),
  cpuMs: () => process.cpuUsage().user / 1000,
})

// This loads the time zone data and compiles the code, which must not count toward the time of the first question.
answer({ job: 'warm-up', cron: '0 0 * * *', now: 0, history: { runs: [], isPartial: false } })

parentPort?.on('message', (task: CronTask) => {
  try {
    parentPort?.postMessage(timeLimit.evaluate(task))
  } catch (error) {
    parentPort?.postMessage(asError(error))
  }
})
