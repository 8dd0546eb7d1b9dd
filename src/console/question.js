// Ending what belongs to somebody else: with a reason, after a question that names the consequence.
import { html, useLayoutEffect, useRef, useState } from './preact.js'
import { refresh } from './live.js'
import { Name } from './parts.js'
import { sentence } from './words.js'

/** @import { Failure } from './api.js' */

/**
 * It is open for as long as it is shown. `act` may throw a Failure, and must be safe to repeat.
 * @param {{ label: string, children: unknown, act: (reason: string) => Promise<unknown>, onClose: () => void }} props
 */
export function Question({ label, children, act, onClose }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null))
  const reason = useRef(/** @type {HTMLInputElement | null} */ (null))
  const [failure, fail] = useState(/** @type {Failure | null} */ (null))
  const [isUnderWay, setUnderWay] = useState(false)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = () => dialog.current?.close()
  const confirm = async (/** @type {Event} */ event) => {
    event.preventDefault()
    setUnderWay(true)
    await act(reason.current?.value.trim() ?? '').then(close, fail)
    setUnderWay(false)
    refresh()
  }
  const isSettled = failure?.code === 'token_stale'
  return html`<dialog ref=${dialog} aria-labelledby="question" aria-describedby="consequence" onClose=${onClose}>
    <form onSubmit=${confirm}>
      <h2 id="question">${label}?</h2>
      <div id="consequence">${children}</div>
      <label>Reason<input required pattern=".*[^ ].*" maxlength="256" autocomplete="off" ref=${reason} /></label>
      <p role="alert" class="failure">${failure && outcomeOf(failure)}</p>
      <div class="choice">
        <button type="button" onClick=${close}>${isSettled ? 'Close' : 'Cancel'}</button>
        <button class="filled bad" disabled=${isUnderWay || isSettled}>${label}</button>
      </div>
    </form>
  </dialog>`
}

/** @param {Failure} failure */
function outcomeOf({ code, message, reason }) {
  if (code === 'unreachable' || code === 'outcome_unknown')
    return 'It is not known whether this was done. Trying again is safe.'
  if (code !== 'token_stale') return `Nothing was done. ${sentence(message)}`
  if (reason === undefined) return 'Nothing was done: that holder no longer has the lock.'
  return html`Nothing was done: the lock was taken away already, for the reason <q><${Name} text=${reason} /></q>.`
}
