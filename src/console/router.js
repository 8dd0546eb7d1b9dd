// Client-side routing. The URL fragment holds the page and its parameters, so links work under any proxy path and can
// be bookmarked and shared.
import { useLayoutEffect, useState } from './preact.js'
import { withQuery } from './api.js'

/** @typedef {{ page: string, query: URLSearchParams }} Route */

/** @returns {Route} */
export function currentRoute() {
  const [page = '', ...query] = location.hash.replace(/^#\/?/, '').split('?')
  return { page, query: new URLSearchParams(query.join('?')) }
}

/** @returns {Route} */
export function useRoute() {
  const [route, setRoute] = useState(currentRoute())
  useLayoutEffect(() => {
    const onChange = () => setRoute(currentRoute())
    addEventListener('hashchange', onChange)
    return () => removeEventListener('hashchange', onChange)
  }, [])
  return route
}

/**
 * @param {string} page
 * @param {Record<string, string | null>} [query]
 */
export function linkTo(page, query = {}) {
  return withQuery(`#/${page}`, query)
}

/** Returns a link to the current page with changed parameters. @param {Record<string, string | null>} changes */
export function linkWith(changes) {
  const { page, query } = currentRoute()
  return linkTo(page, { ...Object.fromEntries(query), ...changes })
}
