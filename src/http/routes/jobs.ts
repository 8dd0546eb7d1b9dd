// Routes for jobs, the locks that are taken with `once`: list them, show their runs, and forget runs.
import { asLockName } from '../../base/ids.ts'
import { listJobs, viewJob } from '../../lockfsm/job-views.ts'
import { since } from '../../lockfsm/state/version.ts'
import { lockInPath, prefixInQuery } from '../access/needs.ts'
import { readablePage } from '../access/readable.ts'
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { cursorOf, lockAfter } from '../cursor.ts'
import { limits } from '../../api/limits.ts'
import { checkQueryEncoding } from '../../api/names.ts'
import { shownRun } from '../runs.ts'
import { checkVersion } from './locks.ts'
import { Routes } from './routes.ts'

const { LockParams: params } = api

export function addJobRoutes(app: App, backend: Backend): void {
  const routes = new Routes('jobs', app, backend)
  routes.read('GET /v1/jobs', {
    id: 'listJobs',
    metric: 'list_jobs',
    summary: 'List the jobs with their last runs, in byte order of their names',
    needs: { right: 'read', on: prefixInQuery },
    query: api.LocksQuery,
    answers: { 200: api.JobsView },
    isLong: true,
    view: ({ query, url, headers }, pass) => {
      checkQueryEncoding(url)
      const { prefix = '' } = query
      const page = { prefix, after: lockAfter(query.cursor), limit: Number(query.limit ?? limits.pageDefault) }
      return (state) => {
        const { rows: jobs, next } = readablePage(pass.rights, page, {
          rows: (part) => listJobs(state, part).jobs,
          nameOf: ({ job }) => job,
        })
        const shown = jobs.map((job) => ({
          ...job,
          last: job.last === null ? null : shownRun(pass.shownRun(job.last), headers),
        }))
        return { body: { jobs: shown, cursor: cursorOf('locks', next) } }
      }
    },
  })
  routes.read('GET /v1/jobs/:lock', {
    id: 'readJob',
    metric: 'read_job',
    summary: 'Show the last runs of a job',
    needs: { right: 'read', on: lockInPath },
    params,
    query: api.ReadQuery,
    answers: { 200: api.JobView },
    view: ({ params, headers }, pass) => {
      const name = asLockName(params.lock)
      return (state) => {
        const job = viewJob(state, name)
        return { body: { ...job, runs: job.runs.map((run) => shownRun(pass.shownRun(run), headers)) } }
      }
    },
  })
  routes.command('DELETE /v1/jobs/:lock', {
    id: 'forgetRuns',
    metric: 'forget_runs',
    summary: 'Forget one run of a job, or all: what is forgotten can run again',
    needs: { right: 'operate', on: lockInPath },
    params,
    query: api.ForgetQuery,
    answers: { 200: api.RunsForgotten },
    command: ({ params, query, url }) => {
      checkQueryEncoding(url)
      checkVersion('once', since.once, backend)
      return { kind: 'forgetRuns', lock: asLockName(params.lock), run: query.run ?? null }
    },
  })
}
