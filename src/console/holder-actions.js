// The buttons and dialogs that revoke or break one grant of a lock.
import { html } from './preact.js'
import { call } from './api.js'
import { definitionList, metadataText, Name } from './components.js'
import { ActionButton, ConfirmDialog, reportOf } from './confirm-dialog.js'
import { namerFor, ownerName, revocationTiming } from './holders.js'
import { isLoading, useLive } from './live.js'
import { otherLosses, readRevokedSessions, unannouncedSessions } from './revoked-sessions.js'

/** @import { Live, Read } from './live.js' */
/** @import { Holder, Lock } from './responses.d.ts' */

/**
 * The token of `holder` goes with the request, so the action cannot affect a later holder.
 * @typedef {{ lock: Lock, holder: Holder, readLock: (read: Read) => Promise<Lock> }} Target
 */

/**
 * Revoke is listed first because it is the safer action. It is hidden during a cooldown, when there is no holder, and
 * for a key without a TTL, which a revocation would never end.
 * @param {Target} target
 */
export function holderButtons(target, object = '') {
  const { revoked, neverExpires, mode } = target.holder
  const revoke = html`<${ActionButton}
    class="filled good"
    title="Safe: two grants never overlap"
    dialog=${html`<${Revoke} ...${target} />`}
  >
    Revoke${object}
  <//>`
  return html`<span class="actions">
    ${revoked || neverExpires || mode === 'resting' ? null : revoke}
    <${ActionButton}
      class="unsafe"
      title="Unsafe: the holder may still be working"
      dialog=${html`<${mode === 'resting' ? BreakCooldown : Break} ...${target} />`}
    >
      Break${object}
    <//>
  </span>`
}

/** @param {Target} target */
function Revoke(target) {
  const { lock, holder } = target
  const { current, change, nextWaiter } = useCurrentState(target)
  /** @type {Live<import('./revoked-sessions.js').RevokedSessions>} */
  const sessions = useLive((read) => readRevokedSessions(read, [holder]), [], { hasEvents: false })
  const action = async (/** @type {string} */ reason) =>
    reportOf([unannouncedSessions([await send('revoke', target, reason)], sessions.data)])
  return html`<${ConfirmDialog}
    label="Revoke this lock"
    tone="good"
    action=${action}
    change=${change}
    isLoading=${isLoading(sessions)}
  >
    <p>${[html`<b>${ownerName(holder)}</b>`, ' can no longer renew ', html`<${Name} text=${lock.lock} />`, '.']}</p>
    ${revocationTiming([current ?? holder])} ${grantDetails(holder)} ${nextWaiter}
    <p>
      The next holder gets the lock only after it is released or its lease expires, so two grants never overlap. Work
      that ignores the loss can still overlap with the next holder, and needs a guard.
    </p>
    ${otherLosses(sessions, (hold) => hold.lock === lock.lock && hold.token === holder.token)}
  <//>`
}

/** @param {Target} target */
function Break(target) {
  const { lock, holder } = target
  const { change, nextWaiter } = useCurrentState(target)
  const action = (/** @type {string} */ reason) => send('break', target, reason)
  return html`<${ConfirmDialog} label="Break this lock" action=${action} change=${change}>
    <p><b>${ownerName(holder)}</b> loses <${Name} text=${lock.lock} /> immediately.</p>
    ${holder.run && html`<p>Its current job attempt counts as failed.</p>`} ${grantDetails(holder)} ${nextWaiter}
    <p>
      The holder keeps working until it notices, so it may overlap with the next holder unless the resource checks
      fencing tokens. ${holder.neverExpires ? 'Stop the holder first.' : 'To avoid this, revoke the lock instead.'}
    </p>
  <//>`
}

/** @param {Target} target */
function BreakCooldown(target) {
  const { change, nextWaiter } = useCurrentState(target)
  const action = (/** @type {string} */ reason) => send('break', target, reason)
  return html`<${ConfirmDialog} label="Break this lock" action=${action} change=${change}>
    <p>The cooldown of <${Name} text=${target.lock.lock} /> ends immediately.</p>
    ${nextWaiter}
    <p>The last holder asked for this cooldown. If it lost the lock, it may still be working.</p>
  <//>`
}

/**
 * @param {'revoke' | 'break'} verb
 * @param {Target} target
 * @param {string} reason
 */
function send(verb, { lock, holder }, reason) {
  const body = { token: holder.token, reason }
  return call(`v1/locks/${encodeURIComponent(lock.lock)}/${verb}`, { method: 'POST', body })
}

/** Tells apart holders that have the same name. @param {Holder} holder */
function grantDetails({ token, session, metadata }) {
  return definitionList({ 'Fencing token': token, Session: session, Metadata: metadataText(metadata) })
}

/** Follows the lock while a dialog is open. @param {Target} target */
function useCurrentState({ lock, holder, readLock }) {
  const load = async (/** @type {Read} */ read) => {
    const page = await readLock(read)
    if (page.queueLength === 0 || page.queue[0]?.position === 1) return page
    /** @type {Lock} */
    const { queue } = await read(`v1/locks/${encodeURIComponent(lock.lock)}`, { limit: 1 })
    return { ...page, queue }
  }
  /** @type {Live<Lock>} */
  const { data } = useLive(load, [])
  const { holders, queue } = data ?? lock
  const next = queue.find(({ position }) => position === 1)
  const current = holders.find(({ token }) => token === holder.token)
  return {
    current,
    change: changeOf(holder, current),
    nextWaiter: next && html`<p><b>${namerFor([holder, next])(next)}</b> is next in the queue.</p>`,
  }
}

/**
 * @param {Holder} chosen
 * @param {Holder | undefined} current
 */
function changeOf(chosen, current) {
  if (chosen.mode === 'resting') return current ? null : 'This cooldown has ended meanwhile.'
  if (current === undefined || current.mode === 'resting') return 'This grant has ended meanwhile.'
  return current.revoked && !chosen.revoked ? 'This grant was revoked meanwhile.' : null
}
