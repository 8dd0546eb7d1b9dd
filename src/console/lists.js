// Search and pagination for list pages. The node does both, so the browser loads one page however many locks exist.
import { html, useLayoutEffect, useRef } from './preact.js'
import { useLive } from './live.js'
import { linkWith } from './router.js'

/** @import { Locks } from './responses.d.ts' */

const pageSize = 100

/** Reads the prefix filter, the cursor and the sort order from the URL. @param {URLSearchParams} query */
export function pageParams(query) {
  return { prefix: query.get('prefix'), cursor: query.get('cursor'), sort: query.get('sort') ?? '' }
}

/**
 * Loads up to `limit` locks. With `only`, the node scans a limited number per call, so a page may take several calls.
 * @param {import('./api.js').Query} wanted
 * @returns {import('./live.js').Live<Locks>}
 */
export function useLocks(wanted, limit = pageSize) {
  /** @type {(read: import('./live.js').Read, query: import('./api.js').Query) => Promise<unknown>} */
  const load = async (read, query) => {
    const first = await read('v1/locks', { ...query, limit: pageSize })
    if (!query['only']) return first
    let { locks, cursor } = first
    while (cursor !== null && locks.length < limit) {
      const next = await read('v1/locks', { ...query, cursor, limit: Math.min(pageSize, limit - locks.length) })
      locks = [...locks, ...next.locks]
      cursor = next.cursor
    }
    return { locks, cursor }
  }
  return useLive((read) => load(read, wanted), [wanted])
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

/** @param {{ cursor: string | null, next?: string | null, isSorted?: boolean }} props */
export function Pager({ cursor, next = null, isSorted = false }) {
  if (cursor === null && next === null) return null
  const link = (/** @type {string | null} */ to, /** @type {string} */ label) =>
    html`<a href=${linkWith({ cursor: to })} onClick=${() => scrollTo(0, 0)}>${label}</a>`
  return html`<nav class="pager" aria-label="Pagination">
    <p class="quiet">This is one page of a longer list.${isSorted ? ' Sorting applies only to this page.' : null}</p>
    ${cursor && link(null, 'First page')}${next && link(next, 'Next page')}
  </nav>`
}
