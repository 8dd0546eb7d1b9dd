// The sign-in form, and the header element that shows the signed-in identity.
import { html, useLayoutEffect, useRef, useState } from './preact.js'
import { mayReadAll } from './access-key.js'
import { call } from './api.js'
import { Name, Title } from './components.js'
import { sentence } from './format.js'

/** @param {{ rejection: Error | null, needsKey: boolean, onKey: (key: string | null) => void }} props */
export function SignIn({ rejection, needsKey, onKey }) {
  const field = useRef(/** @type {HTMLInputElement | null} */ (null))
  const [failure, fail] = useState(/** @type {Error | null} */ (null))
  useLayoutEffect(() => field.current?.focus(), [])
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault()
    verifyKey(field.current?.value ?? '')
      .then(onKey)
      .catch(fail)
  }
  const why = failure ?? rejection
  return html`<form class="card sign-in" onSubmit=${submit}>
    <${Title} text="Sign in" />
    <p class="quiet">
      The key is stored in this tab until you close it. The cluster's administrator issues keys. A local cluster has one
      in the file <code>admin.key</code>.
    </p>
    <label>Access key or JWT<input type="password" required autocomplete="off" ref=${field} /></label>
    ${isSecureContext ? null : html`<p class="notice warn">This connection does not use TLS, so the key is sent unencrypted.</p>`}
    <p role="alert" class="failure">${why && sentence('You are not signed in', why.message)}</p>
    <div class="choice">
      ${needsKey ? null : html`<button type="button" onClick=${() => onKey(null)}>Cancel</button>`}
      <button class="filled good">Sign in</button>
    </div>
  </form>`
}

/**
 * Replaces all data while the node cannot verify the key. The key is kept, because the node may only be behind the others.
 * @param {{ failure: Error, hasWorked: boolean }} props
 */
export function UnverifiedKey({ failure, hasWorked }) {
  const why = hasWorked
    ? 'The key has stopped working. It may have been removed, which the node cannot confirm now.'
    : sentence('The last request failed', failure.message)
  return html`<${Title} text="This node does not accept your key" />
    <p role="alert" class="notice bad">
      ${`${why} The console shows no data, and retries every two seconds. Sign out to use another key.`}
    </p>`
}

/** Strips a pasted `Bearer` or `HOLDFAST_KEY=` prefix. Throws if the node rejects the key. @param {string} typed */
async function verifyKey(typed) {
  const key = typed.replace(/^\s*(bearer\s|(export\s+)?HOLDFAST_KEY=)/i, '').replaceAll(/[\s"']/g, '')
  if (!/^[!-~]+$/.test(key))
    throw new Error('invalid access key. A key starts with hf_, followed by letters and digits')
  await call('v1/access', { key })
  return key
}

/** Says that the pages leave out what the key may not read. @param {{ caller: import('./responses.d.ts').Caller }} props */
export function ReadScope({ caller }) {
  if (mayReadAll(caller)) return null
  const scopes = html`<${Name} text=${caller.rights.read.join(', ') || 'nothing'} />`
  return html`<p class="notice plain">${['This key can read ', scopes, '. Other locks are not listed.']}</p>`
}

/** @param {{ caller: import('./responses.d.ts').Caller, signIn: () => void, signOut: () => void }} props */
export function Account({ caller: { mode, identity, rights }, signIn, signOut }) {
  if (mode === 'open') return null
  if (identity === null) return html`<button onClick=${signIn}>Sign in</button>`
  return html`<span><${Name} text=${identity} />${rights.operate.length === 0 ? ' (read-only)' : ''}</span>
    <button onClick=${signOut}>Sign out</button>`
}
