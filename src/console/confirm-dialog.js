// The confirmation dialog for an operator's action. It explains the consequences, and asks why a lock is taken away.
//
// A dialog lives outside the page that opened it, with the properties that it had at the click. New data on the page can
// therefore neither give it another target nor remove it while its request is under way.
import { createContext, html, useContext, useLayoutEffect, useRef, useState } from './preact.js'
import { quoted } from './components.js'
import { sentence } from './format.js'
import { refreshAll } from './live.js'

/** @import { ApiError } from './api.js' */
/** @import { View } from './preact.js' */

const ShowDialog = createContext((/** @type {View} */ _dialog) => {})

/** Shows the dialog of the `ActionButton` that was last pressed inside it. @param {{ children: unknown }} props */
export function DialogHost({ children }) {
  const [dialog, show] = useState(/** @type {View} */ (null))
  return html`<${ShowDialog.Provider} value=${show}>${children}${dialog}<//>`
}

/** A button that opens `dialog`. @param {{ dialog: View, children: unknown }} props and the button's attributes */
export function ActionButton({ dialog, children, ...attributes }) {
  const show = useContext(ShowDialog)
  return html`<button ...${attributes} onClick=${() => show(dialog)}>${children}</button>`
}

class Report {
  /** @param {readonly View[]} content */
  constructor(content) {
    this.content = content
  }
}

/**
 * An action resolves with this if the operator must read its result. The dialog then shows it, and stays open.
 * @param {readonly View[]} parts null where there is nothing to say
 */
export function reportOf(parts) {
  return parts.some((part) => part !== null) ? new Report(parts) : null
}

/**
 * @typedef {object} Confirmation
 * @property {string} label
 * @property {(reason: string, form: FormData) => Promise<unknown>} action may throw an ApiError, and must be safe to retry unless it `startsWork`
 * @property {unknown} children the consequences
 * @property {boolean} [isLoading] whether the consequences are still being read, so that they cannot be confirmed yet
 * @property {boolean} [hasNoEffect] whether the action would change nothing now, so that it cannot be confirmed
 * @property {View} [change] what has happened to the target since the dialog was opened
 * @property {unknown} [fields] further controls, whose values `action` gets as its second argument
 * @property {boolean} [startsWork] such an action takes nothing from a holder, so it needs no reason
 * @property {string} [checkFirst] with `startsWork`: what shows whether the action has happened
 * @property {'good' | 'bad'} [tone] good for a safe action
 */

/** A modal dialog. Navigation closes it, but nothing does while its request is under way. @param {Confirmation} props */
export function ConfirmDialog(props) {
  const {
    label,
    action,
    children,
    isLoading,
    hasNoEffect,
    change,
    fields,
    startsWork,
    checkFirst = 'the runs',
    tone = 'bad',
  } = props
  const show = useContext(ShowDialog)
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null))
  const [failure, fail] = useState(/** @type {ApiError | null} */ (null))
  const [report, setReport] = useState(/** @type {Report | null} */ (null))
  const [isPending, setPending] = useState(false)
  const close = () => dialog.current?.close()
  useLayoutEffect(() => dialog.current?.showModal(), [])
  useLayoutEffect(() => {
    if (!isPending) addEventListener('hashchange', close)
    return () => removeEventListener('hashchange', close)
  }, [isPending])
  const finish = (/** @type {unknown} */ result) => (result instanceof Report ? setReport(result) : close())
  const confirm = async (/** @type {Event} */ event) => {
    event.preventDefault()
    fail(null)
    setPending(true)
    const form = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget))
    await action(/** @type {string | null} */ (form.get('reason'))?.trim() ?? '', form).then(finish, fail)
    setPending(false)
    refreshAll()
  }
  const isSettled = failure?.code === 'token_stale' || failure?.code === 'changed'
  const question = html`<form onSubmit=${confirm}>
    <h2 id="question">${label}?</h2>
    <div id="consequence">${children}</div>
    ${change && !isPending && failure === null ? html`<p role="alert" class="notice warn">${change}</p>` : null}
    ${startsWork ? null : reasonField()} ${fields}
    <p role="alert" class="failure">${failure && outcomeOf(failure, startsWork ? checkFirst : null)}</p>
    <div class="choice">
      ${isPending ? html`<p role="status" class="quiet">Waiting for the cluster…</p>` : html`<button type="button" onClick=${close}>${failure === null ? 'Cancel' : 'Close'}</button>`}
      <button
        class=${startsWork ? null : `filled ${tone}`}
        disabled=${isLoading || hasNoEffect || isPending || isSettled}
      >
        ${label}
      </button>
    </div>
  </form>`
  // Safari does not know `closedby`, and Chromium lets a page prevent only the first of two cancellations.
  return html`<dialog
    ref=${dialog}
    aria-labelledby="question"
    aria-describedby="consequence"
    closedby=${isPending ? 'none' : 'closerequest'}
    onCancel=${(/** @type {Event} */ event) => isPending && event.preventDefault()}
    onClose=${() => show(null)}
  >
    ${report === null ? question : html`<${Result} label=${label} onClose=${close}>${report.content}<//>`}
  </dialog>`
}

function reasonField() {
  const validate = (/** @type {{ currentTarget: HTMLInputElement }} */ { currentTarget: field }) =>
    field.setCustomValidity(field.value.trim() === '' ? 'Enter a reason for the audit log.' : '')
  return html`<label>
    Reason
    <input required autofocus maxlength="256" autocomplete="off" name="reason" onInput=${validate} />
  </label>`
}

/** @param {{ label: string, onClose: () => void, children: unknown }} props */
function Result({ label, onClose, children }) {
  return html`<form>
    <h2 id="question">${label}</h2>
    <div id="consequence" role="alert">${children}</div>
    <div class="choice"><button type="button" ref=${focus} onClick=${onClose}>Close</button></div>
  </form>`
}

const focus = (/** @type {HTMLElement | null} */ element) => element?.focus()

/**
 * @param {ApiError} failure
 * @param {string | null} checkFirst what to check before a retry; null if a retry is safe
 */
function outcomeOf({ code, message, reason }, checkFirst) {
  if (code === 'incomplete' || code === 'changed') return message
  if (code === 'unreachable' || code === 'outcome_unknown')
    return `The outcome is unknown. ${checkFirst === null ? 'It is safe to retry.' : `Check ${checkFirst} before you try again.`}`
  if (code !== 'token_stale') return sentence('The request was rejected', message)
  if (reason === undefined) return 'Nothing changed, because that holder no longer has the lock.'
  return ['Nothing changed, because the lock was already revoked or broken. Reason: ', quoted(reason)]
}
