// The cluster overview page. Problems come first: warnings, expiring certificates, pauses, deadlocks, idle partitions and
// failed jobs. The members follow, and then the load.
import { html } from './preact.js'
import { mayReadAll } from './access-key.js'
import { badge, bar, Card, definitionList, empty, loaded, Title, uncheckedCard } from './components.js'
import { copyable } from './copy-button.js'
import { Deadlocks } from './deadlocks.js'
import { duration, number, pluralize, size } from './format.js'
import { jobTable, troubleTime, useJobs } from './jobs-page.js'
import { useLocks } from './lists.js'
import { lockTable, waiterCount } from './locks-page.js'
import { ExpiringCertificates, lagOf, Members } from './members.js'
import { IdlePartitions } from './partitions-page.js'
import { Pauses } from './pauses.js'
import { hasQuorum, spareVoters } from './quorum.js'
import { Quotas } from './quotas.js'
import { asLastKnown } from './staleness.js'

/** @import { Caller, Cluster, LockSummary } from './responses.d.ts' */

const contendedLink = '#/locks?only=contended&sort=-waiters'
const noWaiters = () => empty(asLastKnown('No locks have waiters.'))
const rowsShown = 5
/** The API lists locks by name, so the console loads up to this many contended locks and ranks them itself. */
const locksRankedMax = 500
/** A node that lags by more entries than this also fails its readiness check. */
const severeLagEntries = 1000

/** @param {{ cluster: import('./live.js').Live<Cluster>, caller: Caller }} props */
export function ClusterPage({ cluster: live, caller }) {
  const known = live.failure === null ? live.data : null
  return html`<${Title} text=${known === null ? 'Cluster' : headline(known)}>${known && faultTolerance(known)}<//>
    ${loaded(
      live,
      (cluster) => html`
        ${warnings(cluster).map((warning) => html`<p class="notice warn">${warning}</p>`)}
        <${ExpiringCertificates} ...${cluster} />
        ${cluster.isLoaded === false ? null : html`<${Pauses} caller=${caller} /><${Deadlocks} /><${IdlePartitions} /><${FailedJobs} />`}
        <${Members} cluster=${cluster} isCurrent=${known !== null} />
        <${Load} cluster=${cluster} caller=${caller} />
        ${definitionList({
          'Preferred leaders': cluster.preferredLeaders?.join(', ') || null,
          Term: number(cluster.term),
          'Commit index': cluster.isLoaded === false ? 'unknown' : number(cluster.commitIndex),
          'Cluster version': cluster.version ?? 'unknown',
          'Access control': { open: 'off', report: 'report only', require: 'enforced' }[cluster.access.mode],
          'Cluster ID': cluster.clusterId && copyable(cluster.clusterId, 'cluster ID'),
        })}
      `,
    )}`
}

/** @param {Cluster} cluster */
function headline(cluster) {
  const { self, members } = cluster
  if (cluster.clusterId === null) return 'Cluster'
  const down = members.filter(({ reachable }) => !reachable).map(({ id }) => id)
  if (!hasQuorum(cluster))
    return `${self} can reach ${members.length - down.length} of ${pluralize(members.length, 'member')}`
  if (down.length > 0)
    return `${new Intl.ListFormat('en').format(down)} ${down.length === 1 ? 'is' : 'are'} unreachable`
  return members.length === 1 ? 'The only member is up' : `All ${members.length} members are up`
}

/** @param {Cluster} cluster */
function faultTolerance(cluster) {
  if (!hasQuorum(cluster)) return null
  const spare = spareVoters(cluster)
  return spare > 0
    ? badge('good', `tolerates ${pluralize(spare, 'failure')}`, 'How many more voters can fail without losing quorum')
    : badge('warn', 'no fault tolerance', 'The cluster loses quorum if one more voter fails')
}

/** @param {{ cluster: Cluster, caller: Caller }} props */
function Load({ cluster: { access, totals, memory }, caller }) {
  if (totals === undefined || memory === undefined) return null
  return html`
    ${access.mode !== 'open' && html`<${Quotas} />`}
    ${mayReadAll(caller) ? null : html`<p class="quiet preface">These totals count the whole cluster, including what this key cannot read.</p>`}
    <${Totals} totals=${totals} memory=${memory} />
    <${Card} title="Most contended locks" note=${html`<a href=${contendedLink}>View all</a>`}>
      ${totals.waiting === 0 ? noWaiters() : html`<${ContendedLocks} />`}
    <//>
  `
}

/** @param {Required<Pick<Cluster, 'totals' | 'memory'>>} props */
function Totals({ totals: { held, waiting, sessions }, memory: { usedBytes, limitBytes } }) {
  return html`<div class="totals">
    <a class="card" href="#/locks">Holders <b>${number(held)}</b></a>
    <a class="card" href=${contendedLink}>Waiters <b>${number(waiting)}</b></a>
    <a class="card" href="#/sessions">Sessions <b>${number(sessions)}</b></a>
    <div class="card" title="Memory used by locks and sessions">
      Memory${limitBytes && ` (of ${size(limitBytes)})`}
      <b>${size(usedBytes)}</b>${limitBytes && bar(usedBytes / limitBytes)}
    </div>
  </div>`
}

/** Lists the failed and overdue jobs, most recent first. Hidden if all jobs were checked and there are none. */
function FailedJobs() {
  const live = useJobs({}, { onlyFailed: true })
  const title = 'Failed and overdue jobs'
  if (live.data === null) return uncheckedCard(title, live)
  if (live.data.jobs.length === 0 && live.data.cursor === null) return null
  return html`<${Card} title=${title} note=${html`<a href="#/jobs?only=failed">View all</a>`}>
    ${loaded(live, ({ jobs, cursor, searched }) => {
      const latest = jobs.toSorted((a, b) => troubleTime(b) - troubleTime(a)).slice(0, rowsShown)
      const partial = cursor && `Only the first ${number(searched)} jobs by name were checked.`
      return [
        jobs.length === 0 ? empty('No failed or overdue jobs were found.') : jobTable(latest),
        footnote(jobs.length, partial),
      ]
    })}
  <//>`
}

function ContendedLocks() {
  return loaded(useLocks({ only: 'contended', cursor: null }, locksRankedMax), ({ locks: all, cursor }) => {
    // The candidates of an election wait by design.
    const locks = all.filter((lock) => !isElection(lock))
    if (all.length === 0) return noWaiters()
    const ranked = locks.toSorted((a, b) => waiterCount(b) - waiterCount(a) || (b.waitedMs ?? 0) - (a.waitedMs ?? 0))
    const partial = cursor && `Only the first ${number(all.length)} contended locks by name were ranked.`
    const rows = locks.length === 0 ? empty('Only elections have waiters.') : lockTable(ranked.slice(0, rowsShown))
    return [rows, footnote(locks.length, partial)]
  })
}

/** The rule by which the server lists elections. @param {LockSummary} lock */
function isElection({ holders: [first] }) {
  return first?.mode === 'exclusive' && Object.hasOwn(first.metadata ?? {}, 'value')
}

/**
 * Says what a list on the overview leaves out.
 * @param {number} count the number of rows that were found
 * @param {string | null} partial a sentence that explains why the search was incomplete
 */
function footnote(count, partial) {
  const cut = count > rowsShown && `Showing ${rowsShown} of ${partial ? 'at least ' : ''}${number(count)}.`
  return cut || partial ? html`<p class="more">${[cut, partial].filter(Boolean).join(' ')}</p>` : null
}

/** Returns warnings about a quarantine, configuration, lag, resources, divergence and pending upgrades. @param {Cluster} cluster */
function warnings(cluster) {
  const { members, memory, upgrade, digest, quarantine } = cluster
  const all = []
  if (quarantine)
    all.push(
      `After a recovery, ${quarantine.allLocksMs === 0 ? 'some' : 'all'} locks are in quarantine and are not granted. It ends in ${duration(quarantine.remainingMs)}.`,
    )
  for (const member of members) {
    const { id, shortOf, slowness, reachable, configErrors = [] } = member
    for (const { source, detail } of configErrors) all.push(`On ${id}, ${source} failed to reload: ${detail}.`)
    const lag = lagOf(member, cluster) ?? 0
    if (shortOf)
      all.push(`${id} is low on ${shortOf === 'disk' ? 'disk space' : shortOf} and rejects new locks and sessions.`)
    if (slowness) all.push(`${id} is slower than the other members (cause: ${slowness}).`)
    if (reachable && lag > severeLagEntries) all.push(`${id} is ${number(lag)} log entries behind the leader.`)
  }
  if (memory?.limitBytes && memory.usedBytes > 0.9 * memory.limitBytes)
    all.push('Memory use is above 90% of the limit. At the limit, the cluster rejects new locks and sessions.')
  if (digest !== null && digest.differences > 0)
    all.push(
      `The state of the members diverged at ${pluralize(digest.differences, 'checkpoint')}. A member that diverges stops. Check the logs.`,
    )
  if (upgrade !== null) {
    const when = upgrade.finalizedInMs === null ? 'soon' : `in ${duration(upgrade.finalizedInMs)}`
    all.push(
      `An upgrade to cluster version ${upgrade.to} is pending: ${upgrade.waitingFor ?? `it will be finalized ${when}`}.`,
    )
  }
  return all
}
