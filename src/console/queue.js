// Who waits for a lock, in which order, since when, and why.
import { html } from './preact.js'
import { modeText, who } from './holders.js'
import { bar, Card, lockLink, sessionLink, table } from './parts.js'
import { counted, duration, number } from './words.js'

/** @import { Lock } from './answers.d.ts' */

const reasons = {
  holder: 'it is held',
  permits: 'too few permits are free',
  rest: 'it rests',
  queue: 'others came first',
  other_lock: 'another lock is not free',
}

/** @param {Lock} lock */
export function Queue({ queue, queueLength }) {
  if (queue.length === 0) return null
  const longestMs = Math.max(1, ...queue.map(({ waitedMs }) => waitedMs))
  return html`<${Card} title="${number(queueLength)} waiting" note="first come, first served">
    ${table({ label: 'Queue', rows: queue, keyOf: ({ sequence }) => sequence, count: queueLength }, [
      { title: 'Place', kind: 'place quiet', cell: ({ position }) => number(position) },
      { title: 'Who', cell: (waiter) => html`<b>${who(waiter)}</b>` },
      { title: 'Mode', kind: 'minor quiet', cell: modeText },
      { title: 'Has waited', kind: 'warn', cell: ({ waitedMs }) => [bar(waitedMs / longestMs), duration(waitedMs)] },
      { title: 'Because', cell: ({ waitsFor }) => reasons[waitsFor] },
      { title: 'Gives up', kind: 'minor', cell: ({ waitEndsInMs }) => `in ${duration(waitEndsInMs)}` },
      { title: 'Session', kind: 'minor', cell: ({ session }) => sessionLink(session) },
    ])}
  <//>`
}

/** @param {Lock} lock */
export function SeveralWaiters({ waitingForSeveral: rows = [], severalCount: count = 0 }) {
  if (rows.length === 0) return null
  return html`<${Card} title="${counted(count, 'wants', 'want')} it with other locks" note="others may pass them">
    ${table({ label: 'Waiting for several locks', rows, keyOf: ({ sequence }) => sequence, count }, [
      { title: 'Who', cell: (waiter) => html`<b>${who(waiter)}</b>` },
      { title: 'Wants', kind: 'minor', cell: ({ locks }) => counted(locks.length, 'lock') },
      { title: 'Has waited', cell: ({ waitedMs }) => duration(waitedMs) },
      { title: 'Not free', cell: ({ busy }) => busy.map((lock) => html`<div>${lockLink(lock)}</div>`) },
    ])}
  <//>`
}
