// Elections: the locks whose holders proclaim a value, as `client.elect` and `holdfast elect` make them do.
import { html } from './preact.js'
import { heldFor, holderNames } from './holders.js'
import { pageIn, Pager, Search, useLocks } from './lists.js'
import { Card, empty, loaded, lockLink, Name, table, Title } from './parts.js'
import { number } from './words.js'

/** @import { LockSummary } from './answers.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function ElectionsPage({ query }) {
  const { prefix, cursor } = pageIn(query)
  const live = useLocks({ prefix, cursor, only: 'elections' })
  const none = prefix
    ? empty('No such election has a leader.')
    : empty('No election has a leader.', 'holdfast elect scheduler --value here -- sleep 60')
  return html`
    <${Title} text="Elections"><${Search} prefix=${prefix} /><//>
    <${Card}>${loaded(live, ({ locks }) => (locks.length === 0 ? none : electionTable(locks)))}<//>
    <${Pager} cursor=${cursor} next=${live.answer?.cursor} />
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
