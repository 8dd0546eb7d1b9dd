// One session: what it holds and waits for, and a way to end it.
import { html, useState } from './preact.js'
import { call, withQuery } from './api.js'
import { mayOperate } from './key.js'
import { useLive } from './live.js'
import { badge, Card, empty, facts, loaded, lockLink, Metadata, table, Title } from './parts.js'
import { Question } from './question.js'
import { counted, duration, number } from './words.js'

/** @import { Caller, Session } from './answers.d.ts' */

const shownMax = 100
/** @type {Record<string, string>} */
const absences = {
  session_ended: 'This session has ended, and with it all its locks.',
  session_unknown: 'This cluster has had no such session.',
}

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function SessionPage({ query, caller }) {
  const id = query.get('id') ?? ''
  const path = `v1/sessions/${encodeURIComponent(id)}`
  /** @type {import('./live.js').Live<Session>} */
  const live = useLive((read) => read(path), [path])
  const absence = absences[live.failure?.code ?? '']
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
      ${facts({ 'Time to live': duration(session.ttlMs), Identity: session.identity ?? null, Id: session.session })}
      <${Metadata} metadata=${session.metadata} />
    <//>
    <${Holds} ...${session} />
    <${Waits} ...${session} />
  `
  return html`
    <${Title} text=${live.answer?.name || id} below="Sessions" />
    ${absence === undefined ? loaded(live, show) : html`<${Card}>${empty(absence)}<//>`}
  `
}

/** @param {Session} session */
function Holds({ holds }) {
  if (holds.length === 0) return html`<${Card}>${empty('It holds no lock.')}<//>`
  return html`<${Card} title="Holds ${counted(holds.length, 'lock')}">
    ${table({ label: 'Locks held', rows: holds.slice(0, shownMax), keyOf: ({ token }) => token, count: holds.length }, [
      { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
      { title: 'Mode', kind: 'quiet', cell: ({ mode }) => mode },
      { title: 'Token', kind: 'number', cell: ({ token }) => token },
    ])}
  <//>`
}

/** @param {Session} session */
function Waits({ waits }) {
  if (waits.length === 0) return null
  const rows = waits.slice(0, shownMax)
  return html`<${Card} title="Waits for ${counted(waits.length, 'lock')}">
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
  const [isAsked, setAsked] = useState(false)
  const act = (/** @type {string} */ reason) => call(withQuery(path, { reason, revoke: 'true' }), { method: 'DELETE' })
  const question = html`<${Question} label="Revoke this session" act=${act} onClose=${() => setAsked(false)}>
    <p>Its client is told to stop, and can no longer renew it.</p>
    <p>
      It keeps ${counted(holds.length, 'lock')} until they are released, or until its current deadline. Two holders
      never overlap.
    </p>
  <//>`
  return html`${revoked ? null : html`<button onClick=${() => setAsked(true)}>Revoke this session</button>`}${isAsked ? question : null}`
}

/** @param {{ path: string, session: Session }} props */
function End({ path, session: { holds, waits } }) {
  const [isAsked, setAsked] = useState(false)
  const act = (/** @type {string} */ reason) => call(withQuery(path, { reason, force: 'true' }), { method: 'DELETE' })
  const question = html`<${Question} label="End this session" act=${act} onClose=${() => setAsked(false)}>
    <p>It loses ${counted(holds.length, 'lock')} at once, and leaves ${counted(waits.length, 'queue')}.</p>
    <p>
      Its client works on until it finds out, so two may work at once unless the resource checks fencing tokens.
      Revoking the session avoids that.
    </p>
    <p>A lock that was taken with a lock delay rests for that time first.</p>
    <p>Your reason goes into the audit log.</p>
  <//>`
  return html`<button onClick=${() => setAsked(true)}>End this session</button>${isAsked ? question : null}`
}
