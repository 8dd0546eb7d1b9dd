// The page of one session: its held and awaited locks, with buttons to revoke or end the session.
import { html, useState } from './preact.js'
import { mayOperate } from './access-key.js'
import { call, withQuery } from './api.js'
import { badge, Card, definitionList, empty, loaded, lockLink, Metadata, Title } from './components.js'
import { ConfirmDialog } from './confirm-dialog.js'
import { copyable } from './copy-button.js'
import { duration, number, pluralize } from './format.js'
import { modeNames } from './holders.js'
import { useLive } from './live.js'
import { unlessStale } from './staleness.js'
import { collator, table } from './table.js'

/** @import { Caller, Session } from './responses.d.ts' */

const maxRows = 100
/** @type {Record<string, string>} */
const notFoundMessages = {
  session_ended: 'This session has ended, and its locks were released.',
  session_unknown: 'This session does not exist.',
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
        <p>${unlessStale(expiryText(session), 'Its expiry is unknown')}</p>
        ${session.revoked ? badge('warn', 'revoked') : null}
        ${
          mayOperate(caller)
            ? html`<div class="actions">
                <${Revoke} path=${path} session=${session} />
                <${End} path=${path} session=${session} />
              </div>`
            : null
        }
      </div>
      ${definitionList({ TTL: duration(session.ttlMs), Identity: session.identity ?? null, 'Session ID': copyable(session.session, 'session ID') })}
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

/**
 * @template {{ lock: string }} Row
 * @param {readonly Row[]} rows
 */
function firstRows(rows) {
  return rows.toSorted((a, b) => collator.compare(a.lock, b.lock)).slice(0, maxRows)
}

/** @param {Session} session */
function Holds({ holds }) {
  if (holds.length === 0) return html`<${Card}>${empty('This session holds no locks.')}<//>`
  return html`<${Card} title="Holds ${pluralize(holds.length, 'lock')}">
    ${table({ label: 'Locks held', rows: firstRows(holds), keyOf: ({ token }) => token, count: holds.length }, [
      { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
      { title: 'Mode', kind: 'quiet', cell: ({ mode }) => modeNames[mode] },
      { title: 'Fencing token', kind: 'number', cell: ({ token }) => copyable(token, `fencing token ${token}`) },
    ])}
  <//>`
}

/** @param {Session} session */
function Waits({ waits }) {
  if (waits.length === 0) return null
  const rows = firstRows(waits)
  return html`<${Card} title="Waiting for ${pluralize(waits.length, 'lock')}">
    ${table(
      { label: 'Queued requests', rows, keyOf: ({ sequence, lock }) => `${sequence} ${lock}`, count: waits.length },
      [
        { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
        { title: 'Queue position', kind: 'number', cell: ({ position }) => number(position) },
      ],
    )}
  <//>`
}

/** @param {{ path: string, session: Session }} props */
function Revoke({ path, session: { holds, revoked } }) {
  const [isOpen, setOpen] = useState(false)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(path, { reason, revoke: 'true' }), { method: 'DELETE' })
  const dialog = html`<${ConfirmDialog}
    label="Revoke this session"
    tone="good"
    action=${action}
    onClose=${() => setOpen(false)}
  >
    <p>The client is notified and can no longer renew the session.</p>
    <p>The session holds ${pluralize(holds.length, 'lock')}.</p>
    <p>
      It keeps each lock until the client releases it or the session expires, so two grants never overlap. Work that
      ignores the loss can still overlap with the next holder, and needs a guard.
    </p>
  <//>`
  return html`${revoked ? null : html`<button class="filled good" title="Safe: two grants never overlap" onClick=${() => setOpen(true)}>Revoke this session</button>`}${isOpen ? dialog : null}`
}

/** @param {{ path: string, session: Session }} props */
function End({ path, session: { holds, waits } }) {
  const [isOpen, setOpen] = useState(false)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(path, { reason, force: 'true' }), { method: 'DELETE' })
  const dialog = html`<${ConfirmDialog} label="End this session" action=${action} onClose=${() => setOpen(false)}>
    <p>
      The session immediately loses ${pluralize(holds.length, 'lock')} and leaves ${pluralize(waits.length, 'queue')}.
    </p>
    <p>
      The client keeps working until it notices, so it may overlap with the next holder unless the resource checks
      fencing tokens. To avoid this, revoke the session instead.
    </p>
    <p>Locks with a lock delay stay unavailable until the delay has passed.</p>
    <p>The reason is written to the audit log.</p>
  <//>`
  return html`<button class="unsafe" title="Unsafe: the client may still be working" onClick=${() => setOpen(true)}>
      End this session</button
    >${isOpen ? dialog : null}`
}

/** @param {Session} session */
function expiryText({ expiresInMs, revoked }) {
  return html`Expires in <b>${duration(expiresInMs)}</b>${revoked ? null : ' unless renewed'}`
}
