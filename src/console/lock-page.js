// The page of one lock: its holders, leases and waiters, with buttons to revoke or break the lock.
import { html, useState } from './preact.js'
import { mayOperate } from './access-key.js'
import { call } from './api.js'
import { bar, Card, definitionList, empty, loaded, lockLink, Metadata, Name, sessionLink, Title } from './components.js'
import { ConfirmDialog } from './confirm-dialog.js'
import { copyable } from './copy-button.js'
import { Deadlocks } from './deadlocks.js'
import { duration, number, pluralize } from './format.js'
import { History } from './history.js'
import { endText, livenessBadge, modeText, ownerName, withheldUntil } from './holders.js'
import { useLive } from './live.js'
import { waiterCount } from './locks-page.js'
import { PauseButton, pausedBadge, PauseNotice } from './pauses.js'
import { linkTo } from './router.js'
import { unlessStale } from './staleness.js'
import { table } from './table.js'

/** @import { Caller, Holder, Lock } from './responses.d.ts' */
/** @typedef {{ how: 'revoke' | 'break', holder: Holder }} HolderAction */
/** @typedef {((action: HolderAction) => void) | null} OnAction null if the caller lacks the `operate` permission */

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function LockPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const path = `v1/locks/${encodeURIComponent(name)}`
  /** @type {import('./live.js').Live<Lock>} */
  const live = useLive((read) => read(path), [path])
  // The confirmation dialog keeps referring to the chosen holder, even if the lock changes hands while it is open.
  const [chosen, choose] = useState(/** @type {HolderAction | null} */ (null))
  return html`
    <${Title} text=${name} below="Locks" copyLabel="lock name">
      ${live.data?.pause && pausedBadge()}
      ${live.data && html`<${PauseButton} scope=${{ name, isPrefix: false }} caller=${caller} isPaused=${live.data.pause !== undefined} />`}
    <//>
    ${loaded(
      live,
      (lock) => html`
        <${PauseNotice} pause=${lock.pause} caller=${caller} />
        <${HolderCard} lock=${lock} onAction=${mayOperate(caller, name) ? choose : null} />
        ${waiterCount(lock) === 0 ? null : html`<${Deadlocks} lock=${name} />`}
        <${Queue} ...${lock} />
        <${MultiLockWaiters} ...${lock} />
        <${History} path=${path} />
        ${chosen && html`<${chosen.how === 'revoke' ? Revoke : Break} path=${path} lock=${lock} holder=${chosen.holder} onClose=${() => choose(null)} />`}
      `,
    )}
  `
}

/** @param {{ lock: Lock, onAction: OnAction }} props */
function HolderCard({ lock, onAction }) {
  const [holder] = lock.holders
  const quarantine = lock.withheldBy === 'quarantine' ? ' It is in quarantine after a recovery.' : ''
  if (holder === undefined && lock.unclaimedCount !== undefined)
    return html`<${Card}
      >${empty('This lock is reserved for up to 30 s for a caller that has not claimed its grant.')}<//
    >`
  if (holder === undefined) return html`<${Card}>${empty(`This lock is not held.${quarantine}`)}<//>`
  if (holder.mode === 'shared' || holder.mode === 'permits')
    return html`<${SharedHolders} lock=${lock} onAction=${onAction} />`
  if (holder.mode === 'resting')
    return html`<${Card}
      >${empty(`This lock is in cooldown. It can be acquired again in ${duration(holder.expiresInMs)}.`)}<//
    >`
  return html`<${Card}>
    <div class="lead">
      <p>Held by <b>${ownerName(holder)}</b> for ${duration(holder.heldMs)}</p>
      ${livenessBadge(holder)}${onAction && buttons(holder, onAction, ' this lock')}
    </div>
    ${definitionList({
      'Held as': holder.redisKey ? 'Redis key' : null,
      Expires: endText(holder),
      'Last renewed': holder.silentMs === undefined ? null : unlessStale(`${duration(holder.silentMs)} ago`),
      'Revocation reason': holder.reason === undefined ? null : html`<${Name} text=${holder.reason} />`,
      Identity: holder.identity ?? null,
      Run:
        holder.run === undefined
          ? null
          : html`<a href=${linkTo('job', { name: lock.lock })}><${Name} text=${holder.run} /></a>`,
      Session: sessionLink(holder.session),
      'Fencing token': copyable(holder.token, 'fencing token'),
    })}
    <${Metadata} metadata=${holder.metadata} />
  <//>`
}

/** @param {{ lock: Lock, onAction: OnAction }} props */
function SharedHolders({ lock: { holders, holderCount: count = holders.length }, onAction }) {
  return html`<${Card} title=${pluralize(count, 'holder')}>
    ${table({ label: 'Holders', rows: holders, keyOf: ({ token }) => token, count }, [
      { title: 'Holder', cell: (holder) => html`<b>${ownerName(holder)}</b> ${livenessBadge(holder)}` },
      { title: 'Mode', kind: 'quiet', cell: modeText },
      { title: 'Held for', cell: ({ heldMs }) => duration(heldMs) },
      { title: 'Expires', kind: 'minor', cell: endText },
      { title: 'Token', kind: 'minor', cell: ({ token }) => copyable(token, `fencing token ${token}`) },
      { title: 'Session', kind: 'minor', cell: ({ session }) => sessionLink(session) },
      ...(onAction === null
        ? []
        : [
            {
              title: 'Actions',
              kind: 'number unlabeled',
              cell: (/** @type {Holder} */ holder) => buttons(holder, onAction),
            },
          ]),
    ])}
  <//>`
}

/**
 * Revoke is listed first because it is the safer action. It is hidden during a cooldown, when there is no holder, and
 * for a key without a TTL, which a revocation would never end.
 * @param {Holder} holder
 * @param {NonNullable<OnAction>} onAction
 */
function buttons(holder, onAction, object = '') {
  const revoke = html`<button
    class="filled good"
    title="Safe: two grants never overlap"
    onClick=${() => onAction({ how: 'revoke', holder })}
  >
    Revoke${object}
  </button>`
  return html`<span class="actions">
    ${holder.revoked || holder.neverExpires || holder.mode === 'resting' ? null : revoke}
    <button
      class="unsafe"
      title="Unsafe: the holder may still be working"
      onClick=${() => onAction({ how: 'break', holder })}
    >
      Break${object}
    </button>
  </span>`
}

/** @param {{ path: string, lock: Lock, holder: Holder, onClose: () => void }} props */
function Revoke({ path, lock, holder, onClose }) {
  const [next] = lock.queue
  const action = (/** @type {string} */ reason) =>
    call(`${path}/revoke`, { method: 'POST', body: { token: holder.token, reason } })
  return html`<${ConfirmDialog} label="Revoke this lock" tone="good" action=${action} onClose=${onClose}>
    <p>
      <b>${ownerName(holder)}</b> ${holder.redisKey ? '' : 'is notified and '}can no longer renew
      <${Name} text=${lock.lock} />.
    </p>
    <p>
      The next holder gets the lock only after it is released or its lease expires, so two grants never overlap. Work
      that ignores the loss can still overlap with the next holder, and needs a guard.
    </p>
    ${next && html`<p><b>${ownerName(next)}</b> is next in the queue.</p>`}
    ${holder.session && html`<p>If the holder's client cannot give up a single lock, all locks of its session are revoked.</p>`}
  <//>`
}

/** @param {{ path: string, lock: Lock, holder: Holder, onClose: () => void }} props */
function Break({ path, lock, holder, onClose }) {
  const [next] = lock.queue
  const action = (/** @type {string} */ reason) =>
    call(`${path}/break`, { method: 'POST', body: { token: holder.token, reason } })
  return html`<${ConfirmDialog} label="Break this lock" action=${action} onClose=${onClose}>
    <p><b>${ownerName(holder)}</b> loses <${Name} text=${lock.lock} /> immediately.</p>
    ${holder.run && html`<p>Its current job attempt counts as failed.</p>`}
    ${next && html`<p><b>${ownerName(next)}</b> is next in the queue.</p>`}
    <p>
      The holder keeps working until it notices, so it may overlap with the next holder unless the resource checks
      fencing tokens. ${holder.neverExpires ? 'Stop the holder first.' : 'To avoid this, revoke the lock instead.'}
    </p>
  <//>`
}

/** A request waits for at most a day. A client that waits longer, or without a limit, extends it every few minutes. */
const extendedWaitMs = 86_400_000 - 240_000

const waitReasons = {
  holder: 'the holder',
  permits: 'free permits',
  rest: 'a pause, cooldown, backoff or quarantine',
  queue: 'earlier waiters',
  other_lock: 'another lock',
}

/** @param {Lock} lock */
export function Queue({ queue, queueLength }) {
  if (queue.length === 0) return null
  const longestMs = Math.max(1, ...queue.map(({ waitedMs }) => waitedMs))
  return html`<${Card} title=${pluralize(queueLength, 'waiter')} note="Granted in queue order">
    ${table({ label: 'Queue', rows: queue, keyOf: ({ sequence }) => sequence, count: queueLength }, [
      { title: 'Position', kind: 'place quiet', cell: ({ position }) => number(position) },
      { title: 'Waiter', kind: 'main', cell: (waiter) => html`<b>${ownerName(waiter)}</b>` },
      { title: 'Mode', kind: 'minor quiet', cell: modeText },
      { title: 'Wait time', kind: 'warn', cell: ({ waitedMs }) => [bar(waitedMs / longestMs), duration(waitedMs)] },
      {
        title: 'Waiting for',
        cell: ({ waitsFor, withheldBy }) => (withheldBy ? withheldUntil[withheldBy] : waitReasons[waitsFor]),
      },
      {
        title: 'Times out',
        kind: 'minor',
        hint: 'When this request expires. The client may then send a new one.',
        cell: ({ waitEndsInMs }) =>
          waitEndsInMs > extendedWaitMs ? 'not within a day' : `in ${duration(waitEndsInMs)}`,
      },
      { title: 'Session', kind: 'minor', cell: ({ session }) => sessionLink(session) },
    ])}
  <//>`
}

/** @param {Lock} lock */
export function MultiLockWaiters({ waitingForSeveral: rows = [], severalCount: count = 0 }) {
  if (rows.length === 0) return null
  return html`<${Card} title=${pluralize(count, 'multi-lock waiter')} note="Later requests may be granted first">
    ${table({ label: 'Multi-lock waiters', rows, keyOf: ({ sequence }) => sequence, count }, [
      { title: 'Waiter', cell: (waiter) => html`<b>${ownerName(waiter)}</b>` },
      { title: 'Requested', kind: 'minor', cell: ({ locks }) => pluralize(locks.length, 'lock') },
      { title: 'Wait time', cell: ({ waitedMs }) => duration(waitedMs) },
      { title: 'Blocked by', cell: ({ busy }) => busy.map((lock) => html`<div>${lockLink(lock)}</div>`) },
    ])}
  <//>`
}
