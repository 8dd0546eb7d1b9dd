// The page of one lock: its holders, leases and waiters, with buttons to revoke or break the lock.
import { html } from './preact.js'
import { mayOperate } from './access-key.js'
import {
  bar,
  Card,
  definitionList,
  empty,
  loaded,
  lockLink,
  Metadata,
  metadataText,
  Name,
  sessionLink,
  Title,
} from './components.js'
import { copyable } from './copy-button.js'
import { Deadlocks } from './deadlocks.js'
import { atLeast, duration, minimumHint, number, pluralize } from './format.js'
import { History } from './history.js'
import { holderButtons } from './holder-actions.js'
import { endText, livenessBadge, modeText, ownerName, sequenceColumn, sessionColumn, withheldUntil } from './holders.js'
import { useLive } from './live.js'
import { waiterCount } from './locks-page.js'
import { currentCursor, Pager } from './pager.js'
import { PauseButtons, pausedBadge, PauseNotices, readPausesOfLock } from './pauses.js'
import { linkTo } from './router.js'
import { asLastKnown, unlessStale } from './staleness.js'
import { table } from './table.js'

/** @import { Caller, Holder, Lock, Pause } from './responses.d.ts' */
/** @typedef {((holder: Holder, object?: string) => import('./preact.js').View) | null} Buttons null if the caller lacks the `operate` permission */

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function LockPage({ query, caller }) {
  const name = query.get('name') ?? ''
  const path = `v1/locks/${encodeURIComponent(name)}`
  const cursor = currentCursor()
  const readLock = (/** @type {import('./live.js').Read} */ read) => readPage(read, { path, cursor })
  const load = async (/** @type {import('./live.js').Read} */ read) => {
    const lock = await readLock(read)
    return { ...lock, pauses: await readPausesOfLock(read, { name, pause: lock.pause }) }
  }
  /** @type {import('./live.js').Live<Lock & { pauses: readonly Pause[] }>} */
  const live = useLive(load, [path, cursor])
  /** @type {(lock: Lock) => Buttons} */
  const buttonsOf = (lock) =>
    mayOperate(caller, name) ? (holder, object) => holderButtons({ lock, holder, readLock }, object) : null
  return html`
    <${Title} text=${name} below="Locks" copyLabel="lock name">
      ${live.data?.pause && pausedBadge(isHeld(live.data))}
      ${live.data && html`<${PauseButtons} scope=${{ name, isPrefix: false }} caller=${caller} pauses=${live.data.pauses} />`}
    <//>
    ${loaded(
      live,
      (lock) => html`
        <${PauseNotices} pauses=${lock.pauses} caller=${caller} />
        <${HolderCard} lock=${lock} buttons=${buttonsOf(lock)} />
        ${waiterCount(lock) === 0 ? null : html`<${Deadlocks} lock=${name} />`}
        <${Queue} ...${lock} />
        <${MultiLockWaiters} ...${lock} />
      `,
    )}
    <${Pager} live=${live} note="A page has up to 100 holders and 100 waiters." />
    ${live.data && html`<${History} path=${path} />`}
  `
}

/**
 * Reads one page of the holders and waiters. An exclusive holder stays above every page of its queue.
 * @param {import('./live.js').Read} read
 * @param {{ path: string, cursor: string | null }} page
 * @returns {Promise<Lock>}
 */
async function readPage(read, { path, cursor }) {
  /** @type {Lock} */
  const page = await read(path, { cursor })
  if (cursor === null || page.holderCount !== undefined) return page
  const { holders } = await read(path, { limit: 1 })
  return { ...page, holders }
}

/** @param {Lock} lock */
function isHeld({ holders, holderCount = 0 }) {
  return holderCount > holders.length || holders.some(({ mode }) => mode !== 'resting')
}

/** @param {{ lock: Lock, buttons: Buttons }} props */
function HolderCard({ lock, buttons }) {
  const [holder] = lock.holders
  const quarantine = lock.withheldBy === 'quarantine' ? ' It is in quarantine after a recovery.' : ''
  if (holder === undefined && lock.holderCount)
    return html`<${Card} title=${pluralize(lock.holderCount, 'holder')}>${empty('None of them is on this page.')}<//>`
  if (holder === undefined && lock.unclaimedCount !== undefined)
    return html`<${Card}
      >${empty('This lock is reserved for up to 30 s for a caller that has not claimed its grant.')}<//
    >`
  if (holder === undefined) return html`<${Card}>${empty(asLastKnown(`This lock is not held.${quarantine}`))}<//>`
  if (holder.mode === 'shared' || holder.mode === 'permits' || lock.holders.length > 1)
    return html`<${SharedHolders} lock=${lock} buttons=${buttons} />`
  if (holder.mode === 'resting')
    return html`<${Card}>
      <div class="lead">
        <p>This lock is in cooldown.</p>
        ${buttons?.(holder, ' this lock')}
      </div>
      ${definitionList({ 'Can be acquired again': unlessStale(`in ${duration(holder.expiresInMs)}`) })}
    <//>`
  return html`<${Card}>
    <div class="lead">
      <p>Held by <b>${ownerName(holder)}</b> for ${atLeast(holder.heldMs)}</p>
      ${livenessBadge(holder)}${buttons?.(holder, ' this lock')}
    </div>
    ${definitionList({
      'Held as': holder.redisKey ? 'Redis key' : null,
      Expires: endText(holder),
      'Last renewed': holder.silentMs === undefined ? null : unlessStale(`${atLeast(holder.silentMs)} ago`),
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

/** @param {{ lock: Lock, buttons: Buttons }} props */
function SharedHolders({ lock: { holders, holderCount: count = holders.length }, buttons }) {
  return html`<${Card} title=${pluralize(count, 'holder')}>
    ${table({ label: 'Holders', rows: holders, keyOf: ({ token }) => token }, [
      { title: 'Holder', cell: (holder) => html`<b>${ownerName(holder)}</b> ${livenessBadge(holder)}` },
      { title: 'Mode', kind: 'quiet', cell: modeText },
      { title: 'Held for', hint: minimumHint, kind: 'number', cell: ({ heldMs }) => duration(heldMs) },
      { title: 'Expires', cell: endText },
      { title: 'Token', cell: ({ token }) => copyable(token, `fencing token ${token}`) },
      sessionColumn,
      { title: 'Metadata', kind: 'detail', cell: ({ metadata }) => metadataText(metadata) },
      ...(buttons === null ? [] : [{ title: 'Actions', kind: 'number unlabeled', cell: buttons }]),
    ])}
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
    ${table({ label: 'Queue', rows: queue, keyOf: ({ sequence }) => sequence }, [
      { title: 'Position', kind: 'quiet', cell: ({ position }) => number(position) },
      { title: 'Waiter', kind: 'main', cell: (waiter) => html`<b>${ownerName(waiter)}</b>` },
      { title: 'Mode', kind: 'minor quiet', cell: modeText },
      {
        title: 'Wait time',
        hint: minimumHint,
        kind: 'warn',
        cell: ({ waitedMs }) => [bar(waitedMs / longestMs), duration(waitedMs)],
      },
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
      sessionColumn,
      sequenceColumn,
    ])}
  <//>`
}

/** @param {Lock} lock */
export function MultiLockWaiters({ waitingForSeveral: rows = [], severalCount: count = 0 }) {
  if (rows.length === 0) return null
  return html`<${Card} title=${pluralize(count, 'multi-lock waiter')} note="Later requests may be granted first">
    ${table({ label: 'Multi-lock waiters', rows, keyOf: ({ sequence }) => sequence }, [
      { title: 'Waiter', cell: (waiter) => html`<b>${ownerName(waiter)}</b>` },
      { title: 'Requested', kind: 'minor', cell: ({ locks }) => pluralize(locks.length, 'lock') },
      { title: 'Wait time', hint: minimumHint, cell: ({ waitedMs }) => duration(waitedMs) },
      { title: 'Blocked by', cell: ({ busy }) => busy.map((lock) => html`<div>${lockLink(lock)}</div>`) },
      sessionColumn,
      sequenceColumn,
    ])}
  <//>`
}
