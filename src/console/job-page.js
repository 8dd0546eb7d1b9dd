// The page of one job: its recent runs, their owners and their outcomes.
import { html } from './preact.js'
import { badge, Card, empty, loaded, Name, table, Title } from './components.js'
import { duration, number, timestamp } from './format.js'
import { endReasons, ownerName } from './holders.js'
import { useLive } from './live.js'
import { linkTo } from './router.js'

/** @import { Job, Run } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function JobPage({ query }) {
  const name = query.get('name') ?? ''
  /** @type {import('./live.js').Live<Job>} */
  const live = useLive((read) => read(`v1/jobs/${encodeURIComponent(name)}`), [name])
  const waiting = live.data?.waiting ?? 0
  return html`
    <${Title} text=${name} below="Jobs">${waiting === 0 ? null : badge('warn', `${number(waiting)} waiting`)}<//>
    <${Card} title="Runs" note=${html`<a href=${linkTo('lock', { name })}>Show its lock</a>`}>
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
    { title: 'By', cell: (run) => [ownerName(run), loss(run)] },
    { title: 'Started', kind: 'minor quiet', cell: ({ startedAt }) => timestamp(startedAt) },
    { title: 'Took', kind: 'minor number', cell: took },
  ])
}

/** @param {Run} run */
function loss({ endedBy = 'released' }) {
  return endedBy === 'released' ? null : html`<span class="quiet"> ${endReasons[endedBy]}</span>`
}

/** @type {Record<Run['state'], import('./components.js').Tone>} */
const tones = { running: 'plain', done: 'good', failed: 'warn', given_up: 'bad' }

/** @param {Run} run */
export function stateOf({ state }) {
  return badge(tones[state], state.replace('_', ' '))
}

/** @param {Run} run */
export function took({ startedAt, endedAt }) {
  return endedAt === undefined ? null : duration(Date.parse(endedAt) - Date.parse(startedAt))
}
