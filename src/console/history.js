// The list of a lock's recent events. Their ages are minimums, because a node that was restarted or cut off has learned
// of them late.
import { html } from './preact.js'
import { badge, Card, empty, loaded, quoted } from './components.js'
import { atLeast, duration, durationAtMost } from './format.js'
import { endReasons, namerFor } from './holders.js'
import { useLive } from './live.js'
import { currentCursor, Pager } from './pager.js'

/** @import { PastEvent } from './responses.d.ts' */

/** @type {Partial<Record<PastEvent['type'], import('./components.js').Tone>>} */
const tones = { granted: 'good', queued: 'warn', revoked: 'warn', expired: 'bad', broken: 'bad' }

/** @type {Partial<Record<PastEvent['type'], string>>} */
const labels = { resting: 'cooldown', rested: 'available' }

/** @param {{ path: string }} props */
export function History({ path }) {
  const cursor = currentCursor('events')
  /** @type {import('./live.js').Live<import('./responses.d.ts').History>} */
  const live = useLive((read) => read(`${path}/events`, { limit: 20, cursor }), [path, cursor])
  const nameOf = namerFor(live.data?.events.map(({ holder, waiter }) => waiter ?? holder) ?? [])
  const line = (/** @type {PastEvent} */ event) =>
    html`<li key=${event.id}>
      ${eventBadge(event)}<span>${describeEvent(event, nameOf)}</span
      ><span class="quiet">${atLeast(event.agoMs)} ago</span>
    </li>`
  return html`<${Card} title="Recent events">
    ${loaded(live, ({ events }) =>
      events.length === 0
        ? empty(`This node has no ${cursor === null ? 'recent' : 'older'} events for this lock.`)
        : html`<ol class="history">
            ${events.map(line)}
          </ol>`,
    )}
    <${Pager} param="events" live=${live} />
  <//>`
}

/** The API reports the end of a session as a release of its locks. @param {PastEvent} event */
function eventBadge({ type, endedBy, forced }) {
  if (forced) return badge('bad', 'ended')
  if (type === 'released' && endedBy === 'session_closed') return badge('plain', 'closed')
  return badge(tones[type] ?? 'plain', labels[type] ?? type)
}

/**
 * @param {PastEvent} event
 * @param {import('./holders.js').Namer} nameOf
 */
function describeEvent({ type, holder, waiter, endedBy = 'unknown', forced, reason }, nameOf) {
  if (waiter !== undefined)
    return [
      nameOf(waiter),
      type === 'left' ? ` stopped waiting after ${atLeast(waiter.waitedMs)}` : ' joined the queue',
    ]
  if (holder === undefined) return null
  if (type === 'resting') return `Cooldown started, and lasts ${duration(holder.expiresInMs)}`
  if (type === 'rested') return 'Cooldown ended'
  if (type === 'granted') return [nameOf(holder), ` acquired the lock with token ${holder.token}`]
  if (type === 'changed' && holder.redisKey)
    return [nameOf(holder), holder.neverExpires ? ' removed the TTL of its key' : ' gave its key a TTL']
  if (type === 'changed') return [nameOf(holder), ' changed its metadata or mode']
  const why = reason && [': ', quoted(reason)]
  if (type === 'revoked')
    return [nameOf(holder), ` must release the lock within ${durationAtMost(holder.expiresInMs)}`, why]
  const end = forced ? 'lost the lock when an operator ended its session' : endReasons[endedBy]
  return [nameOf(holder), ` ${end} (held for ${atLeast(holder.heldMs)})`, why]
}
