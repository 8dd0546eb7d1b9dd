// The jobs, which are locks that were taken with `once`, each with its last run.
import { html } from './preact.js'
import { who } from './holders.js'
import { pageIn, Pager, Search } from './lists.js'
import { useLive } from './live.js'
import { Card, empty, loaded, lockLink, Name, table, Title } from './parts.js'
import { stateOf, took } from './runs.js'
import { moment } from './words.js'

/** @import { Jobs } from './answers.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function JobsPage({ query }) {
  const { prefix, cursor } = pageIn(query)
  /** @type {import('./live.js').Live<Jobs>} */
  const live = useLive((read) => read('v1/jobs', { prefix, cursor }), [prefix, cursor])
  const none = prefix
    ? empty('No such job has run.')
    : empty('No job has run.', 'holdfast run --once today backup -- sleep 5')
  return html`
    <${Title} text="Jobs"><${Search} prefix=${prefix} /><//>
    <${Card}>${loaded(live, ({ jobs }) => (jobs.length === 0 ? none : jobTable(jobs)))}<//>
    <${Pager} cursor=${cursor} next=${live.answer?.cursor} />
  `
}

/** @param {Jobs['jobs']} jobs */
function jobTable(jobs) {
  return table({ label: 'Jobs', rows: jobs, keyOf: ({ job }) => job }, [
    { title: 'Job', cell: ({ job }) => lockLink(job, 'job') },
    { title: 'Last run', cell: ({ last }) => last && html`<${Name} text=${last.name} />` },
    { title: 'State', cell: ({ last }) => last && stateOf(last) },
    { title: 'By', kind: 'minor', cell: ({ last }) => last && who(last) },
    { title: 'Started', kind: 'minor quiet', cell: ({ last }) => last && moment(last.startedAt) },
    { title: 'Took', kind: 'minor number', cell: ({ last }) => last && took(last) },
  ])
}
