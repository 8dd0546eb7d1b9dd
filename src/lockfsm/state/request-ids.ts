// The stored form of a request id. Clients choose request ids, so two identities may choose the same one. Without a
// session, the table therefore stores the id with its identity as a prefix (rules/request-scope.ts). Results and views
// show the id as the client sent it.
import { asRequestId } from '../../base/ids.ts'
import type { RequestId } from '../../base/ids.ts'

/** Clients cannot use this character in an id. */
const separator = '/'

export function scopedRequestId(identity: string, requestId: RequestId): RequestId {
  return asRequestId(`${identity}${separator}${requestId}`)
}

export function clientRequestId(stored: RequestId): RequestId {
  return asRequestId(stored.slice(stored.lastIndexOf(separator) + 1))
}
