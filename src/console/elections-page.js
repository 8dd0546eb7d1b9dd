// The elections page: lists locks whose holders proclaim a value with `client.elect` or `holdfast elect`.
import { html } from './preact.js'
import { Card, empty, loaded, lockLink, Name, table, Title } from './components.js'
import { number } from './format.js'
import { heldFor, holderNames } from './holders.js'
import { pageParams, Pager, Search, useLocks } from './lists.js'

/** @import { LockSummary } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function ElectionsPage({ query }) {
  const { prefix, cursor } = pageParams(query)
  const live = useLocks({ prefix, cursor, only: 'elections' })
  const none = prefix
    ? empty('No such election has a leader.')
    : empty('No election has a leader.', 'holdfast elect scheduler --value here -- sleep 60')
  return html`
    <${Title} text="Elections"><${Search} prefix=${prefix} /><//>
    <${Card}>${loaded(live, ({ locks }) => (locks.length === 0 ? none : electionTable(locks)))}<//>
    <${Pager} cursor=${cursor} next=${live.data?.cursor} />
  `
}

/** @param {readonly LockSummary[]} locks */
function electionTable(locks) {
  return table({ label: 'Elections', rows: locks, keyOf: ({ lock }) => lock }, [
    { title: 'Election', cell: ({ lock }) => lockLink(lock) },
    { title: 'Leader', cell: holderNames },
    { title: 'Value', kind: 'minor', cell: valueOf },
    { title: 'Has led for', kind: 'minor number', cell: heldFor },
    { title: 'Standing by', kind: 'number', cell: ({ queueLength }) => number(queueLength) },
  ])
}

/** @param {LockSummary} lock */
function valueOf({ holders: [leader] }) {
  const value = leader?.metadata?.['value'] ?? null
  if (value === null) return null
  return html`<code class="clipped"
    ><${Name} text=${typeof value === 'string' ? value : JSON.stringify(value)}
  /></code>`
}
