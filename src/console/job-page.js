// The page of one job: its schedule, its recent runs and the causes of failed attempts. Operators can start runs here.
import { html } from './preact.js'
import { mayOperate } from './access-key.js'
import { call, withQuery } from './api.js'
import { badge, Card, definitionList, empty, loaded, Name, runName, Title } from './components.js'
import { ActionButton, ConfirmDialog, reportOf } from './confirm-dialog.js'
import { duration, pluralize, timestamp } from './format.js'
import { ownerName } from './holders.js'
import { fillPage, Switch } from './lists.js'
import { isLoading, useLive } from './live.js'
import { currentCursor, Pager } from './pager.js'
import { PauseButtons, PauseNotices, pausedBadge, readPausesOfLock, withheldBadge } from './pauses.js'
import { linkTo } from './router.js'
import { asLastKnown } from './staleness.js'
import { pagedTable, table } from './table.js'

/** @import { Caller, Job, Pause, Run } from './responses.d.ts' */

/** The API cannot filter runs by state, so the console searches this many responses for each page of failed runs. */
const callsPerPageMax = 20
const views = { 'All runs': { only: null }, 'Failed runs': { only: 'failed' } }

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function JobPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const page = { cursor: currentCursor(), onlyFailed: query.get('only') === 'failed' }
  /** @type {import('./live.js').Live<Job & { isRunning: boolean, pauses: readonly Pause[] }>} */
  const live = useLive((read) => readJob(read, name, page), [name, page], { hasEvents: !page.onlyFailed })
  const { waiting = 0, schedule, pause, pauses = [], withheldBy, isRunning, cursor: next } = live.data ?? {}
  // A cluster that reports no schedule field cannot start runs either.
  const mayStart = mayOperate(caller, name) && schedule !== undefined
  const none = `This job has no ${page.onlyFailed ? 'failed' : 'recorded'} runs${(page.cursor ?? next) ? ' on this page' : ''}.`
  return html`
    <${Title} text=${name} below="Jobs" copyLabel="job name">
      ${pause ? pausedBadge(isRunning) : withheldBy && withheldBadge(withheldBy)}
      ${waiting === 0 ? null : badge(withheldBy ? 'plain' : 'warn', pluralize(waiting, 'waiter'))}
      <${Switch} options=${views} current=${page.onlyFailed ? 'Failed runs' : 'All runs'} />
      ${live.data && html`<${PauseButtons} scope=${{ name, isPrefix: false }} caller=${caller} pauses=${pauses} />`}
    <//>
    <${PauseNotices} pauses=${pauses} caller=${caller} />
    ${live.data && scheduleCard(live.data, mayStart)}
    <${Card} title="Runs" note=${html`<a href=${linkTo('lock', { name })}>View lock</a>`}>
      ${loaded(live, (job) => (job.runs.length === 0 ? empty(asLastKnown(none)) : runTable(job, mayStart)))}
      <${Pager} live=${live} note="The newest runs come first." />
    <//>
    ${failureCard(live.data?.runs ?? [])}
  `
}

/** @param {string} job */
function pathOf(job) {
  return `v1/jobs/${encodeURIComponent(job)}`
}

/**
 * Reads the job with one page of its runs. Only the first page of the API has the run in progress.
 * @param {import('./live.js').Read} read
 * @param {string} name
 * @param {{ cursor: string | null, onlyFailed: boolean }} page
 */
async function readJob(read, name, { cursor, onlyFailed }) {
  /** @type {Job} */
  const job = await read(pathOf(name), { limit: 1 })
  const readPart = async (/** @type {import('./api.js').Query} */ part) => {
    /** @type {Job} */
    const { runs, cursor: next } = await read(pathOf(name), part)
    return { rows: onlyFailed ? runs.filter(hasFailed) : runs, cursor: next }
  }
  const page = await fillPage(readPart, { cursor, callsMax: callsPerPageMax })
  const pauses = await readPausesOfLock(read, { name, pause: job.pause })
  return { ...job, pauses, isRunning: job.runs[0]?.state === 'running', runs: page.rows, cursor: page.cursor }
}

/**
 * @param {Job} job
 * @param {boolean} mayStart
 */
function scheduleCard(job, mayStart) {
  if (!job.schedule) return null
  const { dueAt, overdue, requested, expression, previousExpression } = job.schedule
  const due = html`${overdue ? 'A run was due at' : 'The next run is due at'} <b>${timestamp(dueAt)}</b>`
  const names = requested.map((run, index) => [index === 0 ? null : ', ', runName(run)])
  return html`<${Card}>
    <div class="lead">
      <p>${job.pause ? 'After the resume, the latest due run starts. Earlier runs are skipped.' : due}</p>
      ${overdue ? overdueBadge() : null} ${mayStart && startButton('Run now', html`<${RunNow} job=${job} />`)}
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
  return html`<span
    ><code><bdi>${expression.cron}</bdi></code> (<bdi>${expression.timeZone}</bdi>)</span
  >`
}

export function overdueBadge() {
  return badge('bad', 'overdue', 'A run was due more than a minute ago, and none has begun since')
}

/**
 * @param {string} label
 * @param {import('./preact.js').View} dialog
 */
function startButton(label, dialog) {
  return html`<span class="actions"><${ActionButton} dialog=${dialog}>${label}<//></span>`
}

/** @param {{ job: Job }} props */
function RunNow({ job }) {
  const path = pathOf(job.job)
  /** @type {import('./live.js').Live<Job>} */
  const live = useLive((read) => read(path), [path])
  const pending = live.data === null ? undefined : pendingRun(live.data)
  const action = async () => {
    // Another operator may have been faster. The response then names that run, and looks like any other.
    /** @type {Job} */
    const { schedule } = await call(withQuery(path, { limit: 1 }))
    const { run } = await call(`${path}/run-now`, { method: 'POST' })
    return reportOf([schedule?.requested.includes(run) ? alreadyRequested(run, 'No run was added.') : null])
  }
  const extraRun = [html`<b><${Name} text=${job.job} /></b>`, ' gets an extra run. Its schedule does not change.']
  return html`<${ConfirmDialog}
    label="Run this job now"
    startsWork
    action=${action}
    isLoading=${isLoading(live)}
    hasNoEffect=${pending !== undefined}
  >
    ${pending === undefined ? html`<p>${extraRun}</p>` : alreadyRequested(pending, 'A second request adds no run.')}
    <p>${startText(live.data ?? job)}</p>
  <//>`
}

/** The requested run that has not begun, which the cluster does not duplicate. @param {Job} job with its first page of runs */
function pendingRun({ schedule, runs, cursor }) {
  // A retried run may be on a later page. Only the names of extra runs end in an offset.
  const isNew = (/** @type {string} */ name) =>
    runs.every((run) => run.name !== name) && (!cursor || name.endsWith('+00:00'))
  return schedule?.requested.find(isNew)
}

/**
 * @param {string} run
 * @param {string} consequence
 */
function alreadyRequested(run, consequence) {
  return html`<p>
    ${['The run ', html`<b>${runName(run)}</b>`, ` is already requested, and has not begun. ${consequence}`]}
  </p>`
}

/** @param {{ job: Job, run: Run }} props */
function RetryRun({ job, run }) {
  const path = pathOf(job.job)
  /** @type {import('./live.js').Live<Job>} */
  const { data } = useLive((read) => read(path), [path])
  const current = data ?? job
  const action = () => call(`${path}/retry`, { method: 'POST', body: { run: run.name } })
  const later = current.runs.find(({ name, token }) => name === run.name && token !== run.token)
  return html`<${ConfirmDialog}
    label="Retry this run"
    startsWork
    action=${action}
    change=${later && `Another attempt has begun meanwhile. The state of the run is now “${stateName(later)}”.`}
  >
    <p>${['The run ', html`<b><${Name} text=${run.name} /></b>`, ' gets another attempt, without a backoff.']}</p>
    <p>${startText(current)}</p>
  <//>`
}

/** The cluster does not know whether a scheduler is up. @param {Job} job */
function startText({ schedule, pause }) {
  if (pause) return 'The job is paused, so nothing starts until it is resumed.'
  if (!schedule) return 'This job has no scheduler, so the attempt starts when a process next requests the run.'
  if (schedule.overdue) return 'The job is overdue, so its schedulers may be down. The run waits until one is up.'
  return 'If a scheduler is up, it starts the run within 10 seconds, or after the run in progress.'
}

/**
 * @param {Job} job
 * @param {boolean} mayStart
 */
function runTable(job, mayStart) {
  const { runs } = job
  /** @type {import('./table.js').Column<Run>} */
  const retry = {
    title: 'Actions',
    kind: 'number unlabeled',
    cell: (run) => (hasFailed(run) ? startButton('Retry', html`<${RetryRun} job=${job} run=${run} />`) : null),
  }
  return table({ label: 'Runs', rows: runs, keyOf: ({ token }) => token }, [
    { title: 'Run', cell: ({ name }) => html`<b>${runName(name)}</b>` },
    runColumns.state,
    { title: 'Attempt', cell: ({ attempt, maxAttempts }) => `${attempt} of ${maxAttempts}` },
    runColumns.owner,
    runColumns.started,
    runColumns.duration,
    runColumns.cause,
    ...(mayStart && runs.some(hasFailed) ? [retry] : []),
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
  const isCut = runs.some(({ failures = [] }) => (failures[0]?.attempt ?? 1) > 1)
  return html`<${Card} title="Failed attempts" note="Of the runs on this page">
    ${pagedTable({ label: 'Failed attempts', param: 'attempts', rows, keyOf: ({ key }) => key }, [
      { title: 'Run', cell: ({ name }) => html`<b>${runName(name)}</b>` },
      { title: 'Attempt', cell: ({ attempt, counted }) => (counted ? `${attempt}` : `${attempt} (not counted)`) },
      { title: 'Owner', cell: ({ owner }) => (owner === null ? null : html`<${Name} text=${owner} />`) },
      { title: 'Ended', kind: 'quiet', cell: ({ endedAt }) => timestamp(endedAt) },
      { title: 'Cause', kind: 'detail', cell: ({ cause, endedBy }) => cause ?? causes[endedBy] },
    ])}
    ${isCut ? html`<p class="more">The cluster keeps only the last 20 failed attempts of a run.</p>` : null}
  <//>`
}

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
  return state === 'done' || state === 'running' ? null : (last?.cause ?? causes[last?.endedBy ?? endedBy])
}

/** @type {Record<Run['state'], { tone: import('./components.js').Tone, hint: string }>} */
const states = {
  running: { tone: 'plain', hint: 'An attempt is in progress' },
  done: { tone: 'good', hint: 'The run succeeded' },
  failed: { tone: 'warn', hint: 'The last attempt failed, and the run can be retried' },
  given_up: { tone: 'bad', hint: 'The run failed and has no attempts left' },
}

/** @param {Run} run */
function stateName({ state }) {
  return state.replace('_', ' ')
}

/** @param {Run} run */
function stateCell(run) {
  const { tone, hint } = states[run.state]
  const backoff = run.retryInMs && [' ', html`<span class="quiet">next attempt in ${duration(run.retryInMs)}</span>`]
  return [badge(tone, stateName(run), hint), backoff]
}

/** @satisfies {Record<string, import('./table.js').Column<Run>>} */
export const runColumns = {
  state: {
    title: 'State',
    cell: stateCell,
    sort: { id: 'state', by: ({ state }) => state },
  },
  owner: { title: 'Owner', cell: ownerName },
  cause: { title: 'Cause', kind: 'detail', hint: 'Why the last attempt failed', cell: causeOfFailure },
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
