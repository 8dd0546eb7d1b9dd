// Tells an operator what else ends with a lock. If a session was opened without `supportsRevoke`, or has too many
// revoked locks, revoking one of its locks revokes the whole session, with all its other locks and waits.
import { html } from './preact.js'
import { Name, sessionLink } from './components.js'
import { number, pluralize, sentence } from './format.js'

/** @import { ApiError } from './api.js' */
/** @import { Holder, Revocation, Session } from './responses.d.ts' */
/** @typedef {{ sessions: readonly Session[], isPartial: boolean }} RevokedSessions */

const sessionsReadMax = 10
const locksNamedMax = 100
/** The most revoked locks that a session can hold without being revoked itself. */
const revokedPerSessionMax = 64

/**
 * Reads the sessions that are revoked together with these holders.
 * @param {import('./live.js').Read} read
 * @param {readonly Holder[]} holders
 * @returns {Promise<RevokedSessions>}
 */
export async function readRevokedSessions(read, holders) {
  const ids = revokedSessionIds(holders)
  const readOpen = (/** @type {string} */ id) =>
    read(`v1/sessions/${id}`).catch((/** @type {ApiError} */ failure) => {
      if (failure.code !== 'session_ended') throw failure
      return []
    })
  const sessions = await Promise.all(ids.slice(0, sessionsReadMax).map(readOpen))
  return { sessions: sessions.flat(), isPartial: ids.length > sessionsReadMax }
}

/** `revokesSession` assumes that only one grant is revoked, so the others are counted here. @param {readonly Holder[]} holders */
function revokedSessionIds(holders) {
  /** @type {Map<string, number>} */
  const counts = new Map()
  /** @type {Set<string>} */
  const ids = new Set()
  for (const { session, revokesSession } of holders) {
    if (session === null) continue
    const count = (counts.get(session) ?? 0) + 1
    counts.set(session, count)
    if (revokesSession || count > revokedPerSessionMax) ids.add(session)
  }
  return [...ids]
}

/**
 * Names the locks and waits that end apart from the target.
 * @param {import('./live.js').Live<RevokedSessions>} live
 * @param {(hold: Session['holds'][number]) => boolean} isTarget
 */
export function otherLosses({ data, failure }, isTarget) {
  const risk = 'Revoking a lock can revoke its whole session.'
  if (failure !== null)
    return html`<p class="notice warn">${risk} ${sentence('Could not check for that', failure.message)}</p>`
  if (data === null) return html`<p class="quiet loading">Checking which other locks this ends</p>`
  const affected = data.sessions
    .map((session) => ({ ...session, holds: session.holds.filter((hold) => !isTarget(hold)) }))
    .map(
      (session) =>
        html`<div class="notice warn">
          <p>
            ${['The whole session ', sessionName(session), ' is revoked, because the chosen locks cannot be revoked separately.']}
          </p>
          ${sessionLosses(session, 'other lock')}
        </div>`,
    )
  return [affected, data.isPartial && html`<p class="notice warn">${risk} Not all holders were checked for that.</p>`]
}

/** @param {Session} session */
export function sessionName({ session, name }) {
  return name ? [html`<b><${Name} text=${name} /></b>`, ' ', html`<span class="id">(${session})</span>`] : session
}

/** Names the locks and waits that end with a session. @param {Pick<Session, 'holds' | 'waits'>} session */
export function sessionLosses({ holds, waits }, noun = 'lock') {
  const held = distinctLocks(holds)
  const awaited = distinctLocks(waits)
  return [
    lockNames(`It loses ${pluralize(held.length, noun)}`, held),
    lockNames(`It stops waiting for ${pluralize(awaited.length, 'lock')}`, awaited),
  ]
}

/** A session can have several requests for one lock. @param {readonly { lock: string }[]} requests */
export function distinctLocks(requests) {
  return [...new Set(requests.map(({ lock }) => lock))]
}

/**
 * @param {string} label
 * @param {readonly string[]} locks
 */
function lockNames(label, locks) {
  if (locks.length === 0) return null
  const unnamed = locks.length - locksNamedMax
  return html`<p>${label}:</p>
    <ul class="names" tabindex="0" aria-label=${label}>
      ${locks.slice(0, locksNamedMax).map((lock) => html`<li><${Name} text=${lock} /></li>`)}
      ${unnamed > 0 ? html`<li>and ${number(unnamed)} more, which the session's page lists</li>` : null}
    </ul>`
}

/**
 * Names the sessions that were revoked although the dialog had not named them.
 * @param {readonly Revocation[]} revocations
 * @param {RevokedSessions | null} announced
 */
export function unannouncedSessions(revocations, announced) {
  const ids = new Set(revocations.flatMap(({ sessions }) => sessions.map(({ session }) => session)))
  for (const { session } of announced?.sessions ?? []) ids.delete(session)
  if (ids.size === 0) return null
  const isPartial = revocations.some(({ sessions, sessionCount }) => sessionCount > sessions.length)
  return html`
    <p>These sessions were revoked entirely, with all their locks and waits:</p>
    <ul class="names" tabindex="0" aria-label="Revoked sessions">
      ${[...ids].map((id) => html`<li>${sessionLink(id)}</li>`)} ${isPartial ? html`<li>and more</li>` : null}
    </ul>
  `
}
