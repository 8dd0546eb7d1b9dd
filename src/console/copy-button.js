// A button that copies a name or an ID to the clipboard.
import { html, useEffect, useState } from './preact.js'

const feedbackMs = 1500
const icons = {
  idle: 'M5.5 5.5h8v8h-8zM2.5 10.5v-8h8',
  copied: 'M2.5 8.5l4 4 7-9',
  failed: 'M3.5 3.5l9 9m0-9l-9 9',
}
const announcements = { idle: null, copied: 'Copied', failed: 'Could not copy' }

/** @param {{ text: string, label: string }} props `label` names what is copied, as in "lock name" */
export function CopyButton({ text, label }) {
  const [state, setState] = useState(/** @type {keyof typeof icons} */ ('idle'))
  useEffect(() => {
    if (state === 'idle') return undefined
    const timer = setTimeout(() => setState('idle'), feedbackMs)
    return () => clearTimeout(timer)
  }, [state])
  const onClick = async () => setState((await copy(text)) ? 'copied' : 'failed')
  return html`<button
      type="button"
      class="copy ${state}"
      aria-label="Copy ${label}"
      title="Copy ${label}"
      onClick=${onClick}
    >
      <svg viewBox="0 0 16 16" aria-hidden="true"><path d=${icons[state]} /></svg></button
    ><span class="visually-hidden" aria-live="polite">${announcements[state]}</span>`
}

/**
 * Renders an ID or a token, followed by its copy button.
 * @param {string | number} value
 * @param {string} label
 */
export function copyable(value, label) {
  return html`<span class="copyable"
    ><bdi class="id">${value}</bdi><${CopyButton} text=${String(value)} label=${label}
  /></span>`
}

/** Returns whether the text was copied. @param {string} text */
async function copy(text) {
  try {
    await navigator.clipboard.writeText(text)
    return true
  } catch {
    // The Clipboard API does not exist on pages without TLS, except on localhost.
    const onCopy = (/** @type {ClipboardEvent} */ event) => {
      event.clipboardData?.setData('text/plain', text)
      event.preventDefault()
    }
    document.addEventListener('copy', onCopy)
    const isCopied = document.execCommand('copy')
    document.removeEventListener('copy', onCopy)
    return isCopied
  }
}
