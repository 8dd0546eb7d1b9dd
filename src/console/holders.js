// Short descriptions of lock holders and waiters.
import { html } from './preact.js'
import { badge, healthBadge, Name, sessionLink } from './components.js'
import { duration, durationAtMost, pluralize } from './format.js'
import { unlessStale } from './staleness.js'

/** @import { View } from './preact.js' */
/** @import { Holder, LockSummary } from './responses.d.ts' */
/** @typedef {{ owner: string | null, identity?: string, session?: string | null }} Party a holder, waiter or worker */
/** @typedef {(party: Party) => View} Namer */

const notRenewingHint = 'More than half of the TTL has passed since the last renewal'

/** @type {Record<Holder['mode'], string>} */
export const modeNames = { exclusive: 'exclusive', shared: 'shared', permits: 'semaphore', resting: 'cooldown' }

/**
 * The authenticated identity comes first, because a client can choose any owner name.
 * @param {Party} party
 */
export function ownerName({ owner, identity, session }) {
  if (identity && owner)
    return html`<${Name} text=${identity} /> <span class="quiet">(<${Name} text=${owner} />)</span>`
  const text = identity || owner || session
  return text ? html`<${Name} text=${text} />` : html`<span class="quiet">anonymous</span>`
}

/** Replicas have the same name, so only their sessions tell them apart. @type {Namer} */
export function nameWithSession(party) {
  const { owner, identity, session = null } = party
  if (session === null) return ownerName(party)
  return owner || identity ? [ownerName(party), ' ', sessionLink(session)] : sessionLink(session)
}

/**
 * Returns a function that names these parties, and adds the session wherever several sessions share a name.
 * @param {readonly (Party | null | undefined)[]} parties
 * @returns {Namer}
 */
export function namerFor(parties) {
  const keyOf = (/** @type {Party} */ { owner, identity }) => JSON.stringify([owner, identity])
  const known = parties.flatMap((party) => party ?? [])
  const isShared = (/** @type {Party[]} */ namesakes) =>
    namesakes.some(({ session }) => session !== namesakes[0]?.session)
  const sharedNames = new Set([...Map.groupBy(known, keyOf)].filter(([, all]) => isShared(all)).map(([key]) => key))
  return (party) => (sharedNames.has(keyOf(party)) ? nameWithSession(party) : ownerName(party))
}

/** Returns the cell that names the holders of each of these locks. @param {readonly LockSummary[]} locks */
export function holderCell(locks) {
  const nameOf = namerFor(locks.map(({ holders: [first] }) => (first?.mode === 'resting' ? null : first)))
  return (/** @type {LockSummary} */ lock) => holderNames(lock, nameOf)
}

/**
 * @param {LockSummary} lock
 * @param {Namer} nameOf
 */
function holderNames({ holders, holderCount = holders.length }, nameOf) {
  const [first] = holders
  if (first === undefined || first.mode === 'resting') return html`<span class="quiet">none</span>`
  const others = holderCount > 1 ? html`<span class="quiet"> and ${pluralize(holderCount - 1, 'other')}</span>` : null
  const trouble = troubleBadge(holders)
  return [nameOf(first), others, trouble && [' ', trouble]]
}

/** @param {readonly Holder[]} holders */
function troubleBadge(holders) {
  if (holders.some(({ revoked }) => revoked)) return revokedBadge()
  if (holders.some(({ alive }) => alive === false)) return badge('bad', 'not renewing', notRenewingHint)
  return holders[0]?.neverExpires ? livenessBadge(holders[0]) : null
}

export function revokedBadge() {
  return badge('warn', 'revoked', 'The lease can no longer be renewed')
}

/** @param {LockSummary} lock */
export function heldFor(lock) {
  const ms = heldMs(lock)
  return ms === undefined ? null : duration(ms)
}

/** @param {LockSummary} lock */
export function heldMs({ holders: [first] }) {
  return first?.mode === 'resting' ? undefined : first?.heldMs
}

/** The name of the first holder, for sorting. @param {LockSummary} lock */
export function holderText({ holders: [first] }) {
  if (first === undefined || first.mode === 'resting') return undefined
  return first.identity || first.owner || first.session || undefined
}

/** @param {Pick<Holder, 'mode' | 'permits' | 'limit'>} share */
export function modeText({ mode, permits, limit }) {
  return mode === 'permits' ? `${permits} of ${pluralize(limit ?? 0, 'permit')}` : modeNames[mode]
}

/** @param {Holder} holder */
export function livenessBadge({ alive, silentMs = 0, revoked, neverExpires }) {
  if (revoked) return revokedBadge()
  if (neverExpires) return badge('warn', 'never expires', 'This Redis key has no TTL')
  if (alive === undefined) return null
  return alive
    ? healthBadge('good', 'active', 'The lease was granted or renewed recently')
    : badge('bad', `not renewed for ${duration(silentMs)}`, notRenewingHint)
}

/** @param {Holder} holder */
export function endText({ expiresInMs, endsInMs = Infinity, neverExpires, revoked }) {
  if (neverExpires) return 'never'
  if (revoked || endsInMs <= expiresInMs)
    return unlessStale(`in ${durationAtMost(Math.min(endsInMs, expiresInMs))} at the latest`)
  const latest = endsInMs === Infinity ? '' : `, in ${durationAtMost(endsInMs)} at the latest`
  return unlessStale(`in ${duration(expiresInMs)} unless renewed${latest}`)
}

/** How long a holder can keep its lock after a revocation. It may renew just before, so this is its TTL. @param {Holder} holder */
function revokedHoldMs({ expiresInMs, silentMs = 0, endsInMs = Infinity }) {
  return Math.min(expiresInMs + silentMs, endsInMs)
}

/**
 * Says when holders learn of a revocation, and how long they can keep their locks. A node does not know which holders
 * listen for notices.
 * @param {readonly Holder[]} holders
 */
export function revocationTiming(holders) {
  const expiring = holders.filter(({ neverExpires }) => !neverExpires)
  if (expiring.length === 0) return null
  const heldMs = expiring.reduce((longest, holder) => Math.max(longest, revokedHoldMs(holder)), 0)
  const notice = holders.every(({ redisKey }) => redisKey) ? redisNotice : revocationNotice
  const locks = holders.length === 1 ? 'The lock' : 'A lock'
  return html`<p>${[`${notice} ${locks} can stay held for up to `, html`<b>${durationAtMost(heldMs)}</b>`, '.']}</p>`
}

export const revocationNotice =
  'A connected Holdfast client is notified at once. Any other holder, such as a script, finds out only when it next renews.'
const redisNotice = 'A Redis client is not notified, and finds out only when it next extends its key.'

/** It stays in narrow windows, because it tells apart parties with the same name. @type {import('./table.js').Column<{ session: string | null }>} */
export const sessionColumn = { title: 'Session', cell: ({ session }) => sessionLink(session) }

/** @satisfies {import('./table.js').Column<{ sequence: number }>} */
export const sequenceColumn = {
  title: 'Sequence',
  kind: 'number',
  hint: 'The sequence number of the request. The lowest number in a queue is served first.',
  cell: ({ sequence }) => sequence,
}

/** For each reason why a lock is withheld, what its waiters wait for. */
export const withheldUntil = {
  pause: 'the end of the pause',
  quarantine: 'the end of the quarantine',
  cooldown: 'the end of the cooldown',
  backoff: 'the end of the backoff',
}

/** For each end reason, the phrase that is displayed after the holder's name. */
export const endReasons = {
  released: 'released the lock',
  expired: 'let the lease expire',
  session_closed: 'lost the lock when its session closed',
  unclaimed: 'did not claim the grant in time',
  revoked: 'lost the lock when its revoked lease expired',
  broken: 'lost the lock when it was broken',
  max_hold: 'reached the maximum hold time',
  unknown: 'no longer holds the lock',
}
