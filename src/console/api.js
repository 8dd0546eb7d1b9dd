// Calls of the API. The console asks only the node that has served it, by addresses relative to the page, and everything
// that it asks for is open to all programs.
import { storedKey } from './key.js'

/** An answer was expected within this time. */
const patienceMs = 10_000

/** Why a call has failed: with a `code` of the API, or `unreachable` if no node has answered. */
export class Failure extends Error {
  /** @param {{ code: string, detail: string, reason?: string }} problem */
  constructor({ code, detail, reason }) {
    super(detail)
    this.code = code
    this.reason = reason
  }
}

/** They also name the cluster version whose words, such as the modes of a holder, this console knows. */
export function headersFor(key = storedKey()) {
  return { 'holdfast-api': '4', ...(key !== null && { authorization: `Bearer ${key}` }) }
}

/**
 * Throws a Failure.
 * @param {string} path
 * @param {{ method?: string, body?: object, key?: string, signal?: AbortSignal }} [options]
 * @returns {Promise<any>}
 */
export async function call(path, { method = 'GET', body, key, signal } = {}) {
  const answer = await fetch(path, {
    method,
    cache: 'no-store',
    headers: { ...headersFor(key), ...(body && { 'content-type': 'application/json' }) },
    signal: AbortSignal.any([AbortSignal.timeout(patienceMs), ...(signal ? [signal] : [])]),
    ...(body && { body: JSON.stringify(body) }),
  }).catch(() => null)
  if (answer === null) throw new Failure({ code: 'unreachable', detail: 'there was no answer' })
  if (answer.status === 204) return null
  const content = await answer.json().catch(() => null)
  if (answer.ok && content !== null) return content
  if (typeof content?.code === 'string') throw new Failure(content)
  throw new Failure({ code: 'unreachable', detail: `a proxy answered with status ${answer.status}` })
}

/**
 * Reads the lock table. Without a leader nobody can prove what is true now; then it is what this node knew last.
 * @param {string} path
 * @param {Query} query
 * @param {AbortSignal} signal
 */
export async function read(path, query, signal) {
  try {
    return await call(withQuery(path, query), { signal })
  } catch (failure) {
    if (!(failure instanceof Failure) || failure.code !== 'no_leader') throw failure
    return call(withQuery(path, { ...query, consistency: 'stale' }), { signal })
  }
}

/** @typedef {Record<string, string | number | null>} Query */

/**
 * A path with parameters, each encoded. Those that are null or empty are left out.
 * @param {string} path
 * @param {Query} query
 */
export function withQuery(path, query) {
  const given = Object.entries(query).filter(([, value]) => value !== null && value !== '')
  const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&')
  return text === '' ? path : `${path}?${text}`
}
