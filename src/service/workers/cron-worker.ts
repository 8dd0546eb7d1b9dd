// The program of the thread that evaluates cron expressions (cron-thread.ts). It answers each question in order.
import { parentPort } from 'node:worker_threads'
import { asError } from '../../base/assert.ts'
import { answer } from './next-run.ts'
import type { Answer, Question } from './next-run.ts'
import { backUpEntry, restoreEntry, scheduleKeyOf } from './schedule-cache.ts'

export interface CronRequest {
  readonly question: Question
  /** The latest backup of the schedule's cache entry, which an earlier thread may have made. */
  readonly backup: string | undefined
}

export interface CronResult {
  readonly answer: Answer
  readonly backup: string | undefined
}

// This loads the time zone data and compiles the code, which must not count toward the time of the first question.
answer({ job: 'warm-up', cron: '0 0 * * *', now: 0, history: { runs: [], isPartial: false } })
parentPort?.postMessage('ready')

parentPort?.on('message', (request: CronRequest) => {
  try {
    respond(request)
  } catch (error) {
    parentPort?.postMessage(asError(error))
  }
})

function respond({ question, backup }: CronRequest): void {
  const key = scheduleKeyOf(question)
  restoreEntry(key, backup)
  parentPort?.postMessage({ answer: answer(question), backup: backUpEntry(key) } satisfies CronResult)
}
