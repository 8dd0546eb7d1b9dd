// Pauses in the console: their lists, the notices on the page of a paused lock, and the buttons for both.
import { html, useRef, useState } from './preact.js'
import { ApiError, call, withQuery } from './api.js'
import { badge, Card, definitionList, Name, quoted, uncheckedCard } from './components.js'
import { ActionButton, ConfirmDialog, reportOf } from './confirm-dialog.js'
import { duration, timestamp } from './format.js'
import { ownerName, revocationTiming } from './holders.js'
import { isLoading, useLive } from './live.js'
import { otherLosses, unannouncedSessions } from './revoked-sessions.js'
import { linkTo } from './router.js'
import { findPause, isInScope, mayOperateScope, overlaps, pausesOf, scopeFields, scopeOf } from './scopes.js'
import { isStoppable, readWork, stopWork, useStoppedWork } from './stop-work.js'
import { table } from './table.js'

/** @import { Caller, Lock, Pause, Paused } from './responses.d.ts' */
/** @import { Scope } from './scopes.js' */

/** The time that a pause has left can grow a little, because nodes estimate it. */
const endToleranceMs = 5000

/** @returns {import('./live.js').Live<readonly Pause[]>} */
export function usePauses() {
  return useLive(async (read) => (await read('v1/pauses')).pauses, [], { hasEvents: false })
}

/**
 * Reads all pauses of a lock. The response for a lock or a job names only the one that ends last.
 * @param {import('./live.js').Read} read
 * @param {{ name: string, pause: Pause | undefined }} lock
 * @returns {Promise<readonly Pause[]>}
 */
export async function readPausesOfLock(read, { name, pause }) {
  if (pause === undefined) return []
  return pausesOf({ name, isPrefix: false }, (await read('v1/pauses')).pauses)
}

/** Hidden while there is none. @param {{ caller: Caller }} props */
export function Pauses({ caller }) {
  const live = usePauses()
  if (live.data === null) return uncheckedCard('Pauses', live)
  return html`<${PauseTable} pauses=${live.data} caller=${caller} />`
}

/** @param {{ pauses: readonly Pause[], caller: Caller, rowsMax?: number }} props */
export function PauseTable({ pauses, caller, rowsMax = Infinity }) {
  if (pauses.length === 0) return null
  const rows = pauses.slice(0, rowsMax)
  const note = rows.length < pauses.length ? html`<a href="#/">View all</a>` : 'No new grants are made for these locks'
  return html`<${Card} tone="warn" title="Paused" note=${note}>
    ${table({ label: 'Pauses', rows, keyOf: ({ scope }) => scope, count: pauses.length }, [
      { title: 'Scope', cell: scopeLink },
      { title: 'Reason', kind: 'detail', cell: ({ reason }) => reason && html`<${Name} text=${reason} />` },
      { title: 'Paused by', kind: 'minor', cell: operatorName },
      { title: 'Since', kind: 'minor quiet', cell: ({ pausedAt }) => timestamp(pausedAt) },
      { title: 'Ends', cell: endText },
      {
        title: 'Actions',
        kind: 'number unlabeled',
        cell: (pause) => html`<span class="actions"><${ResumeButton} pause=${pause} caller=${caller} /></span>`,
      },
    ])}
  <//>`
}

/** Says for each pause who made it, why and until when. @param {{ pauses: readonly Pause[], caller: Caller }} props */
export function PauseNotices({ pauses, caller }) {
  return pauses.map((pause) => html`<${PauseNotice} key=${pause.scope} pause=${pause} caller=${caller} />`)
}

/** @param {{ pause: Pause, caller: Caller }} props */
function PauseNotice({ pause, caller }) {
  return html`<${Card} tone="warn">
    <div class="lead">
      <p>${['Paused by ', html`<b>${operatorName(pause)}</b>`]}</p>
      <span class="actions"><${ResumeButton} pause=${pause} caller=${caller} /></span>
    </div>
    ${definitionList({ Scope: scopeLink(pause), ...pauseDetails(pause) })}
  <//>`
}

/** @param {Pause} pause */
function pauseDetails(pause) {
  return {
    Reason: pause.reason === null ? null : html`<${Name} text=${pause.reason} />`,
    Since: timestamp(pause.pausedAt),
    Ends: endText(pause),
  }
}

/** @param {Pause} pause */
function endText({ endsInMs }) {
  return endsInMs === null ? 'when resumed' : `in ${duration(endsInMs)}`
}

/** @param {boolean} [isRunning] whether work that began before the pause still runs */
export function pausedBadge(isRunning) {
  return badge('warn', isRunning ? 'paused, still running' : 'paused', 'An operator has stopped new grants')
}

/** @param {NonNullable<Lock['withheldBy']>} reason */
export function withheldBadge(reason) {
  return reason === 'pause' ? pausedBadge() : badge('warn', `in ${reason}`)
}

const hour = 3_600_000
const durations = {
  '15 minutes': hour / 4,
  '1 hour': hour,
  '8 hours': 8 * hour,
  '1 day': 24 * hour,
  '1 week': 168 * hour,
}

/**
 * Pauses the scope, and stops its work once it is paused. A scope inside a wider pause can get one of its own, which
 * outlasts it. Hidden if the caller may not operate the whole scope.
 * @param {{ scope: Scope, caller: Caller, pauses: readonly Pause[], isPaused?: boolean }} props
 * `isPaused`: whether all locks of the scope are paused, which several narrower pauses can also achieve
 */
export function PauseButtons({ scope, caller, pauses, isPaused = pausesOf(scope, pauses).length > 0 }) {
  if (!mayOperateScope(caller, scope)) return null
  const dialog = html`<${PauseDialog} scope=${scope} />`
  const pause = html`<${ActionButton} title="Stop new grants" dialog=${dialog}>Pause<//>`
  return [findPause(scope, pauses) ? null : pause, isPaused && html`<${StopButton} scope=${scope} />`]
}

/** Hidden if no holder is left to revoke. @param {{ scope: Scope }} props */
function StopButton({ scope }) {
  /** @type {import('./live.js').Live<import('./stop-work.js').Work>} */
  const work = useLive((read) => readWork(read, scope), [scope], { hasEvents: false })
  if (isLoading(work)) return html`<span class="visually-hidden loading">Loading</span>`
  if (work.data !== null && !isStoppable(work.data)) return null
  return html`<${ActionButton} dialog=${html`<${StopDialog} scope=${scope} />`}>Stop running work<//>`
}

/** @param {{ scope: Scope }} props */
function PauseDialog({ scope }) {
  const [stopsWork, setStopsWork] = useState(false)
  const work = useStoppedWork(stopsWork ? scope : null)
  const other = findPause(scope, usePauses().data ?? [])
  // A retry meets the pause of the first attempt, so only the first result says what another operator did.
  const first = useRef(/** @type {Paused | null} */ (null))
  const action = async (/** @type {string} */ reason, /** @type {FormData} */ form) => {
    const durationMs = Number(form.get('duration')) || undefined
    const body = { ...scopeFields(scope), reason, durationMs, owner: 'console' }
    /** @type {Paused} */
    const paused = await call('v1/pauses', { method: 'POST', body })
    first.current ??= paused
    const revocations = form.has('stop') ? await stopWork(scope, reason) : []
    return reportOf([previousPause(first.current), unannouncedSessions(revocations, work.data)])
  }
  const fields = html`
    <label>
      Duration
      <select name="duration">
        <option value="">Until it is resumed</option>
        ${Object.entries(durations).map(([text, ms]) => html`<option value=${ms}>${text}</option>`)}
      </select>
    </label>
    <label class="option">
      <input type="checkbox" name="stop" checked=${stopsWork} onChange=${() => setStopsWork(!stopsWork)} />
      Stop running work
      <span class="quiet">Revokes the current holders. Otherwise they keep their locks, and their work continues.</span>
    </label>
    ${stopsWork ? stopEffects(work, scope) : null}
  `
  const change = other && [pauseText(other), ' Of two pauses, the one that ends later is kept.']
  return html`<${ConfirmDialog}
    label="Pause"
    tone="good"
    fields=${fields}
    action=${action}
    change=${change}
    isLoading=${stopsWork && isLoading(work)}
  >
    <p>The cluster makes no new grant for ${scopePhrase(scope)}. Waiters keep their order.</p>
  <//>`
}

/** Describes a pause that was made while a dialog was open. @param {Pause} pause */
function pauseText(pause) {
  const reason = pause.reason && [': ', quoted(pause.reason)]
  return ['Meanwhile, ', operatorName(pause), ' has paused this scope', reason, `. That pause ends ${endText(pause)}.`]
}

/**
 * Describes the pause that the scope already had, if any.
 * @param {Paused} paused
 */
function previousPause({ previous, kept }) {
  if (previous === undefined) return null
  const outcome = kept
    ? 'That pause ends later, so it was kept. To shorten it, run holdfast pause with --shorten.'
    : 'Your pause has replaced that one.'
  return html`
    <p><${Name} text=${previous.scope} />${` was already paused. ${outcome}`}</p>
    ${definitionList({ 'Paused by': operatorName(previous), ...pauseDetails(previous) })}
  `
}

/** @param {{ scope: Scope }} props */
function StopDialog({ scope }) {
  const work = useStoppedWork(scope)
  const { data: pauses } = usePauses()
  const isResumed = pauses?.every((pause) => !overlaps(scopeOf(pause), scope))
  const action = async (/** @type {string} */ reason) =>
    reportOf([unannouncedSessions(await stopWork(scope, reason), work.data)])
  return html`<${ConfirmDialog}
    label="Stop running work"
    tone="good"
    action=${action}
    change=${isResumed && 'The pause has ended meanwhile, so no holder will be revoked.'}
    isLoading=${isLoading(work)}
    hasNoEffect=${work.data !== null && !isStoppable(work.data)}
  >
    <p>The holders of ${scopePhrase(scope)} can no longer renew their locks.</p>
    ${stopEffects(work, scope)}
  <//>`
}

/**
 * @param {ReturnType<typeof useStoppedWork>} work
 * @param {Scope} scope
 */
function stopEffects(work, scope) {
  if (work.data !== null && !isStoppable(work.data)) return html`<p>There is no holder left to revoke.</p>`
  return [
    work.data && revocationTiming(work.data.holders),
    work.data?.hasMore && html`<p>Holders that were not checked may keep their locks for longer.</p>`,
    otherLosses(work, ({ lock }) => isInScope(lock, scope)),
  ]
}

/** @param {{ pause: Pause, caller: Caller }} props */
function ResumeButton({ pause, caller }) {
  if (!mayOperateScope(caller, scopeOf(pause))) return null
  const dialog = html`<${ResumeDialog} pause=${pause} />`
  return html`<${ActionButton} aria-label="Resume ${pause.scope}" dialog=${dialog}>Resume<//>`
}

/** @param {{ pause: Pause }} props */
function ResumeDialog({ pause }) {
  const scope = scopeOf(pause)
  const { data: pauses } = usePauses()
  const others = pauses?.filter((other) => other.scope !== pause.scope && overlaps(scopeOf(other), scope)) ?? []
  const action = async () => {
    // The request names only the scope, so it would also end a pause that the operator has not seen.
    const change = changeOf(pause, (await call('v1/pauses')).pauses)
    if (change !== null) throw new ApiError({ code: 'changed', detail: `Nothing was resumed. ${change}` })
    return call(withQuery('v1/pauses', scopeFields(scope)), { method: 'DELETE' })
  }
  const change = pauses && changeOf(pause, pauses)
  return html`<${ConfirmDialog} label="Resume" startsWork checkFirst="the pauses" action=${action} change=${change}>
    <p>The waiters for ${scopePhrase(scope)} get their locks, unless another pause covers them.</p>
    ${definitionList({
      'Paused by': operatorName(pause),
      ...pauseDetails(pause),
      'Still paused afterwards':
        others.length === 0 ? null : html`<${Name} text=${others.map((other) => other.scope).join(', ')} />`,
    })}
  <//>`
}

/**
 * Says what has become of a pause, or returns null if it is unchanged.
 * @param {Pause} pause
 * @param {readonly Pause[]} pauses
 */
function changeOf(pause, pauses) {
  const current = findPause(scopeOf(pause), pauses)
  if (current === undefined) return 'This pause has ended meanwhile.'
  const isSame =
    current.pausedAt === pause.pausedAt &&
    current.reason === pause.reason &&
    current.owner === pause.owner &&
    current.identity === pause.identity &&
    (current.endsInMs ?? Infinity) <= (pause.endsInMs ?? Infinity) + endToleranceMs
  return isSame ? null : 'Another pause has replaced this one meanwhile. Close this dialog to see it.'
}

/** @param {Scope} scope */
function scopePhrase({ name, isPrefix }) {
  if (name === '') return 'all locks'
  return [isPrefix ? 'all locks whose names start with ' : 'the lock ', html`<${Name} text=${name} />`]
}

/** @param {Pause} pause */
function scopeLink(pause) {
  const { name, isPrefix } = scopeOf(pause)
  const place = isPrefix ? linkTo('locks', { prefix: name }) : linkTo('lock', { name })
  return html`<a href=${place}><${Name} text=${pause.scope} /></a>`
}

/** @param {Pause} pause */
function operatorName({ owner, identity }) {
  if ((owner ?? identity) === null) return 'an operator'
  return ownerName({ owner, session: null, ...(identity !== null && { identity }) })
}
