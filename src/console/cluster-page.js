// The cluster overview page: health, totals, members and contended locks.
import { html } from './preact.js'
import { badge, bar, Card, definitionList, empty, loaded, table, Title } from './components.js'
import { duration, number, pluralize, size } from './format.js'
import { useLocks } from './lists.js'
import { lockTable } from './locks-page.js'
import { isWebAddress, votersOf } from './outage-banner.js'

/** @import { Cluster, Member } from './responses.d.ts' */

const contended = '#/locks?only=contended'
const noWaiters = 'Nobody waits for a lock.'
/** Replication lag of up to this many entries is normal in a busy cluster and is not reported. */
const normalLagEntries = 20

/** @param {{ cluster: import('./live.js').Live<Cluster> }} props */
export function ClusterPage({ cluster: live }) {
  const known = live.failure === null ? live.data : null
  return html`<${Title} text=${known === null ? 'Cluster' : headline(known)}>${known && faultTolerance(known)}<//>
    ${loaded(
      live,
      (cluster) => html`
        ${warnings(cluster).map((warning) => html`<p class="notice warn">${warning}</p>`)}
        <${Totals} ...${cluster} />
        <${Members} cluster=${cluster} />
        <${Card} title="Waited for" note=${html`<a href=${contended}>Show all</a>`}>
          ${cluster.totals.waiting === 0 ? empty(noWaiters) : html`<${Contended} />`}
        <//>
        ${definitionList({
          Term: number(cluster.term),
          'Last entry': number(cluster.commitIndex),
          'Cluster version': cluster.version,
          Keys: { open: 'not used', report: 'only reported', require: 'required' }[cluster.access.mode],
          'Cluster id': cluster.clusterId,
        })}
      `,
    )}`
}

/** @param {Cluster} cluster */
function headline({ members, leader }) {
  const down = members.filter(({ reachable }) => !reachable).map(({ id }) => id)
  if (leader === null) return `${members.length - down.length} of ${pluralize(members.length, 'member')} can be reached`
  if (down.length > 0) return `${new Intl.ListFormat('en').format(down)} cannot be reached`
  return members.length === 1 ? 'The only member is up' : `All ${members.length} members are up`
}

/** @param {Cluster} cluster */
function faultTolerance(cluster) {
  if (cluster.leader === null) return null
  const voters = votersOf(cluster)
  const spare = voters.filter(({ reachable }) => reachable).length - Math.floor(voters.length / 2) - 1
  return spare > 0
    ? badge('good', `survives ${pluralize(spare, 'failure')}`)
    : badge('warn', 'the next failure stops it')
}

/** @param {Cluster} cluster */
function Totals({ totals: { held, waiting, sessions }, memory: { usedBytes, limitBytes } }) {
  return html`<div class="totals">
    <a class="card" href="#/locks">Held <b>${number(held)}</b></a>
    <a class="card" href=${contended}>Waiting <b>${number(waiting)}</b></a>
    <a class="card" href="#/sessions">Sessions <b>${number(sessions)}</b></a>
    <div class="card">
      Memory${limitBytes && `, of ${size(limitBytes)}`}
      <b>${size(usedBytes)}</b>${limitBytes && bar(usedBytes / limitBytes)}
    </div>
  </div>`
}

/** @param {{ cluster: Cluster }} props */
function Members({ cluster }) {
  const { members, leader, self } = cluster
  const note = leader === null || leader === self ? null : `${leader} leads, and knows how far all are`
  const address = (/** @type {Member} */ { id, httpUrl }) =>
    isWebAddress(httpUrl) && id !== self ? html`<a href=${httpUrl}>${httpUrl}</a>` : httpUrl
  return html`<${Card} title="Members" note=${note}>
    ${table({ label: 'Members', rows: members, keyOf: ({ id }) => id }, [
      { title: 'Member', cell: ({ id, reachable }) => html`<b class=${reachable ? 'dot good' : 'dot bad'}>${id}</b>` },
      { title: 'Role', cell: roleOf },
      { title: 'Log', cell: (member) => lagOf(member, cluster) },
      { title: 'Version', kind: 'minor', cell: ({ program }) => program },
      { title: 'Address', kind: 'minor', cell: address },
    ])}
  <//>`
}

/** @param {Member} member */
function roleOf({ role, reachable, learner }) {
  if (!reachable) return badge('bad', learner ? 'learner, not reachable' : 'not reachable')
  if (learner) return badge('warn', 'learner')
  return badge(role === 'leader' ? 'good' : 'plain', role === 'unknown' ? 'up' : role)
}

/**
 * @param {Member} member
 * @param {Cluster} cluster
 */
function lagOf(
  { id, matchIndex, reachable },
  { self, leader, appliedIndex, commitIndex, leaderCommitIndex = commitIndex },
) {
  const index = id === leader ? leaderCommitIndex : id === self ? appliedIndex : matchIndex
  if (index === null || leader === null) return html`<span class="quiet">not known here</span>`
  const behind = Math.max(0, leaderCommitIndex - index)
  return reachable && behind <= normalLagEntries ? 'keeps up' : `${pluralize(behind, 'entry', 'entries')} behind`
}

function Contended() {
  return loaded(useLocks({ only: 'contended' }, 5), ({ locks }) =>
    locks.length === 0 ? empty(noWaiters) : lockTable(locks),
  )
}

/** Returns warnings about resource pressure, state divergence and pending upgrades. @param {Cluster} cluster */
function warnings({ members, memory, upgrade, digest }) {
  const all = members.flatMap(({ id, shortOf }) =>
    shortOf ? `${id} is short of ${shortOf}, and takes no new work.` : [],
  )
  if (memory.limitBytes !== null && memory.usedBytes > 0.9 * memory.limitBytes)
    all.push('The memory for locks is nearly used up. At its limit, new locks and sessions are refused.')
  if (digest !== null && digest.differences > 0)
    all.push(
      `Members have differed at ${pluralize(digest.differences, 'checkpoint')}. Those that differ stop: see their logs.`,
    )
  if (upgrade !== null) {
    const final = `it becomes final ${upgrade.finalizedInMs === null ? 'soon' : `in ${duration(upgrade.finalizedInMs)}`}`
    all.push(`An upgrade to cluster version ${upgrade.to} is under way: ${upgrade.waitingFor ?? final}.`)
  }
  return all
}
