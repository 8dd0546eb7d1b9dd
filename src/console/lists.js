// Search and pagination for list pages. The node does both, so the browser loads one page however many locks exist.
import { html, useLayoutEffect, useRef } from './preact.js'
import { useLive } from './live.js'
import { linkWith } from './router.js'

/** @import { Locks } from './responses.d.ts' */

/** Reads the prefix filter and the pagination cursor from the URL. @param {URLSearchParams} query */
export function pageParams(query) {
  return { prefix: query.get('prefix'), cursor: query.get('cursor') }
}

/**
 * Loads one page of locks. With `only`, the node scans a limited number per call, so a page may take several calls.
 * @param {import('./api.js').Query} query
 * @returns {import('./live.js').Live<Locks>}
 */
export function useLocks(query, limit = 100) {
  const load = async (/** @type {import('./live.js').Read} */ read) => {
    let { locks, cursor } = await read('v1/locks', { ...query, limit })
    while (cursor !== null && locks.length < limit) {
      const next = await read('v1/locks', { ...query, cursor, limit: limit - locks.length })
      locks = [...locks, ...next.locks]
      cursor = next.cursor
    }
    return { locks, cursor }
  }
  return useLive(load, [query])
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
      aria-label="Name begins with"
      placeholder="Name begins with"
      autocomplete="off"
      autocapitalize="off"
      spellcheck=${false}
      ref=${field}
      onInput=${search}
    />
    <kbd aria-hidden="true">/</kbd>
  </search>`
}

/** @param {{ cursor: string | null, next?: string | null }} props */
export function Pager({ cursor, next = null }) {
  if (cursor === null && next === null) return null
  return html`<nav class="pager" aria-label="More" onClick=${() => scrollTo(0, 0)}>
    ${cursor && html`<a href=${linkWith({ cursor: null })}>First</a>`}
    ${next && html`<a href=${linkWith({ cursor: next })}>Next</a>`}
  </nav>`
}
