// The banner shown on every page when the cluster has no leader or is in quarantine, or the node cannot be read.
import { html } from './preact.js'
import { duration, pluralize, sentence } from './format.js'
import { isOutage } from './live.js'
import { linkWith } from './router.js'

/** @param {import('./live.js').Live<import('./responses.d.ts').Cluster>} props */
export function OutageBanner({ data, failure }) {
  return html`<div role="status">
    ${failure !== null && isOutage(failure) ? failureNotice(data, failure) : (notLoadedNotice(data) ?? noLeaderNotice(data) ?? quarantineNotice(data))}
  </div>`
}

/** @param {import('./responses.d.ts').Cluster | null} cluster */
function notLoadedNotice(cluster) {
  if (cluster?.isLoaded !== false) return null
  const { self, leader } = cluster
  return html`<section class="notice bad">
    <h2>${self} has not loaded its data yet</h2>
    <p>
      ${leader === null ? `The cluster has no leader. ${whyNoLeader(cluster)} ` : null}
      ${`${self} shows locks, jobs and sessions once a leader has confirmed its log.`}
    </p>
  </section>`
}

/** @param {import('./responses.d.ts').Cluster | null} cluster */
function noLeaderNotice(cluster) {
  if (cluster === null || cluster.leader !== null) return null
  return html`<section class="notice bad">
    <h2>The cluster has no leader</h2>
    <p>
      ${`${whyNoLeader(cluster)} Without a leader, locks cannot be acquired, renewed or released. This page shows the last state known to ${cluster.self}.`}
    </p>
  </section>`
}

/** @param {import('./responses.d.ts').Cluster} cluster */
function whyNoLeader(cluster) {
  const voters = votersOf(cluster)
  const reachableCount = voters.filter(({ reachable }) => reachable).length
  if (reachableCount * 2 > voters.length) return 'An election is in progress.'
  return `${cluster.self} can reach only ${reachableCount} of ${pluralize(voters.length, 'voter')}, which is not a quorum.`
}

/** @param {import('./responses.d.ts').Cluster | null} cluster */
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
 * @param {import('./responses.d.ts').Cluster | null} cluster
 * @param {import('./api.js').ApiError} failure
 */
export function failureNotice(cluster, failure) {
  const others = (cluster?.members ?? []).filter(({ id, httpUrl }) => id !== cluster?.self && isWebAddress(httpUrl))
  const problem = failure.code === 'unreachable' ? 'is not responding' : 'cannot serve the console'
  return html`<section class="notice bad">
    <h2>${cluster?.self ?? 'The node'} ${problem}</h2>
    <p>
      ${sentence('The last request failed', failure.message)} The console retries every two seconds.
      ${cluster === null ? null : ' The data below may be out of date.'}${others.length === 0 ? null : ' Other nodes: '}
      ${others.map(({ id, httpUrl }, i) => html`${i === 0 ? '' : ', '}<a href="${httpUrl}/${linkWith({})}">${id}</a>`)}
    </p>
  </section>`
}

/** @param {string | null} url */
export function isWebAddress(url) {
  return url !== null && /^https?:\/\//.test(url)
}

/** Returns the members that count toward a quorum. @param {import('./responses.d.ts').Cluster} cluster */
export function votersOf({ members }) {
  return members.filter(({ learner }) => learner !== true)
}
