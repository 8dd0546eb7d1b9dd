// The locks page: lists locks that have holders or waiters, one page at a time, grouped into folders by default.
import { html } from './preact.js'
import { badge, Card, empty, loaded, lockLink, Name, Title, uncheckedCard } from './components.js'
import { duration, minimumHint, number, pluralize } from './format.js'
import { heldFor, heldMs, holderCell, holderText, modeNames } from './holders.js'
import { emptyList, NamePager, pageParams, Search, Switch, useLocks } from './lists.js'
import { PauseButtons, pausedBadge, PauseNotices, PauseTable, usePauses, withheldBadge } from './pauses.js'
import { linkWith } from './router.js'
import { pausesOf, pausesWithin } from './scopes.js'
import { asLastKnown } from './staleness.js'
import { table } from './table.js'

/** @import { Caller, Folder, LockSummary, Pause } from './responses.d.ts' */

/** More pauses would push the locks off the screen. The overview lists them all. */
const pausesShown = 5

const views = {
  Folders: { view: null, only: null },
  All: { view: 'flat', only: null },
  Contended: { view: null, only: 'contended' },
}

/** @param {{ query: URLSearchParams, caller: Caller }} props */
export function LocksPage({ query, caller }) {
  const { prefix, cursor, sort } = pageParams(query)
  const only = query.get('only')
  const view = only ? 'Contended' : query.get('view') === 'flat' ? 'All' : 'Folders'
  const live = useLocks({ prefix, cursor, only, folders: view === 'Folders' ? 'true' : null })
  const scope = { name: prefix ?? '', isPrefix: true }
  const allPauses = usePauses()
  const pauses = allPauses.data ?? []
  const isPage = Boolean(cursor ?? live.data?.cursor)
  return html`
    <${Title} text="Locks">
      <${Switch} options=${views} current=${view} />
      <${Search} prefix=${prefix} />
      ${isFolder(prefix) && allPauses.data && html`<${PauseButtons} scope=${scope} caller=${caller} pauses=${pauses} />`}
    <//>
    <${Breadcrumbs} prefix=${prefix ?? ''} />
    <${PauseNotices} pauses=${pausesOf(scope, pauses)} caller=${caller} />
    <${PauseTable} pauses=${pausesWithin(scope, pauses)} caller=${caller} rowsMax=${pausesShown} />
    ${loaded(
      live,
      ({ locks, folders = [] }) => html`
        ${allPauses.data === null ? uncheckedCard('Pauses', allPauses) : null}
        ${folders.length === 0 ? null : html`<${Folders} folders=${folders} pauses=${pauses} />`}
        ${locks.length === 0 ? null : html`<${Card}>${lockTable(locks, { sort: sort || 'name', isPage })}<//>`}
        ${locks.length + folders.length === 0 ? html`<${Card}>${noLocks({ prefix, cursor, only })}<//>` : null}
      `,
    )}
    <${NamePager} live=${live} sort=${sort} />
  `
}

/** @param {string | null} prefix */
function isFolder(prefix) {
  return prefix?.endsWith('/') === true
}

/** @param {{ prefix: string | null, cursor: string | null, only: string | null }} page */
function noLocks({ prefix, cursor, only }) {
  const state = only ? 'have waiters' : 'are in use'
  if (isFolder(prefix) && cursor === null) return empty(asLastKnown(`No locks in this folder ${state}.`))
  const command = only ? undefined : 'holdfast run hello -- sleep 60'
  return emptyList(`No ${prefix ? 'matching ' : ''}locks ${state}.`, { prefix, cursor }, command)
}

/**
 * A link to a folder. Following it removes it from the page, so the keyboard focus moves to the start of the content.
 * @param {string} prefix
 * @param {unknown} content
 */
function folderLink(prefix, content) {
  const onClick = () => document.querySelector('main')?.focus()
  return html`<a href=${linkWith({ prefix, cursor: null })} onClick=${onClick}>${content}</a>`
}

/** @param {{ prefix: string }} props */
function Breadcrumbs({ prefix }) {
  const segments = prefix.match(/[^/]*\//g) ?? []
  if (segments.length === 0) return null
  return html`<nav class="breadcrumbs" aria-label="Parent folders">
    ${folderLink('', 'All locks')}
    ${segments.map((segment, index) => {
      const path = segments.slice(0, index + 1).join('')
      const name = html`<${Name} text=${segment} />`
      return path === prefix ? html`<b aria-current="location">${name}</b>` : folderLink(path, name)
    })}
  </nav>`
}

/** @param {{ folders: readonly Folder[], pauses: readonly Pause[] }} props */
function Folders({ folders, pauses }) {
  const content = (/** @type {Folder} */ { prefix, lockCount, hasMore }) => html`
    <svg viewBox="0 0 16 16" aria-hidden="true"><path d="M1.5 3h4.5l1.5 2h7v8h-13z" /></svg>
    <${Name} text=${prefix} />
    ${pausesOf({ name: prefix, isPrefix: true }, pauses).length > 0 ? pausedBadge() : null}
    <span class="quiet">${hasMore ? `${number(lockCount)}+ locks` : pluralize(lockCount, 'lock')}</span>
  `
  return html`<ul class="folders" aria-label="Folders">
    ${folders.map((folder) => html`<li key=${folder.prefix}>${folderLink(folder.prefix, content(folder))}</li>`)}
  </ul>`
}

/**
 * @param {readonly LockSummary[]} locks
 * @param {{ sort?: string, isPage?: boolean }} [order]
 */
export function lockTable(locks, order) {
  return table({ label: 'Locks', rows: locks, keyOf: ({ lock }) => lock, ...order }, [
    {
      title: 'Lock',
      cell: ({ lock, withheldBy }) => [lockLink(lock), withheldBy && [' ', withheldBadge(withheldBy)]],
      sort: { id: 'name', by: ({ lock }) => lock },
    },
    { title: 'Holder', cell: holderCell(locks), sort: { id: 'holder', by: holderText } },
    { title: 'Mode', kind: 'minor quiet', cell: ({ holders: [first] }) => (first ? modeNames[first.mode] : null) },
    { title: 'Held for', hint: minimumHint, kind: 'number', cell: heldFor, sort: { id: 'held', by: heldMs } },
    {
      title: 'Longest wait',
      hint: minimumHint,
      kind: 'number',
      cell: ({ waitedMs }) => (waitedMs === undefined ? null : duration(waitedMs)),
      sort: { id: 'wait', by: ({ waitedMs }) => waitedMs },
    },
    {
      title: 'Waiters',
      kind: 'number',
      cell: (lock) => (waiterCount(lock) === 0 ? null : badge('warn', number(waiterCount(lock)))),
      sort: { id: 'waiters', by: waiterCount },
    },
  ])
}

/** Counts queued requests and multi-lock requests. @param {LockSummary} lock */
export function waiterCount({ queueLength, severalCount = 0 }) {
  return queueLength + severalCount
}
