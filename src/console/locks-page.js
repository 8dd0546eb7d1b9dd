// The locks page: lists locks that have holders or waiters, sorted by name.
import { html } from './preact.js'
import { badge, Card, empty, loaded, lockLink, table, Title } from './components.js'
import { duration, number } from './format.js'
import { heldFor, holderNames } from './holders.js'
import { pageParams, Pager, Search, useLocks } from './lists.js'
import { linkWith } from './router.js'

/** @import { LockSummary } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function LocksPage({ query }) {
  const { prefix, cursor } = pageParams(query)
  const only = query.get('only')
  const live = useLocks({ prefix, cursor, only })
  const none =
    prefix || only
      ? empty(`No ${prefix ? 'such ' : ''}lock is ${only ? '' : 'held or '}waited for.`)
      : empty('No lock is held or waited for.', 'holdfast run hello -- sleep 60')
  return html`
    <${Title} text="Locks">
      <nav class="switch" aria-label="Which locks">
        <a href=${linkWith({ only: null, cursor: null })} aria-current=${only ? null : 'true'}>All</a>
        <a href=${linkWith({ only: 'contended', cursor: null })} aria-current=${only ? 'true' : null}>Waited for</a>
      </nav>
      <${Search} prefix=${prefix} />
    <//>
    <${Card}>${loaded(live, ({ locks }) => (locks.length === 0 ? none : lockTable(locks)))}<//>
    <${Pager} cursor=${cursor} next=${live.data?.cursor} />
  `
}

/** @param {readonly LockSummary[]} locks */
export function lockTable(locks) {
  return table({ label: 'Locks', rows: locks, keyOf: ({ lock }) => lock }, [
    { title: 'Lock', cell: ({ lock }) => lockLink(lock) },
    { title: 'Held by', cell: holderNames },
    { title: 'Mode', kind: 'minor quiet', cell: ({ holders }) => holders[0]?.mode ?? null },
    { title: 'Held for', kind: 'minor number', cell: heldFor },
    {
      title: 'Longest wait',
      kind: 'minor number',
      cell: ({ waitedMs }) => (waitedMs === undefined ? null : duration(waitedMs)),
    },
    { title: 'Waiting', kind: 'number', cell: waiting },
  ])
}

/** @param {LockSummary} lock */
function waiting({ queueLength, severalCount = 0 }) {
  return queueLength + severalCount === 0 ? null : badge('warn', number(queueLength + severalCount))
}
