// The page of one session: its held and awaited locks, with buttons to revoke or end the session.
import { html } from './preact.js'
import { mayOperate } from './access-key.js'
import { call, withQuery } from './api.js'
import { badge, Card, definitionList, empty, loaded, lockLink, Metadata, Name, Title } from './components.js'
import { ActionButton, ConfirmDialog } from './confirm-dialog.js'
import { copyable } from './copy-button.js'
import { duration, durationAtMost, number, pluralize } from './format.js'
import { modeNames, revocationNotice, revokedBadge, sequenceColumn } from './holders.js'
import { useLive } from './live.js'
import { distinctLocks, sessionLosses, sessionName } from './revoked-sessions.js'
import { asLastKnown, unlessStale } from './staleness.js'
import { collator, pagedTable } from './table.js'

/** @import { Caller, Session } from './responses.d.ts' */
/** @typedef {Session['waits'][number]} Wait */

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
        ${session.revoked ? revokedBadge() : null} ${mayOperate(caller) ? buttons({ path, session }) : null}
      </div>
      ${definitionList({
        TTL: duration(session.ttlMs),
        'Revocation reason': session.reason === undefined ? null : html`<${Name} text=${session.reason} />`,
        Identity: session.identity ?? null,
        'Session ID': copyable(session.session, 'session ID'),
      })}
      <${Metadata} metadata=${session.metadata} />
    <//>
    <${Holds} ...${session} />
    <${Waits} ...${session} />
  `
  return html`
    <${Title} text=${live.data?.name || id} below="Sessions" />
    ${notFoundMessage === undefined ? loaded(live, show) : html`<${Card}>${empty(asLastKnown(notFoundMessage))}<//>`}
  `
}

/**
 * @template {{ lock: string }} Row
 * @param {readonly Row[]} rows
 */
function byLock(rows) {
  return rows.toSorted((a, b) => collator.compare(a.lock, b.lock))
}

/** @param {Session} session */
function Holds({ holds, revoked }) {
  if (holds.length === 0) return html`<${Card}>${empty(asLastKnown('This session holds no locks.'))}<//>`
  return html`<${Card} title="Holds ${pluralize(distinctLocks(holds).length, 'lock')}">
    ${pagedTable(
      { label: 'Locks held', param: 'locks', rows: byLock(holds), keyOf: ({ lock, token }) => `${token} ${lock}` },
      [
        { title: 'Lock', cell: (hold) => [lockLink(hold.lock), hold.revoked && !revoked && [' ', revokedBadge()]] },
        { title: 'Mode', kind: 'quiet', cell: ({ mode }) => modeNames[mode] },
        { title: 'Fencing token', kind: 'number', cell: ({ token }) => copyable(token, `fencing token ${token}`) },
      ],
    )}
  <//>`
}

/** One row for each lock, with a line for each request that waits for it. @param {Session} session */
function Waits({ waits }) {
  if (waits.length === 0) return null
  const rows = byLock([...Map.groupBy(waits, ({ lock }) => lock)].map(([lock, requests]) => ({ lock, requests })))
  // The API lists a multi-lock request once for each of its locks.
  const locksByRequest = Map.groupBy(waits, ({ sequence }) => sequence)
  const place = (/** @type {Wait} */ { sequence, position }) =>
    locksByRequest.get(sequence)?.length === 1
      ? number(position)
      : badge('plain', 'multi-lock', 'This request waits for several locks together, and is in no queue')
  const lines =
    (/** @type {(wait: Wait) => unknown} */ show) =>
    (/** @type {{ requests: Wait[] }} */ { requests }) =>
      requests.map((wait) => html`<span class="line">${show(wait)}</span>`)
  return html`<${Card} title="Waiting for ${pluralize(rows.length, 'lock')}">
    ${pagedTable({ label: 'Queued requests', param: 'waits', rows, keyOf: ({ lock }) => lock }, [
      { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
      { title: 'Queue position', kind: 'number', cell: lines(place) },
      { ...sequenceColumn, cell: lines(({ sequence }) => sequence) },
    ])}
  <//>`
}

/** @typedef {{ path: string, session: Session }} Target */

/** @param {Target} target */
function buttons(target) {
  const revoke = html`<${ActionButton}
    class="filled good"
    title="Safe: two grants never overlap"
    dialog=${html`<${Revoke} ...${target} />`}
  >
    Revoke this session
  <//>`
  return html`<div class="actions">
    ${target.session.revoked ? null : revoke}
    <${ActionButton}
      class="unsafe"
      title="Unsafe: the client may still be working"
      dialog=${html`<${End} ...${target} />`}
    >
      End this session
    <//>
  </div>`
}

/** @param {Target} target */
function Revoke(target) {
  const { current, change } = useCurrentState(target)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(target.path, { reason, revoke: 'true' }), { method: 'DELETE' })
  // A renewal with a shorter TTL leaves the deadline unchanged.
  const heldMs = Math.max(current.ttlMs, current.expiresInMs)
  return html`<${ConfirmDialog} label="Revoke this session" tone="good" action=${action} change=${change}>
    <p>${['The client can no longer renew the session ', sessionName(current), '.']}</p>
    <p>${[`${revocationNotice} Its locks can stay held for up to `, html`<b>${durationAtMost(heldMs)}</b>`, '.']}</p>
    ${sessionLosses(current)}
    <p>
      It keeps each lock until the client releases it or the session expires, so two grants never overlap. Work that
      ignores the loss can still overlap with the next holder, and needs a guard.
    </p>
  <//>`
}

/** @param {Target} target */
function End(target) {
  const { current, change } = useCurrentState(target)
  const action = (/** @type {string} */ reason) =>
    call(withQuery(target.path, { reason, force: 'true' }), { method: 'DELETE' })
  return html`<${ConfirmDialog} label="End this session" action=${action} change=${change}>
    <p>${['The session ', sessionName(current), ' ends immediately.']}</p>
    ${sessionLosses(current)}
    <p>
      The client keeps working until it notices, so it may overlap with the next holder unless the resource checks
      fencing tokens. To avoid this, revoke the session instead.
    </p>
    <p>Locks with a lock delay stay unavailable until the delay has passed.</p>
    <p>The reason is written to the audit log.</p>
  <//>`
}

/** Follows the session while a dialog is open. @param {Target} target */
function useCurrentState({ path, session }) {
  /** @type {import('./live.js').Live<Session>} */
  const { data, failure } = useLive((read) => read(path), [path])
  const current = data ?? session
  const locksOf = (/** @type {Session} */ { holds, waits }) => [...holds, ...waits].map(({ lock }) => lock).join('\n')
  if (failure !== null && failure.code in notFoundMessages)
    return { current, change: 'This session has ended meanwhile.' }
  if (current.revoked && !session.revoked) return { current, change: 'This session was revoked meanwhile.' }
  const hasChanged = locksOf(current) !== locksOf(session)
  return { current, change: hasChanged ? 'Its locks have changed meanwhile. The lists above are up to date.' : null }
}

/** @param {Session} session */
function expiryText({ expiresInMs, revoked }) {
  return html`Expires in <b>${duration(expiresInMs)}</b>${revoked ? null : ' unless renewed'}`
}
