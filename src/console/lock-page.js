// One lock: who holds it, since when and until when, and a way to take it from them.
import { html, useState } from './preact.js'
import { call } from './api.js'
import { History } from './history.js'
import { endText, modeText, signOfLife, who } from './holders.js'
import { mayOperate } from './key.js'
import { useLive } from './live.js'
import { Card, empty, facts, loaded, Metadata, Name, sessionLink, table, Title } from './parts.js'
import { placeOf } from './places.js'
import { Question } from './question.js'
import { Queue, SeveralWaiters } from './queue.js'
import { duration, number } from './words.js'

/** @import { Caller, Holder, Lock } from './answers.d.ts' */
/** @typedef {{ how: 'revoke' | 'break', holder: Holder }} Taking */
/** @typedef {((taking: Taking) => void) | null} OnTake null without the permission */

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function LockPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const path = `v1/locks/${encodeURIComponent(name)}`
  /** @type {import('./live.js').Live<Lock>} */
  const live = useLive((read) => read(path), [path])
  // The question stays about this holder, even if the lock passes on while it is open.
  const [chosen, choose] = useState(/** @type {Taking | null} */ (null))
  return html`
    <${Title} text=${name} below="Locks" />
    ${loaded(
      live,
      (lock) => html`
        <${Held} lock=${lock} onTake=${mayOperate(caller, name) ? choose : null} />
        <${Queue} ...${lock} />
        <${SeveralWaiters} ...${lock} />
        <${History} path=${path} />
        ${chosen && html`<${chosen.how === 'revoke' ? Revoke : Break} path=${path} lock=${lock} holder=${chosen.holder} onClose=${() => choose(null)} />`}
      `,
    )}
  `
}

/** @param {{ lock: Lock, onTake: OnTake }} props */
function Held({ lock, onTake }) {
  const [holder] = lock.holders
  if (holder === undefined) return html`<${Card}>${empty('Nobody holds it.')}<//>`
  if (holder.mode === 'shared' || holder.mode === 'permits') return html`<${Sharers} lock=${lock} onTake=${onTake} />`
  if (holder.mode === 'resting')
    return html`<${Card}
      >${empty(`Nobody holds it. It rests for ${duration(holder.expiresInMs)} more before anybody can.`)}<//
    >`
  return html`<${Card}>
    <div class="lead">
      <p>Held by <b>${who(holder)}</b> for ${duration(holder.heldMs)}</p>
      ${signOfLife(holder)}${onTake && buttons(holder, onTake, ' this lock')}
    </div>
    ${facts({
      Ends: endText(holder),
      'Last renewed': holder.silentMs === undefined ? null : `${duration(holder.silentMs)} ago`,
      'Revoked because': holder.reason === undefined ? null : html`<${Name} text=${holder.reason} />`,
      Identity: holder.identity ?? null,
      Run:
        holder.run === undefined
          ? null
          : html`<a href=${placeOf('job', { name: lock.lock })}><${Name} text=${holder.run} /></a>`,
      Session: sessionLink(holder.session),
      'Fencing token': holder.token,
    })}
    <${Metadata} metadata=${holder.metadata} />
  <//>`
}

/** @param {{ lock: Lock, onTake: OnTake }} props */
function Sharers({ lock: { holders, holderCount: count = holders.length }, onTake }) {
  return html`<${Card} title="Shared by ${number(count)}">
    ${table({ label: 'Holders', rows: holders, keyOf: ({ token }) => token, count }, [
      { title: 'Holder', cell: (holder) => html`<b>${who(holder)}</b> ${signOfLife(holder)}` },
      { title: 'Mode', kind: 'minor quiet', cell: modeText },
      { title: 'Held for', cell: ({ heldMs }) => duration(heldMs) },
      { title: 'Ends', kind: 'minor', cell: endText },
      { title: 'Session', kind: 'minor', cell: ({ session }) => sessionLink(session) },
      ...(onTake === null
        ? []
        : [{ title: 'Actions', kind: 'number', cell: (/** @type {Holder} */ holder) => buttons(holder, onTake) }]),
    ])}
  <//>`
}

/**
 * The safe way comes first. A cooldown has no holder to revoke.
 * @param {Holder} holder
 * @param {NonNullable<OnTake>} onTake
 */
function buttons(holder, onTake, object = '') {
  const revoke = html`<button onClick=${() => onTake({ how: 'revoke', holder })}>Revoke${object}</button>`
  return html`<span class="actions">
    ${holder.revoked || holder.mode === 'resting' ? null : revoke}
    <button onClick=${() => onTake({ how: 'break', holder })}>Break${object}</button>
  </span>`
}

/** @param {{ path: string, lock: Lock, holder: Holder, onClose: () => void }} props */
function Revoke({ path, lock, holder, onClose }) {
  const [next] = lock.queue
  const act = (/** @type {string} */ reason) =>
    call(`${path}/revoke`, { method: 'POST', body: { token: holder.token, reason } })
  return html`<${Question} label="Revoke this lock" act=${act} onClose=${onClose}>
    <p><b>${who(holder)}</b> is told to stop, and can no longer renew <${Name} text=${lock.lock} />.</p>
    <p>The lock passes on when it is released, or at its current deadline. Two holders never overlap.</p>
    ${next && html`<p><b>${who(next)}</b> is next in line.</p>`}
    ${holder.session && html`<p>If an older client opened its session, all locks of that session are revoked.</p>`}
  <//>`
}

/** @param {{ path: string, lock: Lock, holder: Holder, onClose: () => void }} props */
function Break({ path, lock, holder, onClose }) {
  const [next] = lock.queue
  const act = (/** @type {string} */ reason) =>
    call(`${path}/break`, { method: 'POST', body: { token: holder.token, reason } })
  return html`<${Question} label="Break this lock" act=${act} onClose=${onClose}>
    <p><b>${who(holder)}</b> loses <${Name} text=${lock.lock} /> at once.</p>
    ${holder.run && html`<p>Its attempt at the run counts as failed.</p>`}
    ${next && html`<p><b>${who(next)}</b> is next in line.</p>`}
    <p>
      The holder works on until it finds out, so two may work at once unless the resource checks fencing tokens.
      Revoking the lock avoids that.
    </p>
  <//>`
}
