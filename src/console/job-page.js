// One job: its last runs, who made them, and how they ended.
import { html } from './preact.js'
import { endings, who } from './holders.js'
import { useLive } from './live.js'
import { badge, Card, empty, loaded, Name, table, Title } from './parts.js'
import { placeOf } from './places.js'
import { stateOf, took } from './runs.js'
import { moment, number } from './words.js'

/** @import { Job, Run } from './answers.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function JobPage({ query }) {
  const name = query.get('name') ?? ''
  /** @type {import('./live.js').Live<Job>} */
  const live = useLive((read) => read(`v1/jobs/${encodeURIComponent(name)}`), [name])
  const waiting = live.answer?.waiting ?? 0
  return html`
    <${Title} text=${name} below="Jobs">${waiting === 0 ? null : badge('warn', `${number(waiting)} waiting`)}<//>
    <${Card} title="Runs" note=${html`<a href=${placeOf('lock', { name })}>Show its lock</a>`}>
      ${loaded(live, ({ runs }) => (runs.length === 0 ? empty('No run is known.') : runTable(runs)))}
    <//>
  `
}

/** @param {readonly Run[]} runs */
function runTable(runs) {
  return table({ label: 'Runs', rows: runs, keyOf: ({ token }) => token }, [
    { title: 'Run', cell: ({ name }) => html`<b><${Name} text=${name} /></b>` },
    { title: 'State', cell: stateOf },
    { title: 'Attempt', kind: 'minor', cell: ({ attempt, maxAttempts }) => `${attempt} of ${maxAttempts}` },
    { title: 'By', cell: (run) => [who(run), loss(run)] },
    { title: 'Started', kind: 'minor quiet', cell: ({ startedAt }) => moment(startedAt) },
    { title: 'Took', kind: 'minor number', cell: took },
  ])
}

/** @param {Run} run */
function loss({ endedBy = 'released' }) {
  return endedBy === 'released' ? null : html`<span class="quiet"> ${endings[endedBy]}</span>`
}
