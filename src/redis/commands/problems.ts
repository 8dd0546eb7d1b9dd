// Translates the service's rejections into the error codes that Redis clients know.
import type { ErrorCode } from '../../api/errors.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { ErrorReply, toBytes } from '../protocol/reply.ts'

const redisCodes: Readonly<Partial<Record<ErrorCode, string>>> = {
  unauthenticated: 'NOAUTH',
  forbidden: 'NOPERM',
  not_owner: 'NOPERM',
  no_leader: 'TRYAGAIN',
  overloaded: 'TRYAGAIN',
  disk_low: 'TRYAGAIN',
}

export function errorOf({ code, detail }: ProblemDetails, redisCode = redisCodes[code] ?? 'ERR'): ErrorReply {
  return new ErrorReply(`${redisCode} ${toBytes(detail)} (${code})`)
}
