// The page of one job: its schedule, its recent runs and the causes of failed attempts. Operators can start runs here.
import { html, useState } from './preact.js'
import { mayOperate } from './access-key.js'
import { call } from './api.js'
import { badge, Card, definitionList, empty, loaded, Name, runName, Title } from './components.js'
import { ConfirmDialog } from './confirm-dialog.js'
import { duration, pluralize, timestamp } from './format.js'
import { ownerName } from './holders.js'
import { useLive } from './live.js'
import { PauseButton, PauseNotice, pausedBadge, withheldBadge } from './pauses.js'
import { linkTo } from './router.js'
import { table } from './table.js'

/** @import { Caller, Job, Run } from './responses.d.ts' */
/** @typedef {((run: string | null) => void) | null} OnStart Takes the run to retry, or null for an extra run. */

const runsShown = 100

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function JobPage({ query, caller }) {
  const name = query.get('name') ?? ''
  /** @type {import('./live.js').Live<Job>} */
  const live = useLive((read) => readJob(read, name), [name])
  const { waiting = 0, schedule, pause, withheldBy } = live.data ?? {}
  const isRunning = live.data?.runs[0]?.state === 'running'
  const [chosen, choose] = useState(/** @type {{ run: string | null } | null} */ (null))
  // A cluster that reports no schedule field cannot start runs either.
  /** @type {OnStart} */
  const onStart = mayOperate(caller, name) && schedule !== undefined ? (run) => choose({ run }) : null
  return html`
    <${Title} text=${name} below="Jobs" copyLabel="job name">
      ${pause ? pausedBadge(isRunning) : withheldBy && withheldBadge(withheldBy)}
      ${waiting === 0 ? null : badge(withheldBy ? 'plain' : 'warn', pluralize(waiting, 'waiter'))}
      ${live.data && html`<${PauseButton} scope=${{ name, isPrefix: false }} caller=${caller} isPaused=${pause !== undefined} isRunning=${isRunning} />`}
    <//>
    <${PauseNotice} pause=${pause} caller=${caller} />
    ${schedule && scheduleCard(schedule, onStart, pause !== undefined)}
    <${Card} title="Runs" note=${html`<a href=${linkTo('lock', { name })}>View lock</a>`}>
      ${loaded(live, ({ runs }) => (runs.length === 0 ? empty('This job has no recorded runs.') : runTable(runs, onStart)))}
    <//>
    ${failureCard(live.data?.runs ?? [])}
    ${chosen && html`<${StartRun} job=${name} run=${chosen.run} isScheduled=${Boolean(schedule)} isPaused=${pause !== undefined} onClose=${() => choose(null)} />`}
  `
}

/**
 * Follows the cursor, because a page of runs with many failures ends early.
 * @param {import('./live.js').Read} read
 * @param {string} name
 * @returns {Promise<Job>}
 */
async function readJob(read, name) {
  const path = `v1/jobs/${encodeURIComponent(name)}`
  const job = await read(path)
  let { runs, cursor } = job
  while (cursor && runs.length < runsShown) {
    const next = await read(path, { cursor, limit: runsShown - runs.length })
    runs = [...runs, ...next.runs]
    cursor = next.cursor
  }
  return { ...job, runs, cursor }
}

/**
 * @param {NonNullable<Job['schedule']>} schedule
 * @param {OnStart} onStart
 * @param {boolean} isPaused
 */
function scheduleCard({ dueAt, overdue, requested, expression, previousExpression }, onStart, isPaused) {
  const due = html`${overdue ? 'A run was due at' : 'The next run is due at'} <b>${timestamp(dueAt)}</b>`
  const names = requested.map((run, index) => [index === 0 ? null : ', ', runName(run)])
  return html`<${Card}>
    <div class="lead">
      <p>${isPaused ? 'After the resume, the latest due run starts. Earlier runs are skipped.' : due}</p>
      ${overdue ? overdueBadge() : null}
      ${onStart && html`<span class="actions"><button onClick=${() => onStart(null)}>Run now</button></span>`}
    </div>
    ${definitionList({
      'What to check': overdue
        ? 'No run has begun since. Its schedulers may be down, or an earlier run may hang.'
        : null,
      'Last announced schedule': expressionText(expression),
      'Also announced': expressionText(previousExpression),
      'Requested by an operator': requested.length === 0 ? 'No runs' : html`${names}`,
    })}
  <//>`
}

/** @param {NonNullable<Job['schedule']>['expression']} expression */
export function expressionText(expression) {
  if (!expression) return null
  return html`<code><bdi>${expression.cron}</bdi></code> (<bdi>${expression.timeZone}</bdi>)`
}

export function overdueBadge() {
  return badge('bad', 'overdue', 'A run was due more than a minute ago, and none has begun since')
}

/** @param {{ job: string, run: string | null, isScheduled: boolean, isPaused: boolean, onClose: () => void }} props */
function StartRun({ job, run, isScheduled, isPaused, onClose }) {
  const path = `v1/jobs/${encodeURIComponent(job)}`
  const action = () =>
    run === null
      ? call(`${path}/run-now`, { method: 'POST' })
      : call(`${path}/retry`, { method: 'POST', body: { run } })
  const what =
    run === null
      ? html`<p>
          <b><${Name} text=${job} /></b> gets an extra run. Its schedule does not change.
        </p>`
      : html`<p>
          The run <b><${Name} text=${run} /></b> gets another attempt, without a backoff.
        </p>`
  return html`<${ConfirmDialog}
    label=${run === null ? 'Run this job now' : 'Retry this run'}
    startsWork
    action=${action}
    onClose=${onClose}
  >
    ${what}
    <p>
      ${isScheduled ? 'A scheduler starts it within 10 seconds, or after the run in progress.' : 'This job has no scheduler, so the attempt starts when a process next requests the run.'}
    </p>
    ${isPaused ? html`<p>The job is paused, so nothing starts until it is resumed.</p>` : null}
  <//>`
}

/**
 * @param {readonly Run[]} runs
 * @param {OnStart} onStart
 */
function runTable(runs, onStart) {
  /** @type {import('./table.js').Column<Run>} */
  const retry = {
    title: 'Actions',
    kind: 'number unlabeled',
    cell: (run) =>
      hasFailed(run)
        ? html`<span class="actions"><button onClick=${() => onStart?.(run.name)}>Retry</button></span>`
        : null,
  }
  return table({ label: 'Runs', rows: runs, keyOf: ({ token }) => token }, [
    { title: 'Run', cell: ({ name }) => html`<b>${runName(name)}</b>` },
    runColumns.state,
    { title: 'Attempt', cell: ({ attempt, maxAttempts }) => `${attempt} of ${maxAttempts}` },
    runColumns.owner,
    runColumns.started,
    runColumns.duration,
    runColumns.cause,
    ...(onStart !== null && runs.some(hasFailed) ? [retry] : []),
  ])
}

/** @param {Run} run */
export function hasFailed({ state }) {
  return state === 'failed' || state === 'given_up'
}

/** @param {readonly Run[]} runs */
function failureCard(runs) {
  const rows = runs.flatMap(({ name, failures = [] }) =>
    failures.map((failure, index) => ({ ...failure, name, key: `${index} ${name}` })).toReversed(),
  )
  if (rows.length === 0) return null
  return html`<${Card} title="Failed attempts">
    ${table({ label: 'Failed attempts', rows: rows.slice(0, failuresShown), keyOf: ({ key }) => key }, [
      { title: 'Run', cell: ({ name }) => html`<b>${runName(name)}</b>` },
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
  const last = failures?.at(-1)
  return state === 'done' ? null : (last?.cause ?? causes[last?.endedBy ?? endedBy])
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
  cause: { title: 'Cause', hint: 'Why the last attempt failed', cell: causeOfFailure },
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
