// The operations on jobs, which are locks acquired with `once`: list them, show their runs, confirm an attempt, and
// forget runs.
import * as api from '../../api/index.ts'
import { asLockName, asToken } from '../../base/ids.ts'
import * as views from '../../lockfsm/views/jobs.ts'
import { since } from '../../lockfsm/state/version.ts'
import { addressedLock, queriedPrefix } from '../auth/permissions.ts'
import { ok } from '../core/responder.ts'
import { cursorOf, pageLimit, pageOf, sequenceAfter } from './inputs.ts'
import { operation } from './operation.ts'
import { readablePage, showRun } from './views.ts'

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
      const { rows, next } = readablePage(call.auth.permissions, page, {
        rows: (part) => views.listJobs(state, part).jobs,
        nameOf: ({ job }) => job,
      })
      const jobs = rows.map((job) => ({ ...job, last: job.last === null ? null : showRun(job.last, call) }))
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
    return (state) => {
      const { next, ...job } = views.viewJob(state, asLockName(call.params.lock), page)
      return ok({ ...job, runs: job.runs.map((run) => showRun(run, call)), cursor: cursorOf('runs', next) })
    }
  },
})

export const confirmRun = operation({
  name: 'confirmRun',
  metric: 'confirm_run',
  summary: 'Confirm the grant for a job run before starting the work, so that it counts as an attempt',
  requires: { permission: 'hold', on: addressedLock, only: 'keeps' },
  params: api.LockParams,
  body: api.ConfirmBody,
  responses: { ok: api.ConfirmResponse },
  errors: ['token_stale'],
  versions: [{ feature: 'confirm', since: since.runPolicy }],
  command: ({ params, body }) => ({ kind: 'confirmRun', lock: asLockName(params.lock), token: asToken(body.token) }),
})

export const forgetRuns = operation({
  name: 'forgetRuns',
  metric: 'forget_runs',
  summary: "Delete one or all runs from a job's history, so that they can run again",
  requires: { permission: 'operate', on: addressedLock },
  params: api.LockParams,
  query: api.ForgetQuery,
  responses: { ok: api.ForgetResponse },
  versions: [{ feature: 'once', since: since.once }],
  command: ({ params, query }) => ({ kind: 'forgetRuns', lock: asLockName(params.lock), run: query.run ?? null }),
})
