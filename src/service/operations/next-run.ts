// The call with which a client in any language is a scheduler. The node reads the job, decides as the Node.js client does,
// and announces the next run. The scheduler's progress is in its cursor, so any node can answer the next call.
import type { Static } from 'typebox'
import * as api from '../../api/index.ts'
import { historyRunsMax } from '../../scheduling/jobs/history.ts'
import { announceable } from '../../scheduling/jobs/plan.ts'
import { addressedLock } from '../auth/permissions.ts'
import { isOutage, ProblemError } from '../core/rejections.ts'
import type { Question } from '../workers/next-run.ts'
import { announceSchedule, readJob } from './jobs.ts'
import { operation } from './operation.ts'
import type { Call } from './operation.ts'
import { asRead, relay } from './relay.ts'

export const nextRun = operation({
  name: 'nextRun',
  metric: 'next_run',
  summary: 'Tell a scheduler which run of a cron schedule to request now, and which runs were missed',
  requires: { permission: 'hold', on: addressedLock },
  params: api.LockParams,
  body: api.NextRunBody,
  responses: { ok: api.NextRun },
  compose: async (call, responder) => {
    const { params, body, auth, backend } = call
    const now = body.now ?? Math.floor(backend.wallClock())
    const job = await relay<Job>(call, readJob, { params, query: { limit: String(historyRunsMax) } })
    const question = { ...body, job: params.lock, now, history: historyOf(job) }
    const asker = { identity: auth.identity, isWaiting: () => responder.isOpen }
    const answer = await asRead(call, () => backend.cron.ask(question, asker))
    if ('problem' in answer) throw new ProblemError(answer.problem)
    if (answer.announce !== undefined) answer.response.warnings.push(...(await announce(call, answer.announce)))
    return answer.response
  },
})

type NextRunCall = Call<Static<typeof api.LockParams>, unknown, Static<typeof api.NextRunBody>>
type Job = Static<typeof api.JobView>

/** Leaves out most of what the decision does not need, because the history is copied to another thread. */
function historyOf({ runs, reopened, schedule, pause, cursor }: Job): Question['history'] {
  const brief = runs.map(({ name, state, token, startedAt, endedAt, retryInMs, unconfirmed, failures }) => {
    const cause = state === 'given_up' ? (failures?.at(-1)?.cause ?? undefined) : undefined
    return { name, state, token, startedAt, endedAt, retryInMs, unconfirmed, cause }
  })
  return { runs: brief, reopened, schedule, pause, isPartial: cursor !== null }
}

/** Returns warnings. A failure must not keep the run from being requested, and the next call announces again. */
async function announce(call: NextRunCall, dueAt: number | null): Promise<readonly string[]> {
  const { cron, timeZone = 'UTC' } = call.body
  const expression = announceable({ cron, timeZone })
  try {
    const body = {
      dueAt: dueAt === null ? null : new Date(dueAt).toISOString(),
      ...(expression !== null && { expression }),
    }
    await relay(call, announceSchedule, { params: call.params, body })
    return []
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    if (isOutage(error.problem)) return []
    return [`the schedule could not be announced, so the job may lack its expression or its due time: ${error.message}`]
  }
}
