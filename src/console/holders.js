// Short descriptions of lock holders and waiters.
import { html } from './preact.js'
import { badge, Name } from './components.js'
import { duration, pluralize } from './format.js'

/** @import { Holder, LockSummary } from './responses.d.ts' */

/** @param {{ owner: string | null, identity?: string, session?: string | null }} request */
export function ownerName({ owner, identity, session }) {
  const text = owner || identity || session
  return text ? html`<${Name} text=${text} />` : html`<span class="quiet">a caller without a name</span>`
}

/** @param {LockSummary} lock */
export function holderNames({ holders, holderCount = holders.length }) {
  const [first] = holders
  if (first === undefined || first.mode === 'resting') return html`<span class="quiet">nobody</span>`
  const others = holderCount > 1 ? html`<span class="quiet"> and ${pluralize(holderCount - 1, 'other')}</span>` : null
  return html`${ownerName(first)}${others}
  ${holders.some(({ alive }) => alive === false) ? badge('bad', 'silent') : null}`
}

/** @param {LockSummary} lock */
export function heldFor({ holders: [first] }) {
  return first === undefined || first.mode === 'resting' ? null : duration(first.heldMs)
}

/** @param {Pick<Holder, 'mode' | 'permits' | 'limit'>} share */
export function modeText({ mode, permits, limit }) {
  return mode === 'permits' ? `${permits} of ${pluralize(limit ?? 0, 'permit')}` : mode
}

/** @param {Holder} holder */
export function livenessBadge({ alive, silentMs = 0, revoked }) {
  if (revoked) return badge('warn', 'revoked')
  if (alive === undefined) return null
  return alive ? badge('good', 'alive') : badge('bad', `silent for ${duration(silentMs)}`)
}

/** @param {Holder} holder */
export function endText({ expiresInMs, endsInMs = Infinity }) {
  if (endsInMs <= expiresInMs) return `in ${duration(endsInMs)} at the latest`
  const latest = endsInMs === Infinity ? '' : `, in ${duration(endsInMs)} at the latest`
  return `in ${duration(expiresInMs)} unless renewed${latest}`
}

/** For each end reason, the phrase that is displayed after the holder's name. */
export const endReasons = {
  released: 'gave it back',
  expired: 'did not renew it in time',
  session_closed: 'lost it when the session was closed',
  unclaimed: 'did not fetch it in time',
  revoked: 'kept it until its deadline after a revocation',
  broken: 'had it taken away',
  max_hold: 'reached the longest hold',
  unknown: 'no longer holds it',
}
