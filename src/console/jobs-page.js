// The jobs page: lists locks acquired with `once`, each with its latest run and its schedule.
import { html } from './preact.js'
import { badge, Card, empty, loaded, lockLink, runName, Title } from './components.js'
import { number, timestamp } from './format.js'
import { expressionText, hasFailed, overdueBadge, runColumns } from './job-page.js'
import { emptyList, NamePager, pageParams, Search, Switch } from './lists.js'
import { useLive } from './live.js'
import { pausedBadge, Pauses } from './pauses.js'
import { asLastKnown } from './staleness.js'
import { table } from './table.js'

/** @import { Caller, Jobs, JobSummary, Run } from './responses.d.ts' */

/** The API cannot filter jobs by state, so the console searches this many for each page of failed jobs. */
const jobsSearchedMax = 1000
const failuresPerPage = 100
const views = { All: { only: null }, Failed: { only: 'failed' } }

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function JobsPage({ query, caller }) {
  const { prefix, cursor, sort } = pageParams(query)
  const onlyFailed = query.get('only') === 'failed'
  const live = useJobs({ prefix, cursor }, { onlyFailed })
  const next = live.data?.cursor
  const scope = next ? ` among these ${number(jobsSearchedMax)}` : cursor ? ' on this page' : ''
  const isPage = Boolean(cursor ?? next)
  const command = 'holdfast run --once today backup -- sleep 5'
  const none = onlyFailed
    ? empty(asLastKnown(`No ${prefix ? 'matching ' : ''}failed or overdue jobs${scope}.`))
    : emptyList(`No ${prefix ? 'matching ' : ''}jobs have run.`, { prefix, cursor }, command)
  return html`
    <${Title} text="Jobs">
      <${Switch} options=${views} current=${onlyFailed ? 'Failed' : 'All'} />
      <${Search} prefix=${prefix} />
    <//>
    ${onlyFailed && html`<${Pauses} caller=${caller} />`}
    <${Card}>${loaded(live, ({ jobs }) => (jobs.length === 0 ? none : jobTable(jobs, { sort, isPage })))}<//>
    <${NamePager} live=${live} sort=${sort} />
  `
}

/**
 * Loads one page of jobs. The search for failed and overdue ones is too costly to repeat on every event.
 * @param {import('./api.js').Query} query
 * @param {{ onlyFailed: boolean }} filter
 * @returns {import('./live.js').Live<{ jobs: readonly JobSummary[], cursor: string | null, searched: number }>}
 */
export function useJobs(query, { onlyFailed }) {
  const load = async (/** @type {import('./live.js').Read} */ read) => {
    /** @type {JobSummary[]} */
    const jobs = []
    let cursor = query['cursor'] ?? null
    let searched = 0
    do {
      /** @type {Jobs} */
      const page = await read('v1/jobs', { ...query, cursor })
      jobs.push(...page.jobs.filter((job) => (onlyFailed ? needsAttention(job) : Boolean(job.last ?? job.schedule))))
      searched += page.jobs.length
      cursor = page.cursor
    } while (onlyFailed && cursor !== null && searched < jobsSearchedMax && jobs.length < failuresPerPage)
    return { jobs, cursor, searched }
  }
  return useLive(load, [query, onlyFailed], { hasEvents: !onlyFailed })
}

/** @param {JobSummary} job */
function needsAttention({ last, schedule, pause }) {
  return pause === undefined && (schedule?.overdue === true || (last !== null && hasFailed(last)))
}

/** Returns when the job became overdue, or else when its latest run started. @param {JobSummary} job */
export function troubleTime({ last, schedule }) {
  return Date.parse((schedule?.overdue ? schedule.dueAt : last?.startedAt) ?? '')
}

/**
 * @param {readonly JobSummary[]} jobs
 * @param {{ sort?: string, isPage?: boolean }} [order]
 */
export function jobTable(jobs, order) {
  const state = ofLastRun(runColumns.state)
  return table({ label: 'Jobs', rows: jobs, keyOf: ({ job }) => job, ...order }, [
    { title: 'Job', cell: ({ job }) => lockLink(job, 'job'), sort: { id: 'name', by: ({ job }) => job } },
    ofLastRun({ title: 'Last run', cell: ({ name }) => runName(name) }),
    {
      title: state.title,
      cell: (job) =>
        job.pause
          ? pausedBadge(job.last?.state === 'running')
          : job.schedule?.overdue
            ? overdueBadge()
            : (state.cell(job) ?? badge('plain', 'no runs')),
      sort: {
        id: 'state',
        by: ({ last, schedule, pause }) => (pause ? 'paused' : schedule?.overdue ? 'overdue' : last?.state),
      },
    },
    ofLastRun(runColumns.owner),
    ofLastRun(runColumns.started),
    ...(jobs.some(({ schedule }) => schedule) ? [nextRun] : []),
    ...(jobs.some(({ schedule }) => schedule?.expression) ? [expression] : []),
    ofLastRun(runColumns.cause),
  ])
}

/** @type {import('./table.js').Column<JobSummary>} */
const nextRun = {
  title: 'Due',
  hint: 'When the next run is due',
  kind: 'quiet',
  cell: ({ schedule, pause }) => (schedule && !pause ? timestamp(schedule.dueAt) : null),
  sort: { id: 'due', by: ({ schedule }) => (schedule ? Date.parse(schedule.dueAt) : undefined) },
}

/** @type {import('./table.js').Column<JobSummary>} */
const expression = { title: 'Schedule', kind: 'detail', cell: ({ schedule }) => expressionText(schedule?.expression) }

/**
 * Applies a column to the job's latest run. A job that has only been scheduled has none.
 * @param {import('./table.js').Column<Run>} column
 * @returns {import('./table.js').Column<JobSummary>}
 */
function ofLastRun({ cell, sort, ...rest }) {
  return {
    ...rest,
    cell: ({ last }) => last && cell(last),
    ...(sort && { sort: { id: sort.id, by: ({ last }) => (last === null ? undefined : sort.by(last)) } }),
  }
}
