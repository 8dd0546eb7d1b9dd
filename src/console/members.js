// The overview's cards about members: their roles and replication lag, and their certificates.
import { html } from './preact.js'
import { badge, Card } from './components.js'
import { CopyButton } from './copy-button.js'
import { duration, pluralize, timestamp } from './format.js'
import { isWebAddress } from './outage-banner.js'
import { hasQuorum } from './quorum.js'
import { table } from './table.js'

/** @import { Cluster, Member } from './responses.d.ts' */

/** A busy leader bundles up to 128 entries for a member that the quorum does not need, so this lag is not reported. */
const normalLagEntries = 150
/** Nodes start to log warnings at the same time. */
const expiryWarningMs = 30 * 86_400_000

/** @param {{ cluster: Cluster, isCurrent: boolean }} props `isCurrent`: whether the node still responds */
export function Members({ cluster, isCurrent }) {
  const { members, leader, self } = cluster
  const isLive = isCurrent && hasQuorum(cluster)
  const isReported = isLive && members.some(({ lagEntries }) => lagEntries !== undefined)
  const usesTls = members.some(({ certificates = [] }) => certificates.length > 0)
  const outdated = unknown(`${self} no longer reports the state of the members`)
  const toneOf = (/** @type {Member} */ { reachable }) => {
    if (isCurrent && !reachable) return 'bad'
    return isLive ? 'good' : 'plain'
  }
  const address = (/** @type {Member} */ { id, httpUrl }) =>
    httpUrl &&
    html`<span class="copyable"
      >${isWebAddress(httpUrl) && id !== self ? html`<a href=${httpUrl}>${httpUrl}</a>` : httpUrl}<${CopyButton}
        text=${httpUrl}
        label="address of ${id}"
    /></span>`
  return html`<${Card}
    title="Members"
    note=${isReported ? `Replication lag as reported by the leader (${leader})` : null}
  >
    ${table({ label: 'Members', rows: members, keyOf: ({ id }) => id }, [
      { title: 'Member', cell: (member) => html`<b class="dot ${toneOf(member)}">${member.id}</b>` },
      { title: 'Role', cell: (member) => (isCurrent ? roleOf(member, cluster) : outdated) },
      {
        title: 'Lag',
        hint: 'Committed log entries that the member does not have yet',
        cell: (member) => (isCurrent ? lagText(member, cluster) : outdated),
      },
      ...(usesTls ? [{ title: 'Certificate', cell: firstExpiry }] : []),
      { title: 'Version', cell: ({ program }) => program },
      { title: 'Address', kind: 'minor', cell: address },
    ])}
  <//>`
}

/**
 * @param {Member} member
 * @param {Cluster} cluster
 */
function roleOf({ role, reachable, learner }, cluster) {
  if (!reachable) return badge('bad', learner ? 'learner, unreachable' : 'unreachable')
  if (learner) return badge('warn', 'learner', 'Catching up, and does not vote yet')
  if (role === 'leader' && !hasQuorum(cluster)) return badge('warn', 'leader, unconfirmed')
  return badge(role === 'leader' ? 'good' : 'plain', role === 'unknown' ? 'up' : role)
}

/**
 * Returns the lag in log entries, or null if it is unknown. Without a report from the leader, as during a rolling
 * upgrade, a follower knows only its own lag.
 * @param {Member} member
 * @param {Cluster} cluster
 */
export function lagOf({ id, lagEntries }, cluster) {
  if (!hasQuorum(cluster)) return null
  const { self, leader, appliedIndex, leaderCommitIndex = appliedIndex } = cluster
  if (id === leader) return 0
  return lagEntries ?? (id === self ? Math.max(0, leaderCommitIndex - appliedIndex) : null)
}

/**
 * @param {Member} member
 * @param {Cluster} cluster
 */
function lagText(member, cluster) {
  const lag = lagOf(member, cluster)
  if (lag === null) return unknown('The leader has not reported the lag of this member')
  return member.reachable && lag <= normalLagEntries ? 'up to date' : `${pluralize(lag, 'entry', 'entries')} behind`
}

/** @param {Member} member */
function firstExpiry({ certificates }) {
  if (certificates === undefined) return unknown('This member has not reported its certificates')
  if (certificates.length === 0) return html`<span class="quiet">none</span>`
  return expiryText(Math.min(...certificates.map(({ expiresInMs }) => expiresInMs)))
}

/** @param {string} reason */
function unknown(reason) {
  return html`<span class="quiet" title=${reason}>unknown</span>`
}

/** @param {number} expiresInMs */
function expiryText(expiresInMs) {
  if (expiresInMs <= 0) return badge('bad', 'expired')
  const text = `expires in ${duration(expiresInMs)}`
  return expiresInMs <= expiryWarningMs ? badge('warn', text) : text
}

/** Lists the certificates that have expired or will expire soon, the earliest first. @param {Cluster} cluster */
export function ExpiringCertificates({ members }) {
  const rows = members
    .flatMap(({ id, certificates = [] }) => certificates.map((certificate) => ({ id, ...certificate })))
    .filter(({ expiresInMs }) => expiresInMs <= expiryWarningMs)
    .toSorted((a, b) => Date.parse(a.expiresAt) - Date.parse(b.expiresAt))
  if (rows.length === 0) return null
  return html`<${Card} title="Expiring certificates" note="Replace the files. Nodes reload them without a restart.">
    ${table({ label: 'Expiring certificates', rows, keyOf: ({ id, port }) => `${id} ${port}` }, [
      { title: 'Member', cell: ({ id }) => html`<b>${id}</b>` },
      { title: 'Port', cell: ({ port }) => (port === 'http' ? 'HTTP' : port) },
      { title: 'Status', cell: ({ expiresInMs }) => expiryText(expiresInMs) },
      { title: 'Valid until', kind: 'quiet', cell: ({ expiresAt }) => timestamp(expiresAt) },
    ])}
  <//>`
}
