// The operations on jobs, which are locks acquired with `once`: list them, show their runs, confirm an attempt,
// announce a schedule, and request, retry or forget runs.
import * as api from '../../api/index.ts'
import { asLockName, asToken } from '../../base/ids.ts'
import { extraRunName } from '../../base/run-names.ts'
import * as views from '../../lockfsm/views/jobs.ts'
import { addressedLock, queriedPrefix } from '../auth/permissions.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, pageLimit, pageOf, sequenceAfter } from './inputs.ts'
import { operation } from './operation.ts'
import { fittingPage, shortPage } from './pages.ts'
import type { Call } from './operation.ts'
import { readablePage, showPauseField, showRun } from './views.ts'

export const listJobs = operation({
  name: 'listJobs',
  metric: 'list_jobs',
  summary: 'List the jobs with their last runs, in byte order of their names',
  requires: { permission: 'read', on: queriedPrefix },
  query: api.LocksQuery,
  responses: { ok: api.JobsView },
  isLong: true,
  view: (call) => {
    const page = pageOf(call.query)
    return (state) => {
      const read = (limit: number) =>
        readablePage(
          call.auth.permissions,
          { ...page, limit },
          {
            rows: (part) => views.listJobs(state, part).jobs,
            nameOf: ({ job }) => job,
          },
        )
      const { rows, next } = fittingPage(page.limit, { read, rowsOf: (listed) => listed.rows })
      const jobs = rows.map(({ last, schedule, ...job }) => ({
        ...job,
        last: last === null ? null : showRun(last, call),
        ...scheduleField({ schedule, isPaused: job.pause !== undefined }, call),
        ...showPauseField(job, call),
      }))
      return ok({ jobs, cursor: cursorOf('locks', next) })
    }
  },
})

export const readJob = operation({
  name: 'readJob',
  metric: 'read_job',
  summary: 'List the runs of a job, newest first',
  requires: { permission: 'read', on: addressedLock },
  params: api.LockParams,
  query: api.JobQuery,
  responses: { ok: api.JobView },
  view: (call) => {
    const page = { after: sequenceAfter('runs', call.query.cursor), limit: pageLimit(call.query.limit) }
    return (state, isLong) => {
      const listed = (isLong ? fittingPage : shortPage)(page.limit, {
        read: (limit) => views.viewJob(state, asLockName(call.params.lock), { ...page, limit }),
        rowsOf: ({ runs }) => runs,
      })
      if (listed === 'long') return listed
      const { next, schedule, ...job } = listed
      const runs = job.runs.map((run) => showRun(run, call))
      const scheduled = scheduleField({ schedule, isPaused: job.pause !== undefined }, call)
      return ok({ ...job, runs, ...scheduled, ...showPauseField(job, call), cursor: cursorOf('runs', next) })
    }
  },
})

function scheduleField(job: Pick<views.JobHealth, 'schedule' | 'isPaused'>, { backend }: Call): object {
  const { schedule } = job
  if (schedule === null) return { schedule }
  const overdue = views.isOverdue(job, backend.wallClock())
  const { dueAt, requested, expression, previousExpression } = schedule
  return { schedule: { dueAt: new Date(dueAt).toISOString(), overdue, requested, expression, previousExpression } }
}

export const confirmRun = operation({
  name: 'confirmRun',
  metric: 'confirm_run',
  summary: 'Confirm the grant for a job run before starting the work, so that it counts as an attempt',
  role: 'grantUpdate',
  requires: { permission: 'hold', on: addressedLock },
  params: api.LockParams,
  body: api.ConfirmBody,
  responses: { ok: api.ConfirmResponse },
  errors: ['token_stale'],
  command: ({ params, body }) => ({ kind: 'confirmRun', lock: asLockName(params.lock), token: asToken(body.token) }),
})

export const announceSchedule = operation({
  name: 'announceSchedule',
  metric: 'announce_schedule',
  summary: 'Announce when the next run of a scheduled job is due, so that the job shows as overdue if none begins',
  requires: { permission: 'hold', on: addressedLock },
  params: api.LockParams,
  body: api.ScheduleBody,
  responses: { empty: api.NoContent },
  errors: ['quota_exceeded', 'disk_low'],
  command: ({ params, body }) => ({
    kind: 'announceSchedule',
    lock: asLockName(params.lock),
    dueAt: body.dueAt === null ? null : Date.parse(body.dueAt),
    expression: body.expression,
  }),
})

export const retryRun = operation({
  name: 'retryRun',
  metric: 'retry_run',
  summary: 'Retry a failed run: end its backoff, and give it another attempt if it has none left',
  requires: { permission: 'operate', on: addressedLock },
  params: api.LockParams,
  body: api.RetryBody,
  responses: { ok: api.RunRequestResponse },
  errors: ['not_runnable', 'quota_exceeded', 'disk_low'],
  command: ({ params, body }) => ({ kind: 'retryRun', lock: asLockName(params.lock), run: body.run ?? null }),
})

export const runNow = operation({
  name: 'runNow',
  metric: 'run_now',
  summary:
    'Ask the schedulers of a job for an extra run, which is named after the current time, unless one is requested and has not begun',
  requires: { permission: 'operate', on: addressedLock },
  params: api.LockParams,
  responses: { ok: api.RunRequestResponse },
  errors: ['not_runnable', 'quota_exceeded', 'disk_low'],
  command: ({ params, backend }) => ({
    kind: 'runNow',
    lock: asLockName(params.lock),
    run: extraRunName(backend.wallClock()),
  }),
})

export const forgetRuns = operation({
  name: 'forgetRuns',
  metric: 'forget_runs',
  summary: "Delete one or all runs from a job's history, so that they can run again",
  requires: { permission: 'operate', on: addressedLock },
  params: api.LockParams,
  query: api.ForgetQuery,
  responses: { ok: api.ForgetResponse },
  command: ({ params, query }) => ({ kind: 'forgetRuns', lock: asLockName(params.lock), run: query.run ?? null }),
})
