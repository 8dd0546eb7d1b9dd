// The body of an error response, a "problem" of RFC 9457. Its code determines the status and the title (errors.ts).
import type { Static } from 'typebox'
import { errorCodes, errorRows } from './errors.ts'
import type { ErrorCode } from './errors.ts'
import { EndedBy, SessionId, Token } from './fields.ts'
import { Holder, QueueLength, revocation } from './holders.ts'
import { Run } from './jobs.ts'
import { LockPause } from './pauses.ts'
import { count, orNull, Type } from './schema.ts'

/** The id of the shared schema for problems. */
export const problemId = 'Problem'

const TokenInProblem = Type.Optional(
  Type.Integer({
    ...Token,
    description: 'a fencing token; a rejected acquire has none without the header `Holdfast-Api`',
  }),
)
const BlockingHolder = Type.Object({ ...Holder.properties, token: TokenInProblem }, { title: 'BlockingHolder' })

export const Problem = Type.Object(
  {
    type: Type.String({ description: '`urn:holdfast:error:<code>`' }),
    title: Type.String(),
    status: Type.Integer(),
    code: Type.Unsafe<ErrorCode>({
      type: 'string',
      // With `enum`, a generated client could not read a problem whose code a later release added.
      'x-extensible-enum': errorCodes,
      description: 'machine-readable error code; a later release can add codes',
    }),
    detail: Type.String({ description: 'human-readable explanation' }),
    instance: Type.Optional(
      Type.String({ description: "id of this occurrence, which also appears in the node's log" }),
    ),
    field: Type.Optional(
      Type.String({
        description:
          'the invalid field of the body, path, query or headers; with `overloaded`, `authorization` if the node cannot verify the access key or JWT now',
      }),
    ),
    requestId: Type.Optional(Type.String()),
    session: Type.Optional(orNull(SessionId)),
    token: TokenInProblem,
    endedBy: Type.Optional(EndedBy),
    ...revocation,
    run: Type.Optional(Type.Object({ ...Run.properties, token: TokenInProblem }, { title: 'SettledRun' })),
    lock: Type.Optional(Type.String({ description: 'multi-lock requests: one of the locks that was unavailable' })),
    holders: Type.Optional(Type.Array(BlockingHolder, { description: 'the first holders, in token order' })),
    queueLength: Type.Optional(QueueLength),
    quarantineMs: Type.Optional(count('if the quarantine of a recovered cluster is the cause: the time until it ends')),
    pause: LockPause,
    limit: Type.Optional(Type.String({ description: 'name of the limit that was reached' })),
    max: Type.Optional(Type.Integer({ description: 'value of the limit' })),
    identity: Type.Optional(Type.String({ description: 'the identity that the limit applies to' })),
    revision: Type.Optional(count("the revision of the holder's current metadata, or of the identities")),
    clusterId: Type.Optional(Type.String({ description: 'the responding cluster, as in `Holdfast-Cluster`' })),
    allow: Type.Optional(Type.Array(Type.String(), { description: 'the methods that this path supports' })),
  },
  { $id: problemId, description: 'RFC 9457' },
)

export type ProblemBody = Static<typeof Problem>

export type ProblemDetails = Pick<ProblemBody, 'code' | 'detail'> &
  Partial<Omit<ProblemBody, 'type' | 'title' | 'status' | 'code' | 'detail'>>

export function problemBody(details: ProblemDetails): ProblemBody {
  const { status, title } = errorRows[details.code]
  return { type: `urn:holdfast:error:${details.code}`, title, status, ...details }
}
