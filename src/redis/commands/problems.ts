// Translates the service's rejections into the error codes that Redis clients know.
import { noCredential } from '../../access/access.ts'
import type { ErrorCode } from '../../api/errors.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { ErrorReply, toBytes } from '../protocol/reply.ts'

/**
 * The code of a command that can never succeed. phpredis returns false for `ERR`, which lock libraries take for a busy
 * lock, and throws for a code that it does not know. Other libraries treat such a code like `ERR`.
 */
export const invalidCode = 'INVALID'

const redisCodes: Readonly<Partial<Record<ErrorCode, string>>> = {
  invalid_request: invalidCode,
  unauthenticated: 'NOAUTH',
  forbidden: 'NOPERM',
  not_owner: 'NOPERM',
  no_leader: 'TRYAGAIN',
  overloaded: 'TRYAGAIN',
  disk_low: 'TRYAGAIN',
}

export const passwordAdvice = 'Use a Holdfast access key or JWT as the password'

export function errorOf({ code, detail }: ProblemDetails, redisCode = redisCodes[code] ?? 'ERR'): ErrorReply {
  const text = detail.replace(noCredential.why, `this cluster needs a key. ${passwordAdvice}`)
  return new ErrorReply(`${redisCode} ${toBytes(text)} (${code})`)
}
