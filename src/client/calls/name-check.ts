// Checks that a response is about the lock, job or group in the request's path. A gateway that encodes the path again
// makes the node act on another name, whose grant does not exclude the holder of the requested one.
import { HoldfastError, isHoldfastError } from '../types/errors.ts'
import { isRecord } from '../types/shapes.ts'

const namedPath = /^\/v1\/(locks|jobs|partitions)\/([^/?]+)/
const multiLockPaths: ReadonlySet<string> = new Set(['/v1/locks/acquire', '/v1/locks/release'])
const nameFields: Readonly<Record<string, string>> = { locks: 'lock', jobs: 'job', partitions: 'group' }
const likelyCause = 'a gateway or proxy probably changed the encoding of the path'

/** Returns the error for a successful response about another name. A response without a name passes. */
export function findNameMismatch(method: string, path: string, body: unknown): HoldfastError | null {
  if (method === 'POST' && multiLockPaths.has(path)) return null
  const [, collection = '', encoded = ''] = namedPath.exec(path) ?? []
  const field = nameFields[collection]
  if (field === undefined || !isRecord(body)) return null
  const received = body[field]
  const requested = decodeURIComponent(encoded)
  if (typeof received !== 'string' || received === requested) return null
  const message =
    `bad_answer: the request was for ${field} ${JSON.stringify(requested)}, ` +
    `but the node applied it to ${JSON.stringify(received)}: ${likelyCause}`
  return new HoldfastError('bad_answer', message, { details: { lock: requested } })
}

/** Unlike other bad responses, this one is no outage, and lasts until the gateway's configuration changes. */
export function isNameMismatch(error: unknown): boolean {
  return isHoldfastError(error) && error.code === 'bad_answer' && error.message.endsWith(likelyCause)
}
