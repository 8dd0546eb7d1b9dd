// Pauses in the console: the list on the overview, the notice on the page of a paused lock, and the buttons for both.
import { html, useRef, useState } from './preact.js'
import { mayOperate } from './access-key.js'
import { ApiError, call, withQuery } from './api.js'
import { badge, Card, definitionList, Name } from './components.js'
import { ConfirmDialog, Report } from './confirm-dialog.js'
import { duration, sentence, timestamp } from './format.js'
import { ownerName } from './holders.js'
import { useLive } from './live.js'
import { linkTo } from './router.js'
import { table } from './table.js'

/** @import { Caller, Lock, LockSummary, Locks, Pause, Paused } from './responses.d.ts' */

/** @typedef {{ name: string, isPrefix: boolean }} Scope one lock, or all locks whose names start with a prefix */

/** Hidden while there is none. @param {{ caller: Caller }} props */
export function Pauses({ caller }) {
  /** @type {import('./live.js').Live<{ pauses: Pause[] }>} */
  const { data } = useLive((read) => read('v1/pauses'), [], { hasEvents: false })
  if (data === null || data.pauses.length === 0) return null
  return html`<${Card} tone="warn" title="Paused" note="No new grants are made for these locks">
    ${table({ label: 'Pauses', rows: data.pauses, keyOf: ({ scope }) => scope }, [
      { title: 'Scope', cell: scopeLink },
      { title: 'Reason', cell: ({ reason }) => reason && html`<${Name} text=${reason} />` },
      { title: 'Paused by', kind: 'minor', cell: operatorName },
      { title: 'Since', kind: 'minor quiet', cell: ({ pausedAt }) => timestamp(pausedAt) },
      { title: 'Ends', cell: endText },
      {
        title: 'Actions',
        kind: 'number unlabeled',
        cell: (pause) => html`<${ResumeButton} pause=${pause} caller=${caller} />`,
      },
    ])}
  <//>`
}

/** Says who paused a lock, why and until when. @param {{ pause: Pause | undefined, caller: Caller }} props */
export function PauseNotice({ pause, caller }) {
  if (pause === undefined) return null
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

/**
 * The pauses that cover all locks with this prefix.
 * @param {string | null} prefix
 */
export function usePausesOf(prefix) {
  /** @type {import('./live.js').Live<{ pauses: Pause[] }>} */
  const { data } = useLive(async (read) => (prefix === null ? { pauses: [] } : read('v1/pauses')), [prefix], {
    hasEvents: false,
  })
  const covers = (/** @type {Scope} */ { name, isPrefix }) => isPrefix && prefix?.startsWith(name) === true
  return data?.pauses.filter((pause) => covers(scopeOf(pause))) ?? []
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
 * Pauses the scope, or stops its work if it is already paused. Hidden if the caller may not operate the whole scope.
 * @param {{ scope: Scope, caller: Caller, isPaused?: boolean, isRunning?: boolean }} props
 */
export function PauseButton({ scope, caller, isPaused = false, isRunning = false }) {
  // The dialog stays open when the pause takes effect, because it may still have to revoke the holders.
  const [dialog, open] = useState(/** @type {'pause' | 'stop' | null} */ (null))
  if (!mayOperateScope(caller, scope)) return null
  const button = isPaused
    ? isRunning && html`<button onClick=${() => open('stop')}>Stop running work</button>`
    : html`<button title="Stop new grants" onClick=${() => open('pause')}>Pause</button>`
  return html`${button}${dialog && html`<${dialog === 'pause' ? PauseDialog : StopDialog} scope=${scope} onClose=${() => open(null)} />`}`
}

/** @param {{ scope: Scope, onClose: () => void }} props */
function PauseDialog({ scope, onClose }) {
  // A retry meets the pause of the first attempt, so only the first result says what another operator did.
  const first = useRef(/** @type {Paused | null} */ (null))
  const action = async (/** @type {string} */ reason, /** @type {FormData} */ form) => {
    const durationMs = Number(form.get('duration')) || undefined
    const body = { ...scopeFields(scope), reason, durationMs, owner: 'console' }
    /** @type {Paused} */
    const paused = await call('v1/pauses', { method: 'POST', body })
    first.current ??= paused
    if (form.has('stop')) await stopWork(scope, reason)
    return previousReport(first.current)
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
      <input type="checkbox" name="stop" />
      Stop running work
      <span class="quiet">Revokes the current holders. Otherwise they keep their locks, and their work continues.</span>
    </label>
  `
  return html`<${ConfirmDialog} label="Pause" tone="good" fields=${fields} action=${action} onClose=${onClose}>
    <p>The cluster makes no new grant for ${scopePhrase(scope)}. Waiters keep their order.</p>
  <//>`
}

/**
 * Describes the pause that the scope already had, if any.
 * @param {Paused} paused
 */
function previousReport({ previous, kept }) {
  if (previous === undefined) return undefined
  const outcome = kept
    ? 'That pause ends later, so it was kept. To shorten it, run holdfast pause with --shorten.'
    : 'Your pause has replaced that one.'
  return new Report(html`
    <p><${Name} text=${previous.scope} />${` was already paused. ${outcome}`}</p>
    ${definitionList({ 'Paused by': operatorName(previous), ...pauseDetails(previous) })}
  `)
}

/** @param {{ scope: Scope, onClose: () => void }} props */
function StopDialog({ scope, onClose }) {
  const action = (/** @type {string} */ reason) => stopWork(scope, reason)
  return html`<${ConfirmDialog} label="Stop running work" tone="good" action=${action} onClose=${onClose}>
    <p>The holders of ${scopePhrase(scope)} are told to stop, and can no longer renew their locks.</p>
  <//>`
}

/**
 * Revokes the holders of a paused scope, as `holdfast pause --revoke` does. A holder that cannot be revoked does not
 * spare the others.
 * @param {Scope} scope
 * @param {string} reason
 */
async function stopWork(scope, reason) {
  /** @type {string[]} */
  const failures = []
  const noteFailure =
    (/** @type {string} */ name) =>
    (/** @type {ApiError} */ { message }) =>
      failures.push(`${name}: ${sentence(message)}`)
  try {
    for await (const locks of lockPages(scope))
      await Promise.all(locks.map((lock) => revokeHolders(lock, reason).catch(noteFailure(lock.lock))))
  } catch (/** @type {any} */ failure) {
    noteFailure(scope.name)(failure)
  }
  if (failures.length > 0)
    throw new ApiError({
      code: 'incomplete',
      detail: `Some work may still be running. It is safe to retry. ${failures[0]}`,
    })
}

/**
 * @param {Scope} scope
 * @returns {AsyncGenerator<readonly (Lock | LockSummary)[]>}
 */
async function* lockPages({ name, isPrefix }) {
  if (!isPrefix) return yield [await call(`v1/locks/${encodeURIComponent(name)}`)]
  /** @type {string | null} */
  let cursor = null
  do {
    /** @type {Locks} */
    const page = await call(withQuery('v1/locks', { prefix: name, cursor }))
    yield page.locks
    cursor = page.cursor
  } while (cursor !== null)
}

/** The most grants that one revocation without a token covers. */
const revokedPerCall = 2000

/**
 * A token cannot affect a later holder, should the pause end now. But a listing has only the first tokens.
 * @param {Lock | LockSummary} lock
 * @param {string} reason
 */
async function revokeHolders({ lock, pause, holders, holderCount = holders.length }, reason) {
  if (pause === undefined) throw new ApiError({ code: 'incomplete', detail: 'its pause has ended' })
  const tokens =
    holderCount === holders.length
      ? holders.filter(({ mode, revoked }) => mode !== 'resting' && !revoked).map(({ token }) => token)
      : Array.from({ length: Math.ceil(holderCount / revokedPerCall) }, () => undefined)
  for (const token of tokens)
    await call(`v1/locks/${encodeURIComponent(lock)}/revoke`, { method: 'POST', body: { token, reason } }).catch(
      (/** @type {ApiError} */ failure) => {
        if (failure.code !== 'token_stale') throw failure
      },
    )
}

/** @param {{ pause: Pause, caller: Caller }} props */
function ResumeButton({ pause, caller }) {
  const scope = scopeOf(pause)
  const [isOpen, setOpen] = useState(false)
  if (!mayOperateScope(caller, scope)) return null
  const action = () => call(withQuery('v1/pauses', scopeFields(scope)), { method: 'DELETE' })
  return html`<button aria-label="Resume ${pause.scope}" onClick=${() => setOpen(true)}>Resume</button> ${
      isOpen &&
      html`<${ConfirmDialog}
        label="Resume"
        startsWork
        checkFirst="the pauses"
        action=${action}
        onClose=${() => setOpen(false)}
      >
        <p>The waiters for ${scopePhrase(scope)} get their locks, unless another pause covers them.</p>
      <//>`
    }`
}

/**
 * @param {Caller} caller
 * @param {Scope} scope
 */
function mayOperateScope(caller, { name, isPrefix }) {
  // No lock name has a control character, so only a permission for a prefix covers this name.
  return mayOperate(caller, isPrefix ? `${name}\n` : name)
}

const looksLikePrefix = (/** @type {string} */ text) => /[/*]$/.test(text)

/**
 * @param {Pause} pause
 * @returns {Scope}
 */
function scopeOf({ scope, lock }) {
  if (lock !== undefined) return { name: lock, isPrefix: false }
  return { name: scope.replace(/\*$/, ''), isPrefix: looksLikePrefix(scope) }
}

/**
 * The fields with which a request names the scope.
 * @param {Scope} scope
 * @returns {{ scope: string, exact?: true }}
 */
function scopeFields({ name, isPrefix }) {
  if (isPrefix) return { scope: name.endsWith('/') ? name : `${name}*` }
  return looksLikePrefix(name) ? { scope: name, exact: true } : { scope: name }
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
  if ((owner ?? identity) === null) return 'An operator'
  return ownerName({ owner, session: null, ...(identity !== null && { identity }) })
}
