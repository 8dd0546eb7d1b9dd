// The jobs page: lists locks acquired with `once`, each with its latest run.
import { html } from './preact.js'
import { Card, empty, loaded, lockLink, Name, Title } from './components.js'
import { number } from './format.js'
import { runColumns } from './job-page.js'
import { pageParams, Pager, Search, Switch } from './lists.js'
import { useLive } from './live.js'
import { table } from './table.js'

/** @import { Jobs, Run } from './responses.d.ts' */
/** @typedef {Run & { job: string }} LatestRun */

/** The API cannot filter jobs by state, so the console searches this many for each page of failed jobs. */
export const jobsSearchedMax = 1000
const failuresPerPage = 100
const views = { All: { only: null }, Failed: { only: 'failed' } }

/** @param {{ query: URLSearchParams }} props */
export function JobsPage({ query }) {
  const { prefix, cursor, sort } = pageParams(query)
  const onlyFailed = query.get('only') === 'failed'
  const live = useJobs({ prefix, cursor }, { onlyFailed })
  const next = live.data?.cursor
  const scope = next ? ` among these ${number(jobsSearchedMax)}` : cursor ? ' on this page' : ''
  const none = onlyFailed
    ? empty(`No failed jobs${scope}.`)
    : prefix
      ? empty('No matching jobs have run.')
      : empty('No jobs have run.', 'holdfast run --once today backup -- sleep 5')
  return html`
    <${Title} text="Jobs">
      <${Switch} options=${views} current=${onlyFailed ? 'Failed' : 'All'} />
      <${Search} prefix=${prefix} />
    <//>
    <${Card}>${loaded(live, ({ runs }) => (runs.length === 0 ? none : jobTable(runs, sort)))}<//>
    <${Pager} cursor=${cursor} next=${next} isSorted=${sort !== ''} />
  `
}

/**
 * Loads the latest run of each job on one page. The search for failures is too costly to repeat on every event.
 * @param {import('./api.js').Query} query
 * @param {{ onlyFailed: boolean }} filter
 * @returns {import('./live.js').Live<{ runs: readonly LatestRun[], cursor: string | null, searched: number }>}
 */
export function useJobs(query, { onlyFailed }) {
  const load = async (/** @type {import('./live.js').Read} */ read) => {
    /** @type {LatestRun[]} */
    const runs = []
    let [cursor, searched] = [query['cursor'] ?? null, 0]
    do {
      /** @type {Jobs} */
      const page = await read('v1/jobs', { ...query, cursor })
      for (const { job, last } of page.jobs)
        if (last !== null && (!onlyFailed || hasFailed(last))) runs.push({ ...last, job })
      searched += page.jobs.length
      cursor = page.cursor
    } while (onlyFailed && cursor !== null && searched < jobsSearchedMax && runs.length < failuresPerPage)
    return { runs, cursor, searched }
  }
  return useLive(load, [query, onlyFailed], { hasEvents: !onlyFailed })
}

/** @param {Run} run */
function hasFailed({ state }) {
  return state === 'failed' || state === 'given_up'
}

/**
 * @param {readonly LatestRun[]} runs
 * @param {string} [sort]
 */
export function jobTable(runs, sort) {
  return table({ label: 'Jobs', rows: runs, keyOf: ({ job }) => job, sort }, [
    { title: 'Job', cell: ({ job }) => lockLink(job, 'job'), sort: { id: 'name', by: ({ job }) => job } },
    { title: 'Last run', cell: ({ name }) => html`<${Name} text=${name} />` },
    runColumns.state,
    runColumns.owner,
    runColumns.started,
    runColumns.duration,
  ])
}
