// Finds the operation of a call on a multiplexed connection. Fastify's router does not report which route matched, and
// reconstructing that from its result would cost a tenth of the leader's CPU time.
import { parse } from 'node:querystring'
import { routes } from '../routes.ts'
import type { Route } from '../routes.ts'

export interface MatchedRoute {
  readonly route: Route
  readonly params: object
  readonly query: object
}

/** Commands, short reads and the readiness check. A long response would delay all the responses behind it. */
const multiplexed = routes
  .filter(({ path, operation }) => path === '/readyz' || (!('run' in operation) && !('isLong' in operation)))
  .map((route) => ({
    route,
    suffix: route.path.replace(/^.*:\w+/, ''),
    names: route.path.match(/(?<=:)\w+/g) ?? [],
    pattern: new RegExp(`^${route.path.replaceAll(/:\w+/g, '([^/?#]*)')}(?:\\?(.*))?$`, 's'),
  }))

const noQuery = Object.freeze({})

/** Null if the path is unknown, is not percent-encoded UTF-8, or names an operation that is not multiplexed. */
export function findRoute(method: string, path: string): MatchedRoute | null {
  const queryAt = path.indexOf('?')
  const end = queryAt === -1 ? path.length : queryAt
  for (const { route, suffix, names, pattern } of multiplexed) {
    // The suffix rules out most routes at a fraction of the pattern's cost.
    const match = path.endsWith(suffix, end) && route.method === method ? pattern.exec(path) : null
    if (match === null) continue
    const params: Record<string, string> = {}
    let group = 1
    try {
      for (const name of names) params[name] = decodeURIComponent(match[group++] ?? '')
    } catch {
      return null
    }
    const query = match[group]
    return { route, params, query: query === undefined ? noQuery : parse(query, '&', '=', { maxKeys: 0 }) }
  }
  return null
}
