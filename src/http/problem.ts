// Errors as answers (RFC 9457). A problem is a value. Its code determines the status and title, by the table in
// errors.ts; everything else in it is for the reader.
import type { FastifyReply } from 'fastify'
import type { Static } from 'typebox'
import type { Problem } from '../api/index.ts'
import type { Backend } from '../service/backend.ts'
import { errorRows } from '../api/errors.ts'
import { isEventSource, sendDropped } from './events/event-source.ts'

export type ProblemBody = Static<typeof Problem>

export type ProblemDetails = Pick<ProblemBody, 'code' | 'detail'> &
  Partial<Omit<ProblemBody, 'type' | 'title' | 'status' | 'code' | 'detail'>>

/** Thrown if a request makes no sense. Answered as `invalid_request`. */
export class InvalidRequest extends Error {
  override readonly name = 'InvalidRequest'
  readonly code = 'invalid_request'
  readonly field: string

  constructor(field: string, rule: string) {
    super(`${field}: ${rule}`)
    this.field = field
  }
}

/** Thrown while a request is read that this node cannot judge yet. Nothing was done, and it can be repeated at any node. */
export class NotReady extends Error {
  override readonly name = 'NotReady'
  readonly code = 'no_leader'

  constructor(why: string) {
    super(`nothing was done: ${why}`)
  }
}

/** Thrown if the caller may not make the call. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly problem: ProblemDetails

  constructor(problem: ProblemDetails) {
    super(problem.detail)
    this.problem = problem
  }
}

/** The problem for one of the errors above; null for any other error. */
export function problemOfOwnError(error: unknown): ProblemDetails | null {
  if (error instanceof InvalidRequest) return { code: error.code, detail: error.message, field: shortened(error.field) }
  if (error instanceof Refusal) return error.problem
  return error instanceof NotReady ? { code: error.code, detail: error.message } : null
}

/** Field names come from the client, and may be as long as a body. */
export function shortened(text: string): string {
  return text.length > 100 ? `${text.slice(0, 100)}..` : text
}

export const problemType = 'application/problem+json; charset=utf-8'

export function problemBody(details: ProblemDetails): ProblemBody {
  const { status, title } = errorRows[details.code]
  return { type: `urn:holdfast:error:${details.code}`, title, status, ...details }
}

/** Answers with a problem that reflects the log up to `index`, or, if that is null, what this node has applied. */
export function sendProblem(reply: FastifyReply, details: ProblemDetails, index: number | null = null): void {
  const body = problemBody(details)
  const { retryAfterS } = errorRows[details.code]
  reply.logIndex = index
  reply.problemCode = details.code
  if (body.status === 503 && isEventSource(reply.request)) return sendDropped(reply, details)
  if (details.code === 'unauthenticated') reply.header('www-authenticate', 'Bearer realm="holdfast"')
  if (retryAfterS !== undefined) reply.header('retry-after', String(retryAfterS))
  if (details.allow !== undefined) reply.header('allow', details.allow.join(', '))
  reply.code(body.status).type(problemType).send(body)
}

/** Why this node does not serve, in words. */
export function whyNotReady({ node }: Pick<Backend, 'node'>): string {
  if (node.founding === null) return whyNotFounded(node)
  if (node.replica === null) return 'this node is still starting'
  const readiness = node.replica.readiness()
  return readiness.ready ? 'no leader answered in time' : readiness.reason
}

export const justFounded = 'the cluster was just founded, and gets its version when all members have met'

function whyNotFounded({ setup: { self, members, join, neverFound }, peers }: Backend['node']): string {
  if (join.length > 0) return 'this disk belongs to no member yet: the log of this node says what to do'
  if (neverFound === true)
    return 'the data folder is empty, and --never-found forbids a new cluster: is its disk mounted?'
  const missing = members.filter((member) => member !== self && !peers.isConnected(member))
  if (missing.length === 0) return 'the cluster is not founded yet'
  return `the cluster is not founded yet: ${self} does not reach ${missing.join(', ')}. Start them; if they run, see their logs`
}
