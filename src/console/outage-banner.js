// The banner shown on every page when the node has no quorum or cannot be read, or the cluster is in quarantine.
import { html } from './preact.js'
import { duration, pluralize, sentence } from './format.js'
import { isOutage } from './live.js'
import { hasQuorum, spareVoters, votersOf } from './quorum.js'
import { linkWith } from './router.js'

/** @import { Cluster } from './responses.d.ts' */

/** @param {import('./live.js').Live<Cluster>} props */
export function OutageBanner({ data, failure }) {
  return html`<div role="status">
    ${failure !== null && isOutage(failure) ? failureNotice(data, failure) : (notJoinedNotice(data) ?? notLoadedNotice(data) ?? noQuorumNotice(data) ?? quarantineNotice(data))}
  </div>`
}

/** Such a node does not know the voters. With `--join`, it lists only itself. @param {Cluster | null} cluster */
function notJoinedNotice(cluster) {
  if (cluster?.clusterId !== null) return null
  return html`<section class="notice bad">
    <h2>${cluster.self} is not a member of a cluster yet</h2>
    <p>It waits to bootstrap or join a cluster, and has no locks to show until then. Its log says what to do.</p>
    ${otherMembersAdvice(cluster)}
  </section>`
}

/** @param {Cluster | null} cluster */
function notLoadedNotice(cluster) {
  if (cluster?.isLoaded !== false) return null
  const { self } = cluster
  const wait = `${self} shows locks, jobs and sessions once a leader has confirmed its log.`
  return html`<section class="notice bad">
    <h2>${self} has not loaded its data yet</h2>
    ${hasQuorum(cluster) ? html`<p>${wait}</p>` : [html`<p>${reachText(cluster)} ${wait}</p>`, otherMembersAdvice(cluster)]}
  </section>`
}

/** @param {Cluster | null} cluster */
function noQuorumNotice(cluster) {
  if (cluster === null || hasQuorum(cluster)) return null
  const { self } = cluster
  return html`<section class="notice bad">
    <h2>${self} cannot reach ${spareVoters(cluster) < 0 ? 'a quorum' : 'a leader'}</h2>
    <p>${`${reachText(cluster)} This page shows the last state known to ${self}.`}</p>
    ${otherMembersAdvice(cluster)}
  </section>`
}

/** @param {Cluster} cluster */
function reachText(cluster) {
  const { self, leader } = cluster
  const voters = votersOf(cluster)
  const reached = `${voters.filter(({ reachable }) => reachable).length} of ${pluralize(voters.length, 'voter')}`
  const isVoter = voters.some(({ id }) => id === self)
  const tooFew = isVoter ? `only ${reached}, counting itself` : reached
  const enough = `${reached}, so an election may be in progress`
  const reach = `${self} can reach ${spareVoters(cluster) < 0 ? tooFew : enough}.`
  return leader === null ? `${reach} Without a leader, it cannot grant, renew or release locks.` : reach
}

/** An operator who takes a partition for an outage may start a recovery, and two clusters then grant the same locks. @param {Cluster} cluster */
function otherMembersAdvice(cluster) {
  if (cluster.members.every(({ id }) => id === cluster.self)) return null
  const links = otherConsoles(cluster)
  return html`<p>
    <b>The other members may still be granting locks.</b>
    ${[' Check them before you start a recovery', links.length === 0 ? null : ': ', links, '.']}
  </p>`
}

/** Links to the current page at the other members. @param {Cluster | null} cluster */
function otherConsoles(cluster) {
  const others = (cluster?.members ?? []).filter(({ id, httpUrl }) => id !== cluster?.self && isWebAddress(httpUrl))
  return others.map(({ id, httpUrl }, i) => html`${i === 0 ? '' : ', '}<a href="${httpUrl}/${linkWith({})}">${id}</a>`)
}

/** @param {Cluster | null} cluster */
function quarantineNotice(cluster) {
  const quarantine = cluster?.quarantine ?? null
  if (quarantine === null) return null
  const { remainingMs, allLocksMs, scopes } = quarantine
  const names = scopes.map(({ scope }) => scope).join(', ') || 'some locks'
  const effect =
    allLocksMs > 0
      ? `grants no lock for another ${duration(allLocksMs)}`
      : `does not grant ${names} for up to ${duration(remainingMs)}`
  return html`<section class="notice warn">
    <h2>${allLocksMs > 0 ? 'The cluster is in quarantine' : 'Some locks are in quarantine'}</h2>
    <p>
      ${`It was recovered, and ${effect}, while the leases of the lost cluster expire. If their holders have stopped, an administrator can end it with `}
      <code>holdfast quarantine --shorten-to 0</code>.
    </p>
  </section>`
}

/**
 * @param {Cluster | null} cluster
 * @param {import('./api.js').ApiError} failure
 */
export function failureNotice(cluster, failure) {
  const others = otherConsoles(cluster)
  const problem = failure.code === 'unreachable' ? 'is not responding' : 'cannot serve the console'
  return html`<section class="notice bad">
    <h2>${cluster?.self ?? 'The node'} ${problem}</h2>
    <p>
      ${sentence('The last request failed', failure.message)} The console retries every two seconds.
      ${cluster === null ? null : ' The data below may be out of date.'}${others.length === 0 ? null : ' Other nodes: '}
      ${others}
    </p>
  </section>`
}

/** @param {string | null} url */
export function isWebAddress(url) {
  return url !== null && /^https?:\/\//.test(url)
}
