// The cards that point out suspected deadlocks, on the overview and on the page of each lock in a cycle.
import { html } from './preact.js'
import { badge, Card, lockLink, uncheckedCard } from './components.js'
import { duration, minimumHint } from './format.js'
import { nameWithSession } from './holders.js'
import { useLive } from './live.js'
import { pagedTable } from './table.js'

/** @typedef {import('./responses.d.ts').Deadlocks['deadlocks'][number]['waits']} Waits */

const incomplete = 'The search for deadlocks stopped at its limit, so there may be some that are not shown.'
const advice = 'Unrelated tasks can share an owner name. If these waits do not end, revoke one of the locks.'

/** Hidden while there is none. @param {{ lock?: string | null }} props `lock`: shows only the cycles through this lock */
export function Deadlocks({ lock = null }) {
  /** @type {import('./live.js').Live<import('./responses.d.ts').Deadlocks>} */
  const live = useLive((read) => read('v1/deadlocks', { lock }), [lock], { hasEvents: false })
  if (live.data === null) return uncheckedCard('Suspected deadlocks', live)
  const { deadlocks, isPartial } = live.data
  return [
    deadlocks.map(({ waits }, index) => cycleCard(waits, `deadlock-${index + 1}`)),
    isPartial ? html`<p class="notice plain">${incomplete}</p>` : null,
  ]
}

/**
 * @param {Waits} waits
 * @param {string} param
 */
function cycleCard(waits, param) {
  const label = 'Suspected deadlock'
  return html`<${Card} title=${label} note=${badge('bad', `${waits.length} owners wait for each other`)}>
    ${pagedTable({ label, param, rows: waits, keyOf: ({ waiter }) => JSON.stringify(waiter) }, [
      { title: 'Waiter', cell: ({ waiter }) => nameWithSession(waiter) },
      {
        title: 'Waits for',
        cell: ({ lock, behind }) => [lockLink(lock), behind && [' behind ', nameWithSession(behind)]],
      },
      { title: 'Held by', cell: ({ holder }) => nameWithSession(holder) },
      { title: 'Wait time', hint: minimumHint, kind: 'number', cell: ({ waitedMs }) => duration(waitedMs) },
    ])}
    <p class="more">${advice}</p>
  <//>`
}
