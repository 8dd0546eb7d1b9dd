// The page of one job: its recent runs, their owners and outcomes, and the causes of failed attempts.
import { html } from './preact.js'
import { badge, Card, empty, loaded, Name, Title } from './components.js'
import { duration, pluralize, timestamp } from './format.js'
import { ownerName } from './holders.js'
import { useLive } from './live.js'
import { linkTo } from './router.js'
import { table } from './table.js'

/** @import { Job, Run } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function JobPage({ query }) {
  const name = query.get('name') ?? ''
  /** @type {import('./live.js').Live<Job>} */
  const live = useLive((read) => read(`v1/jobs/${encodeURIComponent(name)}`), [name])
  const waiting = live.data?.waiting ?? 0
  return html`
    <${Title} text=${name} below="Jobs" copyLabel="job name">
      ${waiting === 0 ? null : badge('warn', pluralize(waiting, 'waiter'))}
    <//>
    <${Card} title="Runs" note=${html`<a href=${linkTo('lock', { name })}>View lock</a>`}>
      ${loaded(live, ({ runs }) => (runs.length === 0 ? empty('This job has no recorded runs.') : runTable(runs)))}
    <//>
    ${failureCard(live.data?.runs ?? [])}
  `
}

/** @param {readonly Run[]} runs */
function runTable(runs) {
  return table({ label: 'Runs', rows: runs, keyOf: ({ token }) => token }, [
    { title: 'Run', cell: ({ name }) => html`<b><${Name} text=${name} /></b>` },
    runColumns.state,
    { title: 'Attempt', cell: ({ attempt, maxAttempts }) => `${attempt} of ${maxAttempts}` },
    runColumns.owner,
    runColumns.started,
    runColumns.duration,
    { title: 'Cause', cell: causeOfFailure },
  ])
}

/** @param {readonly Run[]} runs */
function failureCard(runs) {
  const rows = runs.flatMap(({ name, failures = [] }) =>
    failures.map((failure, index) => ({ ...failure, name, key: `${index} ${name}` })).toReversed(),
  )
  if (rows.length === 0) return null
  return html`<${Card} title="Failed attempts">
    ${table({ label: 'Failed attempts', rows: rows.slice(0, failuresShown), keyOf: ({ key }) => key }, [
      { title: 'Run', cell: ({ name }) => html`<b><${Name} text=${name} /></b>` },
      { title: 'Attempt', cell: ({ attempt, counted }) => (counted ? `${attempt}` : `${attempt} (not counted)`) },
      { title: 'Owner', cell: ({ owner }) => (owner === null ? null : html`<${Name} text=${owner} />`) },
      { title: 'Ended', kind: 'quiet', cell: ({ endedAt }) => timestamp(endedAt) },
      { title: 'Cause', cell: ({ cause, endedBy }) => cause ?? causes[endedBy] },
    ])}
  <//>`
}

const failuresShown = 100

/** @type {Record<NonNullable<Run['endedBy']>, string | null>} */
const causes = {
  released: 'Owner reported a failure',
  expired: 'Lease expired',
  session_closed: 'Session closed',
  unclaimed: 'Grant not claimed',
  revoked: 'Lock revoked',
  broken: 'Lock broken',
  max_hold: 'Maximum hold time reached',
  unknown: null,
}

/** @param {Run} run */
function causeOfFailure({ state, endedBy = 'unknown', failures }) {
  if (state === 'done' || state === 'running') return null
  return failures?.at(-1)?.cause ?? causes[endedBy]
}

/** @type {Record<Run['state'], { tone: import('./components.js').Tone, hint: string }>} */
const states = {
  running: { tone: 'plain', hint: 'An attempt is in progress' },
  done: { tone: 'good', hint: 'The run succeeded' },
  failed: { tone: 'warn', hint: 'The last attempt failed, and the run can be retried' },
  given_up: { tone: 'bad', hint: 'The run failed and has no attempts left' },
}

/** @satisfies {Record<string, import('./table.js').Column<Run>>} */
export const runColumns = {
  state: {
    title: 'State',
    cell: ({ state }) => badge(states[state].tone, state.replace('_', ' '), states[state].hint),
    sort: { id: 'state', by: ({ state }) => state },
  },
  owner: { title: 'Owner', cell: ownerName },
  started: {
    title: 'Started',
    kind: 'quiet',
    cell: ({ startedAt }) => timestamp(startedAt),
    sort: { id: 'started', by: ({ startedAt }) => Date.parse(startedAt) },
  },
  duration: {
    title: 'Duration',
    kind: 'number',
    cell: (run) => {
      const ms = durationMs(run)
      return ms === undefined ? null : ms < 1000 ? `${ms}\u00a0ms` : duration(ms)
    },
    sort: { id: 'duration', by: durationMs },
  },
}

/** @param {Run} run */
function durationMs({ startedAt, endedAt }) {
  return endedAt === undefined ? undefined : Math.max(0, Date.parse(endedAt) - Date.parse(startedAt))
}
