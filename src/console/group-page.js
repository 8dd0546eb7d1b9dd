// The page of one partition group: the partitions that are not running and why, the workers, and the assignment.
import { html } from './preact.js'
import { Card, empty, healthBadge, loaded, Name, Title } from './components.js'
import { duration, durationAtMost, minimumHint, number, pluralize } from './format.js'
import { namerFor, ownerName, sessionColumn, withheldUntil } from './holders.js'
import { useLive } from './live.js'
import { runningBadge } from './partitions-page.js'
import { PauseButtons, pausedBadge, PauseNotices } from './pauses.js'
import { linkTo } from './router.js'
import { asLastKnown, unlessStale } from './staleness.js'
import { collator, pagedTable } from './table.js'

/** @import { Tone } from './components.js' */
/** @import { Caller, Group } from './responses.d.ts' */
/** @typedef {Group['partitions'][number]} Partition */

const namesShown = 5

/** @type {Record<Partition['state'], [Tone, string]>} */
const partitionStates = {
  running: ['good', ''],
  stopping: ['warn', 'Its work was asked to stop. If it stays, revoke its lock.'],
  failing: ['bad', "Its work keeps failing. Check the worker's log."],
  unresponsive: ['bad', 'Its worker does not respond. It moves when the session expires.'],
  hung: ['bad', 'Its work hangs, and no other worker has room. Restart the worker.'],
  unassigned: ['bad', 'No worker holds it. If it stays, add a worker or raise maxPartitions.'],
  paused: ['warn', ''],
}

/** @type {Record<Group['workers'][number]['state'], [Tone, string]>} */
const workerStates = {
  active: ['good', 'It takes an even share, unless a partition has recently kept failing on it'],
  joining: ['plain', 'It gets no partitions until the other workers have answered it'],
  probation: ['plain', 'It may be the restart of a crashed worker, whose partitions it then inherits'],
  standby: ['warn', 'Its work hangs or keeps failing, so it takes only what no other worker has room for'],
  unresponsive: ['bad', 'It has crashed, is blocked, or receives no events'],
}

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function GroupPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const path = `v1/partitions/${encodeURIComponent(name)}`
  /** @type {import('./live.js').Live<Group>} */
  const live = useLive((read) => read(path), [path])
  const isKnown = live.data !== null && live.data.partitionCount > 0
  const isPaused = live.data?.paused === live.data?.partitionCount
  const pauses = live.data?.pauses ?? []
  return html`
    <${Title} text=${name} below="Partitions" copyLabel="group name">
      ${isKnown && live.data ? runningBadge(live.data) : null}
      ${isKnown ? html`<${PauseButtons} scope=${{ name: `${name}/partitions/`, isPrefix: true }} caller=${caller} pauses=${pauses} isPaused=${isPaused} />` : null}
    <//>
    <${PauseNotices} pauses=${pauses} caller=${caller} />
    ${loaded(live, (group) =>
      isKnown
        ? html`
            ${group.listsDiffer ? html`<p class="notice warn">The workers have different lists of partitions.</p>` : null}
            ${group.workerCount === 0 ? html`<${NoWorkers} ...${group} />` : html`<${NotRunning} ...${group} /><${Workers} ...${group} />`}
            <${Running} ...${group} />
          `
        : noWorkersCard(),
    )}
  `
}

function noWorkersCard() {
  return html`<${Card}>${empty(asLastKnown('This group has no workers.'))}<//>`
}

/** @param {Group} group */
function NoWorkers({ group, partitionCount, notRunning }) {
  if (notRunning === 0) return noWorkersCard()
  return html`<p class="notice bad">
    This group of ${pluralize(partitionCount, 'partition')} has lost all its workers. Start them again. If the group is
    no longer needed, retire it with <code>holdfast retire-group ${group}</code>.
  </p>`
}

/** @param {Group} group */
function NotRunning({ group, partitions, partitionCount, notRunning, paused = 0, workers }) {
  if (notRunning + paused === 0) return null
  const rows = byName(partitions.filter(({ state }) => state !== 'running'))
  const title = paused === 0 ? 'Not running' : notRunning === 0 ? 'Paused' : 'Paused or not running'
  const unnamed = partitionCount - partitions.length
  const nameOf = workerNamer({ workers, partitions })
  // A worker whose work hangs no longer holds the partition's lock.
  const workerName = (/** @type {Partition} */ { partition, holder }) => {
    const worker = holder ?? workers.find(({ hung }) => hung.includes(partition))
    return worker === undefined ? null : nameOf(worker)
  }
  return html`<${Card} title=${title} note=${`${number(notRunning + paused)} of ${number(partitionCount)}`}>
    ${
      rows.length === 0
        ? null
        : pagedTable({ label: title, param: 'stopped', rows, keyOf: ({ partition }) => partition }, [
            { title: 'Partition', cell: (row) => partitionLink(group, row) },
            { title: 'State', kind: 'unlabeled', cell: stateBadge },
            { title: 'Worker', cell: workerName },
            {
              title: 'Explanation',
              kind: 'unlabeled quiet',
              cell: explanation,
            },
          ])
    }
    ${unnamed === 0 ? null : html`<p class="more">${pluralize(unnamed, 'unassigned partition')} that only the workers can name</p>`}
  <//>`
}

/** @param {Partition} partition */
function stateBadge({ state, actualState = 'unassigned' }) {
  if (actualState === 'running') return pausedBadge(true)
  return healthBadge(partitionStates[state][0], actualState === 'unassigned' ? state : `${state}, ${actualState}`)
}

/** @param {Partition} partition */
function explanation({ state, withheldBy, cause, holder, ...partition }) {
  const actualState = partition.actualState ?? state
  if (holder?.revokedEndsInMs !== undefined)
    return unlessStale(
      `Its lock is revoked, and expires in ${durationAtMost(holder.revokedEndsInMs)} at the latest.`,
      'Its lock is revoked.',
    )
  if (cause !== undefined) return `Its work keeps failing: ${cause}`
  if (actualState === 'running') return 'Its work continues until its lock is revoked.'
  if (actualState === 'unassigned' && withheldBy !== undefined) return `It waits for ${withheldUntil[withheldBy]}.`
  return partitionStates[actualState][1]
}

/** @param {Group} group */
function Workers({ workers }) {
  const names = (/** @type {readonly string[]} */ list) =>
    list.length === 0
      ? null
      : html`<${Name} text=${`${list.length === 1 ? 'partition' : 'partitions'} ${list.join(', ')}`} />`
  return html`<${Card} title=${pluralize(workers.length, 'worker')}>
    ${pagedTable({ label: 'Workers', param: 'workers', rows: workers, keyOf: ({ session }) => session }, [
      { title: 'Worker', cell: (worker) => html`<b>${ownerName(worker)}</b>` },
      {
        title: 'State',
        kind: 'unlabeled',
        cell: ({ state }) =>
          healthBadge(workerStates[state][0], state === 'standby' ? 'unhealthy' : state, workerStates[state][1]),
      },
      { title: 'Hung', cell: ({ hung }) => names(hung) },
      {
        title: 'Failing',
        cell: ({ failing, unnamedFailing = 0 }) =>
          failing.length > namesShown || unnamedFailing > 0
            ? pluralize(failing.length + unnamedFailing, 'partition')
            : names(failing),
      },
      ...(workers.some(({ cause }) => cause !== undefined) ? [lastError] : []),
      sessionColumn,
      { title: 'Member for', hint: minimumHint, kind: 'number minor', cell: ({ joinedMs }) => duration(joinedMs) },
      {
        title: 'Partitions',
        kind: 'number',
        cell: ({ held, maxPartitions }) => number(held) + (maxPartitions ? ` (max ${number(maxPartitions)})` : ''),
      },
    ])}
  <//>`
}

/** @type {import('./table.js').Column<Group['workers'][number]>} */
const lastError = {
  title: 'Cause',
  kind: 'detail',
  hint: 'Why the first of these partitions last failed',
  cell: ({ cause }) => cause ?? null,
}

/** @param {Group} group */
function Running({ group, partitions, partitionCount, paused, workers }) {
  const running = partitions.filter(({ state }) => state === 'running')
  if (running.length === 0) return null
  const nameOf = workerNamer({ workers, partitions })
  const content = { label: 'Running', param: 'running', rows: byName(running) }
  return html`<${Card}
    title=${paused ? 'Running and not paused' : 'Running'}
    note=${`${number(running.length)} of ${number(partitionCount)}`}
  >
    ${pagedTable({ ...content, keyOf: ({ partition }) => partition }, [
      { title: 'Partition', cell: (row) => partitionLink(group, row) },
      { title: 'Worker', cell: ({ holder }) => holder && nameOf(holder) },
      { title: 'Held for', hint: minimumHint, kind: 'number', cell: ({ holder }) => holder && duration(holder.heldMs) },
    ])}
  <//>`
}

/** A holder may have left the group, and is then not among its workers. @param {Pick<Group, 'workers' | 'partitions'>} group */
function workerNamer({ workers, partitions }) {
  return namerFor([...workers, ...partitions.map(({ holder }) => holder)])
}

/** @param {readonly Partition[]} partitions */
function byName(partitions) {
  return partitions.toSorted((a, b) => collator.compare(a.partition, b.partition))
}

/**
 * @param {string} group
 * @param {Partition} row
 */
function partitionLink(group, { partition }) {
  return html`<a href=${linkTo('lock', { name: `${group}/partitions/${partition}` })}><${Name} text=${partition} /></a>`
}
