// The partitions page: lists the groups of `client.partitions`, and how many of their partitions are not running.
import { html } from './preact.js'
import { badge, Card, empty, healthBadge, loaded, lockLink, Title, uncheckedCard } from './components.js'
import { number } from './format.js'
import { emptyList, NamePager, pageParams, Search } from './lists.js'
import { useLive } from './live.js'
import { table } from './table.js'

/** @import { Groups } from './responses.d.ts' */

/** @param {{ query: URLSearchParams }} props */
export function PartitionsPage({ query }) {
  const { prefix, cursor } = pageParams(query)
  /** @type {import('./live.js').Live<Groups>} */
  const live = useLive((read) => read('v1/partitions', { prefix, cursor }), [prefix, cursor])
  const none = emptyList(`There are no ${prefix ? 'matching ' : ''}partition groups.`, { prefix, cursor })
  return html`
    <${Title} text="Partitions"><${Search} prefix=${prefix} /><//>
    <${Card}>
      ${loaded(live, ({ groups, isPartial }) => [
        groups.length === 0 ? none : groupTable(groups),
        isPartial ? html`<p class="more">The cluster has too many sessions to find every group.</p>` : null,
      ])}
    <//>
    <${NamePager} live=${live} />
  `
}

/** The card of the overview. It is hidden if all groups were checked and all their partitions are running. */
export function IdlePartitions() {
  /** @type {import('./live.js').Live<Groups>} */
  const live = useLive((read) => read('v1/partitions', { limit: 1000 }), [], { hasEvents: false })
  const title = 'Partitions that are not running'
  if (live.data === null) return uncheckedCard(title, live)
  const affected = live.data.groups.filter(({ notRunning }) => notRunning > 0)
  const isPartial = live.data.isPartial || live.data.cursor !== null
  if (affected.length === 0 && !isPartial) return null
  const worst = affected.toSorted((a, b) => b.notRunning - a.notRunning).slice(0, 5)
  return html`<${Card} title=${title} note=${html`<a href="#/partitions">View all</a>`}>
    ${affected.length === 0 ? empty('None were found.') : groupTable(worst, affected.length)}
    ${isPartial ? html`<p class="more">The cluster has too many groups or sessions to check them all here.</p>` : null}
  <//>`
}

/** @param {Groups['groups'][number]} group */
export function runningBadge({ notRunning, workerCount, paused = 0, stillRunning = 0 }) {
  if (notRunning === 0 && paused > 0)
    return badge('warn', `${number(paused)} paused${stillRunning > 0 ? `, ${number(stillRunning)} still running` : ''}`)
  if (workerCount === 0) return badge('bad', 'no workers')
  return notRunning === 0 ? healthBadge('good', 'all running') : badge('bad', `${number(notRunning)} not running`)
}

/** @param {Groups['groups']} groups */
function groupTable(groups, count = 0) {
  return table({ label: 'Partition groups', rows: groups, keyOf: ({ group }) => group, count }, [
    { title: 'Group', cell: ({ group }) => lockLink(group, 'group') },
    { title: 'State', kind: 'unlabeled', cell: runningBadge },
    { title: 'Partitions', kind: 'number', cell: ({ partitionCount }) => number(partitionCount) },
    { title: 'Workers', kind: 'number', cell: ({ workerCount }) => number(workerCount) },
  ])
}
