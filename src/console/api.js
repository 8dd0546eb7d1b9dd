// HTTP API calls. The console uses only the public API, on the node that served it, with URLs relative to the page.
import { storedKey } from './access-key.js'

const timeoutMs = 10_000

/**
 * The cluster that responded first. Every change names it, because a token or session ID on the page may belong to an
 * unrelated holder in a cluster that has replaced it.
 * @type {string | null}
 */
let cluster = null

/**
 * A failed API call. `code` is the API's error code, `unreachable` if no node responded, `incomplete` if only some calls
 * of an action succeeded, or `changed` if an action was not sent because its target had changed.
 */
export class ApiError extends Error {
  /** @param {{ code: string, detail: string, reason?: string, field?: string }} problem */
  constructor({ code, detail, reason, field }) {
    super(detail)
    this.code = code
    this.reason = reason
    /** The node does not accept the access key, but cannot rule out that other nodes do. */
    this.isKeyUnverified = code === 'overloaded' && field === 'authorization'
  }
}

/** Returns the request headers: the access key, and the API version whose enum values this console understands. */
export function headersFor(key = storedKey()) {
  return { 'holdfast-api': '6', ...(key !== null && { authorization: `Bearer ${key}` }) }
}

/**
 * Sends a request and returns the JSON response. Throws an ApiError.
 * @param {string} path
 * @param {{ method?: string, body?: object, key?: string, signal?: AbortSignal }} [options]
 * @returns {Promise<any>}
 */
export async function call(path, { method = 'GET', body, key, signal } = {}) {
  const response = await fetch(path, {
    method,
    cache: 'no-store',
    headers: {
      ...headersFor(key),
      ...(method !== 'GET' && cluster !== null && { 'holdfast-cluster': cluster }),
      ...(body && { 'content-type': 'application/json' }),
    },
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]),
    ...(body && { body: JSON.stringify(body) }),
  }).catch(() => null)
  if (response === null) throw new ApiError({ code: 'unreachable', detail: 'the node did not respond' })
  cluster ??= response.headers.get('holdfast-cluster')
  if (response.status === 204) return null
  const content = await response.json().catch(() => null)
  if (response.ok && content !== null) return content
  if (content?.code === 'wrong_cluster')
    throw new ApiError({ code: content.code, detail: 'nothing was done: the cluster was replaced. Reload the page' })
  if (typeof content?.code === 'string') throw new ApiError(content)
  throw new ApiError({ code: 'unreachable', detail: `a proxy responded with status ${response.status}` })
}

/** These paths report the node's own state. They never wait for a leader, and have no stale variant. */
const localPaths = ['v1/access', 'v1/cluster', 'v1/usage']

/** Aborted while the node is known to have no quorum. */
let quorum = new AbortController()

/** Without a quorum, reads stop waiting for a leader, including those that are under way. @param {boolean} hasQuorum */
export function noteQuorum(hasQuorum) {
  if (!hasQuorum) quorum.abort()
  else if (quorum.signal.aborted) quorum = new AbortController()
}

/**
 * Reads from the lock table. Without a quorum, falls back to a stale read of the node's local state.
 * @param {string} path
 * @param {Query} query
 * @param {AbortSignal} signal
 */
export async function read(path, query, signal) {
  if (localPaths.includes(path)) return call(withQuery(path, query), { signal })
  const quorumLoss = quorum.signal
  try {
    return await call(withQuery(path, query), { signal: AbortSignal.any([signal, quorumLoss]) })
  } catch (failure) {
    const hasNoLeader = failure instanceof ApiError && failure.code === 'no_leader'
    if (!hasNoLeader && !quorumLoss.aborted) throw failure
    return call(withQuery(path, { ...query, consistency: 'stale' }), { signal })
  }
}

/** @typedef {Record<string, string | number | boolean | null>} Query */

/**
 * Appends URL-encoded query parameters to a path, omitting null and empty values.
 * @param {string} path
 * @param {Query} query
 */
export function withQuery(path, query) {
  const given = Object.entries(query).filter(([, value]) => value !== null && value !== '')
  const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&')
  return text === '' ? path : `${path}?${text}`
}
