// Searching and paging. The node does both, so a million locks are no more than a hundred.
import { html, useLayoutEffect, useRef } from './preact.js'
import { useLive } from './live.js'
import { placeWith } from './places.js'

/** @import { Locks } from './answers.d.ts' */

/** Which part of a list the address asks for. @param {URLSearchParams} query */
export function pageIn(query) {
  return { prefix: query.get('prefix'), cursor: query.get('cursor') }
}

/**
 * With `only`, a node looks through so many locks for each call, and it may take several to fill a page.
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
  // Typing does not fill the browser's history.
  const search = () => location.replace(placeWith({ prefix: field.current?.value ?? null, cursor: null }))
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
    ${cursor && html`<a href=${placeWith({ cursor: null })}>First</a>`}
    ${next && html`<a href=${placeWith({ cursor: next })}>Next</a>`}
  </nav>`
}
