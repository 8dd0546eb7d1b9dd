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
/** @typedef {((holder: Holder) => void) | null} OnBreak null without the right */

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function LockPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const path = `v1/locks/${encodeURIComponent(name)}`
  /** @type {import('./live.js').Live<Lock>} */
  const live = useLive((read) => read(path), [path])
  // The question stays about this holder, even if the lock passes on while it is open.
  const [chosen, choose] = useState(/** @type {Holder | null} */ (null))
  return html`
    <${Title} text=${name} below="Locks" />
    ${loaded(
      live,
      (lock) => html`
        <${Held} lock=${lock} onBreak=${mayOperate(caller, name) ? choose : null} />
        <${Queue} ...${lock} />
        <${SeveralWaiters} ...${lock} />
        <${History} path=${path} />
        ${chosen && html`<${Break} path=${path} lock=${lock} holder=${chosen} onClose=${() => choose(null)} />`}
      `,
    )}
  `
}

/** @param {{ lock: Lock, onBreak: OnBreak }} props */
function Held({ lock, onBreak }) {
  const [holder] = lock.holders
  if (holder === undefined) return html`<${Card}>${empty('Nobody holds it.')}<//>`
  if (holder.mode === 'shared' || holder.mode === 'permits') return html`<${Sharers} lock=${lock} onBreak=${onBreak} />`
  if (holder.mode === 'resting')
    return html`<${Card}
      >${empty(`Nobody holds it. It rests for ${duration(holder.expiresInMs)} more before anybody can.`)}<//
    >`
  return html`<${Card}>
    <div class="lead">
      <p>Held by <b>${who(holder)}</b> for ${duration(holder.heldMs)}</p>
      ${signOfLife(holder)}${onBreak && html`<button onClick=${() => onBreak(holder)}>Break this lock</button>`}
    </div>
    ${facts({
      Ends: endText(holder),
      'Last renewed': holder.silentMs === undefined ? null : `${duration(holder.silentMs)} ago`,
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

/** @param {{ lock: Lock, onBreak: OnBreak }} props */
function Sharers({ lock: { holders, holderCount: count = holders.length }, onBreak }) {
  const button = (/** @type {Holder} */ holder) => html`<button onClick=${() => onBreak?.(holder)}>Break</button>`
  return html`<${Card} title="Shared by ${number(count)}">
    ${table({ label: 'Holders', rows: holders, keyOf: ({ token }) => token, count }, [
      { title: 'Holder', cell: (holder) => html`<b>${who(holder)}</b> ${signOfLife(holder)}` },
      { title: 'Mode', kind: 'minor quiet', cell: modeText },
      { title: 'Held for', cell: ({ heldMs }) => duration(heldMs) },
      { title: 'Ends', kind: 'minor', cell: endText },
      { title: 'Session', kind: 'minor', cell: ({ session }) => sessionLink(session) },
      ...(onBreak === null ? [] : [{ title: 'Act', kind: 'number', cell: button }]),
    ])}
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
      The holder learns of it, and of your reason, at its next renewal. Until then two may be at work, unless the
      resource checks tokens.
    </p>
  <//>`
}
