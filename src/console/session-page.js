// The page of one session: its held and awaited locks, with buttons to revoke or end the session.
import { html, useState } from './preact.js'
import { mayOperate } from './access-key.js'
import { call, withQuery } from './api.js'
import { badge, Card, definitionList, empty, loaded, lockLink, Metadata, table, Title } from './components.js'
import { ConfirmDialog } from './confirm-dialog.js'
import { duration, number, pluralize } from './format.js'
import { useLive } from './live.js'

/** @import { Caller, Session } from './responses.d.ts' */

const maxRows = 100
/** @type {Record<string, string>} */
const notFoundMessages = {
  session_ended: 'This session has ended, and with it all its locks.',
  session_unknown: 'This cluster has had no such session.',
}

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function SessionPage({ query, caller }) {
  const id = query.get('id') ?? ''
  const path = `v1/sessions/${encodeURIComponent(id)}`
  /** @type {import('./live.js').Live<Session>} */
  const live = useLive((read) => read(path), [path])
  const notFoundMessage = notFoundMessages[live.failure?.code ?? '']
  const show = (/** @type {Session} */ session) => html`
    <${Card}>
      <div class="lead">
        <p>
          Ends in
          <b>${duration(session.expiresInMs)}</b> ${session.revoked ? badge('warn', 'revoked') : 'unless renewed'}
        </p>
        ${
          mayOperate(caller)
            ? html`<div class="actions">
                <${Revoke} path=${path} session=${session} />
                <${End} path=${path} session=${session} />
              </div>`
            : null
        }
      </div>
      ${definitionList({ 'Time to live': duration(session.ttlMs), Identity: session.identity ?? null, Id: session.session })}
      <${Metadata} metadata=${session.metadata} />
    <//>
    <${Holds} ...${session} />
    <${Waits} ...${session} />
  `
  return html`
    <${Title} text=${live.data?.name || id} below="Sessions" />
    ${notFoundMessage === undefined ? loaded(live, show) : html`<${Card}>${empty(notFoundMessage)}<//>`}
  `
}

/** @param {Session} session */
function Holds({ holds }) {
  if (holds.length === 0) return html`<${Card}>${empty('It holds no lock.')}<//>`
  return html`<${Card} title="Holds ${pluralize(holds.length, 'lock')}">
    ${table({ label: 'Locks held', rows: holds.slice(0, maxRows), keyOf: ({ token }) => token, count: holds.length }, [
      { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
      { title: 'Mode', kind: 'quiet', cell: ({ mode }) => mode },
      { title: 'Token', kind: 'number', cell: ({ token }) => token },
    ])}
  <//>`
}

/** @param {Session} session */
function Waits({ waits }) {
  if (waits.length === 0) return null
  const rows = waits.slice(0, maxRows)
  return html`<${Card} title="Waits for ${pluralize(waits.length, 'lock')}">
    ${table(
      { label: 'Locks waited for', rows, keyOf: ({ sequence, lock }) => `${sequence} ${lock}`, count: waits.length },
      [
        { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
        { title: 'Place in the queue', kind: 'number', cell: ({ position }) => number(position) },
      ],
    )}
  <//>`
}

/** @param {{ path: string, session: Session }} props */
function Revoke({ path, session: { holds, revoked } }) {
  const [isOpen, setOpen] = useState(false)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(path, { reason, revoke: 'true' }), { method: 'DELETE' })
  const dialog = html`<${ConfirmDialog} label="Revoke this session" action=${action} onClose=${() => setOpen(false)}>
    <p>Its client is told to stop, and can no longer renew it.</p>
    <p>
      It keeps ${pluralize(holds.length, 'lock')} until they are released, or until its current deadline. Two holders
      never overlap.
    </p>
  <//>`
  return html`${revoked ? null : html`<button onClick=${() => setOpen(true)}>Revoke this session</button>`}${isOpen ? dialog : null}`
}

/** @param {{ path: string, session: Session }} props */
function End({ path, session: { holds, waits } }) {
  const [isOpen, setOpen] = useState(false)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(path, { reason, force: 'true' }), { method: 'DELETE' })
  const dialog = html`<${ConfirmDialog} label="End this session" action=${action} onClose=${() => setOpen(false)}>
    <p>It loses ${pluralize(holds.length, 'lock')} at once, and leaves ${pluralize(waits.length, 'queue')}.</p>
    <p>
      Its client works on until it finds out, so two may work at once unless the resource checks fencing tokens.
      Revoking the session avoids that.
    </p>
    <p>A lock that was taken with a lock delay rests for that time first.</p>
    <p>Your reason goes into the audit log.</p>
  <//>`
  return html`<button onClick=${() => setOpen(true)}>End this session</button>${isOpen ? dialog : null}`
}
