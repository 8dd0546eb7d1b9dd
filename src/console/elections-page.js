// The elections page: lists locks whose holders or candidates proclaim a value with `client.elect` or `holdfast elect`.
import { html } from './preact.js'
import { Card, loaded, lockLink, Name, Title } from './components.js'
import { CopyButton } from './copy-button.js'
import { minimumHint, number } from './format.js'
import { heldFor, holderCell } from './holders.js'
import { emptyList, NamePager, pageParams, Search, useLocks } from './lists.js'
import { withheldBadge } from './pauses.js'
import { table } from './table.js'

/** @import { LockSummary } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function ElectionsPage({ query }) {
  const { prefix, cursor } = pageParams(query)
  const live = useLocks({ prefix, cursor, only: 'campaigns' })
  const command = 'holdfast elect scheduler --value here -- sleep 60'
  const none = emptyList(`No ${prefix ? 'matching ' : ''}elections have a leader.`, { prefix, cursor }, command)
  return html`
    <${Title} text="Elections"><${Search} prefix=${prefix} /><//>
    <${Card}>${loaded(live, ({ locks }) => (locks.length === 0 ? none : electionTable(locks)))}<//>
    <${NamePager} live=${live} />
  `
}

/** @param {readonly LockSummary[]} locks */
function electionTable(locks) {
  return table({ label: 'Elections', rows: locks, keyOf: ({ lock }) => lock }, [
    {
      title: 'Election',
      cell: ({ lock, withheldBy }) => [lockLink(lock), withheldBy && [' ', withheldBadge(withheldBy)]],
    },
    { title: 'Leader', cell: holderCell(locks) },
    { title: 'Value', cell: valueOf },
    { title: 'Leader for', hint: minimumHint, kind: 'number', cell: heldFor },
    { title: 'Candidates', kind: 'number', cell: ({ queueLength }) => number(queueLength) },
  ])
}

/** @param {LockSummary} lock */
function valueOf({ holders: [leader] }) {
  const value = leader?.metadata?.['value'] ?? null
  if (value === null) return null
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return html`<span class="copyable"
    ><code class="clipped"><${Name} text=${text} /></code><${CopyButton} text=${text} label="value"
  /></span>`
}
