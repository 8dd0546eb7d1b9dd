// The jobs page: lists locks acquired with `once`, each with its latest run.
import { html } from './preact.js'
import { Card, empty, loaded, lockLink, Name, table, Title } from './components.js'
import { timestamp } from './format.js'
import { ownerName } from './holders.js'
import { stateOf, took } from './job-page.js'
import { pageParams, Pager, Search } from './lists.js'
import { useLive } from './live.js'

/** @import { Jobs } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function JobsPage({ query }) {
  const { prefix, cursor } = pageParams(query)
  /** @type {import('./live.js').Live<Jobs>} */
  const live = useLive((read) => read('v1/jobs', { prefix, cursor }), [prefix, cursor])
  const none = prefix
    ? empty('No such job has run.')
    : empty('No job has run.', 'holdfast run --once today backup -- sleep 5')
  return html`
    <${Title} text="Jobs"><${Search} prefix=${prefix} /><//>
    <${Card}>${loaded(live, ({ jobs }) => (jobs.length === 0 ? none : jobTable(jobs)))}<//>
    <${Pager} cursor=${cursor} next=${live.data?.cursor} />
  `
}

/** @param {Jobs['jobs']} jobs */
function jobTable(jobs) {
  return table({ label: 'Jobs', rows: jobs, keyOf: ({ job }) => job }, [
    { title: 'Job', cell: ({ job }) => lockLink(job, 'job') },
    { title: 'Last run', cell: ({ last }) => last && html`<${Name} text=${last.name} />` },
    { title: 'State', cell: ({ last }) => last && stateOf(last) },
    { title: 'By', kind: 'minor', cell: ({ last }) => last && ownerName(last) },
    { title: 'Started', kind: 'minor quiet', cell: ({ last }) => last && timestamp(last.startedAt) },
    { title: 'Took', kind: 'minor number', cell: ({ last }) => last && took(last) },
  ])
}
