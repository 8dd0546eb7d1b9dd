// The confirmation dialog for an operator's action. It explains the consequences, and asks why a lock is taken away.
import { html, useLayoutEffect, useRef, useState } from './preact.js'
import { Name } from './components.js'
import { sentence } from './format.js'
import { refresh } from './live.js'

/** @import { ApiError } from './api.js' */

/** An action resolves with this if the operator must read its result. The dialog then shows it, and stays open. */
export class Report {
  /** @param {unknown} content */
  constructor(content) {
    this.content = content
  }
}

/**
 * A modal dialog that is open while it is mounted. `action` may throw an ApiError and must be safe to retry,
 * unless it `startsWork`. Such an action takes nothing from a holder, so it needs no reason. `tone` is good for a safe action.
 * `fields` are further controls, whose values `action` gets as its second argument.
 * @param {{ label: string, startsWork?: boolean, checkFirst?: string, tone?: 'good' | 'bad', fields?: unknown, children: unknown, action: (reason: string, form: FormData) => Promise<unknown>, onClose: () => void }} props
 */
export function ConfirmDialog({
  label,
  startsWork = false,
  checkFirst = 'the runs',
  tone = 'bad',
  fields,
  children,
  action,
  onClose,
}) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null))
  const [failure, fail] = useState(/** @type {ApiError | null} */ (null))
  const [report, setReport] = useState(/** @type {Report | null} */ (null))
  const [isPending, setPending] = useState(false)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = () => dialog.current?.close()
  const finish = (/** @type {unknown} */ result) => (result instanceof Report ? setReport(result) : close())
  const confirm = async (/** @type {Event} */ event) => {
    event.preventDefault()
    setPending(true)
    const form = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget))
    await action(/** @type {string | null} */ (form.get('reason'))?.trim() ?? '', form).then(finish, fail)
    setPending(false)
    refresh()
  }
  if (report !== null)
    return html`<dialog ref=${dialog} aria-labelledby="question" aria-describedby="consequence" onClose=${onClose}>
      <form>
        <h2 id="question">${label}</h2>
        <div id="consequence" role="alert">${report.content}</div>
        <div class="choice"><button type="button" ref=${focus} onClick=${close}>Close</button></div>
      </form>
    </dialog>`
  const isSettled = failure?.code === 'token_stale'
  return html`<dialog ref=${dialog} aria-labelledby="question" aria-describedby="consequence" onClose=${onClose}>
    <form onSubmit=${confirm}>
      <h2 id="question">${label}?</h2>
      <div id="consequence">${children}</div>
      ${startsWork ? null : html`<label>Reason<input required pattern=".*[^ ].*" maxlength="256" autocomplete="off" name="reason" /></label>`}
      ${fields}
      <p role="alert" class="failure">${failure && outcomeOf(failure, startsWork ? checkFirst : null)}</p>
      <div class="choice">
        <button type="button" onClick=${close}>${isSettled ? 'Close' : 'Cancel'}</button>
        <button class=${startsWork ? null : `filled ${tone}`} disabled=${isPending || isSettled}>${label}</button>
      </div>
    </form>
  </dialog>`
}

const focus = (/** @type {HTMLElement | null} */ element) => element?.focus()

/**
 * @param {ApiError} failure
 * @param {string | null} checkFirst what to check before a retry; null if a retry is safe
 */
function outcomeOf({ code, message, reason }, checkFirst) {
  if (code === 'incomplete') return message
  if (code === 'unreachable' || code === 'outcome_unknown')
    return `The outcome is unknown. ${checkFirst === null ? 'It is safe to retry.' : `Check ${checkFirst} before you try again.`}`
  if (code !== 'token_stale') return `The request was rejected. ${sentence(message)}`
  if (reason === undefined) return 'Nothing changed, because that holder no longer has the lock.'
  return [
    'Nothing changed, because the lock was already revoked or broken. Reason: ',
    html`<q><${Name} text=${reason} /></q>`,
  ]
}
