// The program of the thread that evaluates cron expressions (cron-thread.ts). It answers each question in order.
import { parentPort } from 'node:worker_threads'
import { asError } from '../../base/assert.ts'
import { CronTimeLimit, computeWithin } from './cron-time-limit.ts'
import type { CronTask } from './cron-time-limit.ts'
import { answer } from './next-run.ts'
import { scheduleOf } from './schedule-cache.ts'

const timeLimit = new CronTimeLimit({
  answerWithin: (question, limitMs) => computeWithin(() => answer(question), limitMs),
  now: () => performance.now(),
})

// This loads the time zone data, which must not count toward the time of the first question.
scheduleOf({ cron: '@daily', timeZone: 'UTC' }).timetable(0)

parentPort?.on('message', (task: CronTask) => {
  try {
    parentPort?.postMessage(timeLimit.evaluate(task))
  } catch (error) {
    parentPort?.postMessage(asError(error))
  }
})
