// Where the user is. The address after `#` names the page and what it shows, so that it works below any path of a proxy,
// and can be kept and sent to others.
import { useLayoutEffect, useState } from './preact.js'
import { withQuery } from './api.js'

/** @typedef {{ page: string, query: URLSearchParams }} Place */

/** @returns {Place} */
function here() {
  const [page = '', ...query] = location.hash.replace(/^#\/?/, '').split('?')
  return { page, query: new URLSearchParams(query.join('?')) }
}

/** @returns {Place} */
export function usePlace() {
  const [place, go] = useState(here())
  useLayoutEffect(() => {
    const moved = () => go(here())
    addEventListener('hashchange', moved)
    return () => removeEventListener('hashchange', moved)
  }, [])
  return place
}

/**
 * @param {string} page
 * @param {Record<string, string | null>} [query]
 */
export function placeOf(page, query = {}) {
  return withQuery(`#/${page}`, query)
}

/** The same page with other parameters. @param {Record<string, string | null>} changes */
export function placeWith(changes) {
  const { page, query } = here()
  return placeOf(page, { ...Object.fromEntries(query), ...changes })
}
