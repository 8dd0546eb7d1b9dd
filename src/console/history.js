// What happened last to a lock.
import { html } from './preact.js'
import { endings, who } from './holders.js'
import { useLive } from './live.js'
import { badge, Card, empty, loaded, Name } from './parts.js'
import { duration } from './words.js'

/** @import { PastEvent } from './answers.d.ts' */

/** @type {Partial<Record<PastEvent['type'], import('./parts.js').Tone>>} */
const tones = { granted: 'good', queued: 'warn', revoked: 'warn', expired: 'bad', broken: 'bad' }

/** @param {{ path: string }} props */
export function History({ path }) {
  /** @type {import('./live.js').Live<import('./answers.d.ts').History>} */
  const live = useLive((read) => read(`${path}/events`, { limit: 20 }), [path])
  const line = (/** @type {PastEvent} */ event) =>
    html`<li key=${event.id}>
      ${badge(tones[event.type] ?? 'plain', event.type)}<span>${story(event)}</span
      ><span class="quiet">${duration(event.agoMs)} ago</span>
    </li>`
  return html`<${Card} title="What happened last">
    ${loaded(live, ({ events }) =>
      events.length === 0
        ? empty('Nothing that this node remembers.')
        : html`<ol class="history">
            ${events.map(line)}
          </ol>`,
    )}
  <//>`
}

/** @param {PastEvent} event */
function story({ type, holder, waiter, endedBy = 'unknown', reason }) {
  if (waiter !== undefined)
    return [who(waiter), type === 'left' ? ` stopped waiting after ${duration(waiter.waitedMs)}` : ' got in line']
  if (holder === undefined) return null
  if (type === 'resting') return `kept from others for ${duration(holder.expiresInMs)}`
  if (type === 'rested') return 'free again'
  if (type === 'granted') return [who(holder), ` got it, with token ${holder.token}`]
  if (type === 'changed') return [who(holder), ' changed its metadata or mode']
  const why = reason && html`: <q><${Name} text=${reason} /></q>`
  if (type === 'revoked') return [who(holder), ` must release it within ${duration(holder.expiresInMs)}`, why]
  return [who(holder), ` ${endings[endedBy]}, after ${duration(holder.heldMs)}`, why]
}
