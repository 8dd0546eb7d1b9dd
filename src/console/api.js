// Calls of the API. The console asks only the node that has served it, by addresses relative to the page, and everything
// that it asks for is open to all programs.

/** An answer was expected within this time. */
const patienceMs = 10_000

/** The cluster version whose words, such as the modes of a holder, this console knows. */
const headers = { 'holdfast-api': '4' }

/** Why a call has failed: with a `code` of the API, or `unreachable` if no node has answered. */
export class Failure extends Error {
  /**
   * @param {string} code
   * @param {string} detail
   */
  constructor(code, detail) {
    super(detail)
    this.code = code
  }
}

/**
 * Throws a Failure.
 * @param {string} path
 * @param {{ method?: string, body?: object, signal?: AbortSignal }} [options]
 * @returns {Promise<any>}
 */
export async function call(path, { method = 'GET', body, signal } = {}) {
  const signals = [AbortSignal.timeout(patienceMs), ...(signal === undefined ? [] : [signal])]
  /** @type {RequestInit} */
  const request = { method, signal: AbortSignal.any(signals), cache: 'no-store', headers: { ...headers } }
  if (body !== undefined) {
    request.headers = { ...headers, 'content-type': 'application/json' }
    request.body = JSON.stringify(body)
  }
  const answer = await fetch(path, request).catch(() => null)
  if (answer === null) throw new Failure('unreachable', 'there was no answer')
  if (answer.status === 204) return null
  const content = await answer.json().catch(() => null)
  if (answer.ok && content !== null) return content
  // A proxy in front of the node answers in its own words.
  if (typeof content?.code !== 'string')
    throw new Failure('unreachable', `a proxy answered with status ${answer.status}`)
  throw new Failure(content.code, content.detail)
}

/**
 * Reads the lock table. Without a leader nobody can prove what is true now; then it is what this node knew last.
 * @param {string} path
 * @param {AbortSignal} signal
 */
export async function read(path, signal) {
  try {
    return await call(path, { signal })
  } catch (failure) {
    if (!(failure instanceof Failure) || failure.code !== 'no_leader') throw failure
    return call(`${path}${path.includes('?') ? '&' : '?'}consistency=stale`, { signal })
  }
}

/**
 * A path with parameters, each encoded. Those that are null or empty are left out.
 * @param {string} path
 * @param {Record<string, string | number | null>} query
 */
export function withQuery(path, query) {
  const given = Object.entries(query).filter(([, value]) => value !== null && value !== '')
  const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&')
  return text === '' ? path : `${path}?${text}`
}
