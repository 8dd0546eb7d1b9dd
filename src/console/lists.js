// Loading and filtering for list pages. The node filters and cuts each list, so the browser loads one page however many
// locks exist.
import { html, useLayoutEffect, useRef } from './preact.js'
import { empty } from './components.js'
import { useLive } from './live.js'
import { currentCursor, Pager, pageSize } from './pager.js'
import { linkWith } from './router.js'
import { asLastKnown } from './staleness.js'

/** @import { Locks } from './responses.d.ts' */

/** Reads the prefix filter, the cursor and the sort order from the URL. @param {URLSearchParams} query */
export function pageParams(query) {
  return { prefix: query.get('prefix'), cursor: currentCursor(), sort: query.get('sort') ?? '' }
}

/**
 * Follows a cursor until a page is full. A response may have fewer rows than its limit, because the node scans a limited
 * number per call, or because they are large.
 * @template Row
 * @param {(page: { cursor: string | null, limit: number }) => Promise<{ rows: readonly Row[], cursor: string | null }>} readPart
 * @param {{ cursor: string | null, limit?: number, callsMax?: number }} page
 */
export async function fillPage(readPart, { cursor, limit = pageSize, callsMax = Infinity }) {
  /** @type {Row[]} */
  const rows = []
  let calls = 0
  do {
    const part = await readPart({ cursor, limit: Math.min(pageSize, limit - rows.length) })
    rows.push(...part.rows)
    cursor = part.cursor
    calls += 1
  } while (cursor !== null && rows.length < limit && calls < callsMax)
  return { rows, cursor }
}

/**
 * Loads up to `limit` locks.
 * @param {import('./api.js').Query & { cursor: string | null }} query
 * @returns {import('./live.js').Live<Locks>}
 */
export function useLocks(query, limit = pageSize) {
  const load = async (/** @type {import('./live.js').Read} */ read) => {
    if (!query['only']) return read('v1/locks', { ...query, limit })
    const readPart = (/** @type {object} */ page) =>
      read('v1/locks', { ...query, ...page }).then(({ locks, cursor }) => ({ rows: locks, cursor }))
    const { rows, cursor } = await fillPage(readPart, { cursor: query.cursor, limit })
    return { locks: rows, cursor }
  }
  return useLive(load, [query])
}

/**
 * Says that a page has no rows, and why others may exist.
 * @param {string} text
 * @param {{ prefix: string | null, cursor: string | null }} page
 * @param {string} [command] a sample command that would fill the empty list
 */
export function emptyList(text, { prefix, cursor }, command) {
  if (cursor !== null) return empty('This page is empty. Earlier pages may have entries.')
  if (prefix) return empty([asLastKnown(text), ' The filter matches only the start of the full name.'])
  return empty(asLastKnown(text), command)
}

/** @param {{ prefix: string | null }} props */
export function Search({ prefix }) {
  const field = useRef(/** @type {HTMLInputElement | null} */ (null))
  useLayoutEffect(() => {
    if (field.current !== null) field.current.value = prefix ?? ''
  }, [prefix])
  useLayoutEffect(() => {
    const focus = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== '/' || event.target instanceof HTMLInputElement) return
      event.preventDefault()
      field.current?.select()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  // Replace the URL, so that each keystroke does not add a browser history entry.
  const search = () => location.replace(linkWith({ prefix: field.current?.value ?? null, cursor: null }))
  return html`<search>
    <input
      type="search"
      aria-label="Filter by name prefix"
      placeholder="Filter by name prefix"
      autocomplete="off"
      autocapitalize="off"
      spellcheck=${false}
      ref=${field}
      onInput=${search}
    />
    <kbd aria-hidden="true">/</kbd>
  </search>`
}

/**
 * Switches between views of a list.
 * @param {{ options: Record<string, Record<string, string | null>>, current: string }} props
 * `options`: the URL parameters of each view, by its label
 */
export function Switch({ options, current }) {
  return html`<nav class="switch" aria-label="View">
    ${Object.entries(options).map(
      ([label, params]) =>
        html`<a href=${linkWith({ ...params, cursor: null })} aria-current=${label === current ? 'true' : null}
          >${label}</a
        >`,
    )}
  </nav>`
}

/** The pager of a list in the order of its names. @param {{ live: import('./live.js').Live<{ cursor: string | null }>, sort?: string }} props */
export function NamePager({ live, sort = '' }) {
  const order = 'Pages are in byte order, so a10 comes before a2.'
  return html`<${Pager} live=${live} note=${sort === '' ? order : `${order} Sorting applies only to this page.`} />`
}
