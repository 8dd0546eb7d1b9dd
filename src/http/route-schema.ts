// How a route declares what it may answer: schemas by status, and the codes of its errors. So the schemas that validate
// and serialise are those of the OpenAPI document.
//
// Problems are declared for the document but not given to Fastify, because they all have the same shape.
import type { FastifySchema } from 'fastify'
import type { TSchema } from 'typebox'
import type { Right } from '../access/rights.ts'
import type { Needs } from './access/needs.ts'
import { problemId } from '../api/index.ts'
import { errorRows } from '../api/errors.ts'
import type { ErrorCode } from '../api/errors.ts'
import { limits } from '../api/limits.ts'

export interface RouteNotes {
  /** The name of the call in generated clients. */
  readonly id: string
  readonly tag: 'sessions' | 'locks' | 'requests' | 'jobs' | 'cluster' | 'operation'
  readonly summary: string
  readonly needs: Needs<never>
  readonly answers: Readonly<Record<number, TSchema>>
  readonly problems: readonly ErrorCode[]
  /** The request id may also be sent as a header. */
  readonly idempotencyKey?: true
}

/** Every route may answer with these. */
const always: readonly ErrorCode[] = ['invalid_request', 'internal']
/** Calls with a body may also answer with these. */
export const problemsOfBodies: readonly ErrorCode[] = ['too_large', 'unsupported_media_type']

/** Calls that change the lock table may also answer with these. */
export const problemsOfCommands: readonly ErrorCode[] = [
  ...problemsOfBodies,
  'no_leader',
  'overloaded',
  'disk_low',
  'outcome_unknown',
]

/** Calls that read the lock table may also answer with these. */
export const problemsOfReads: readonly ErrorCode[] = ['no_leader', 'overloaded']

export function routeSchema({ id, tag, summary, needs, answers, problems, idempotencyKey }: RouteNotes) {
  return {
    operationId: id,
    tags: [tag],
    summary,
    response: answers,
    problems: [...always, ...problemsOfAccess(needs), ...problems],
    ...(needs === 'nothing' ? { security: [] } : { 'x-right': needs.right }),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
  }
}

function problemsOfAccess(needs: Needs<never>): readonly ErrorCode[] {
  if (needs === 'nothing') return []
  return ['unauthenticated', 'forbidden', ...(needs.right === 'hold' ? (['not_owner'] as const) : [])]
}

declare module 'fastify' {
  interface FastifySchema {
    readonly 'x-right'?: Right
    readonly problems?: readonly ErrorCode[]
    readonly idempotencyKey?: true
  }
}

const answerHeaders = {
  'Holdfast-Index': { description: 'the log index that the answer reflects', type: 'integer' },
  'Holdfast-Cluster': {
    description: 'id of the cluster that answers; absent until it is founded',
    type: 'string',
  },
  'Holdfast-Leader': { description: 'address of the leader; absent while none is known', type: 'string' },
}
const retryAfter = { description: 'seconds to wait before trying again', type: 'integer' }
const idempotencyHeader = {
  type: 'object',
  properties: {
    'Idempotency-Key': {
      type: 'string',
      description: 'the `requestId`, if the body has none; if both are given, they must be equal',
    },
  },
}

/** The schema for the OpenAPI document, with problems and with the headers of requests and answers. */
export function asDocumented({ problems = [], idempotencyKey, ...schema }: FastifySchema): FastifySchema {
  const response = { ...answerResponses(schema.response), ...problemResponses(problems) }
  const headers = idempotencyKey === undefined ? {} : { headers: idempotencyHeader }
  return { ...schema, ...headers, querystring: withNumbers(schema.querystring), response }
}

const pageLimit = { type: 'integer', minimum: 1, maximum: limits.pageMax, default: limits.pageDefault }

/** Queries are validated as texts, but whoever writes a client wants to know which parameter is a number. */
function withNumbers(querystring: unknown): unknown {
  if (typeof querystring !== 'object' || querystring === null || !('properties' in querystring)) return querystring
  const { properties } = querystring
  if (typeof properties !== 'object' || properties === null || !('limit' in properties)) return querystring
  return { ...querystring, properties: { ...properties, limit: pageLimit } }
}

function answerResponses(answers: unknown): object {
  if (typeof answers !== 'object' || answers === null) return {}
  const described = Object.entries(answers).map(([status, schema]: [string, TSchema]) => {
    const description = 'description' in schema ? String(schema['description']) : (meanings[status] ?? 'done')
    // Only metrics, events and backups are not JSON, and only an answer without content has no type.
    const type = 'type' in schema ? schema['type'] : null
    const text = 'format' in schema && schema['format'] === 'binary' ? 'application/octet-stream' : 'text/plain'
    const named = 'contentMediaType' in schema ? String(schema['contentMediaType']) : text
    const media = type === 'string' ? named : 'application/json'
    const content = type === 'null' ? {} : { content: { [media]: { schema } } }
    return [status, { description, headers: answerHeaders, ...content }]
  })
  return Object.fromEntries(described)
}

const meanings: Readonly<Record<string, string>> = {
  101: 'switched: calls and their answers follow, as lines of JSON',
  200: 'done, or found',
  201: 'created',
  204: 'done; no body',
}

function problemResponses(codes: readonly ErrorCode[]) {
  const byStatus = new Map<number, ErrorCode[]>()
  for (const code of codes) {
    const { status } = errorRows[code]
    byStatus.set(status, [...(byStatus.get(status) ?? []), code])
  }
  return Object.fromEntries([...byStatus].map(([status, ofStatus]) => [status, problemResponse(ofStatus)]))
}

function problemResponse(codes: readonly ErrorCode[]) {
  const isToRetry = codes.some((code) => errorRows[code].retryAfterS !== undefined)
  return {
    headers: isToRetry ? { ...answerHeaders, 'Retry-After': retryAfter } : answerHeaders,
    description: codes.map((code) => `\`${code}\`: ${errorRows[code].meaning}.`).join('\n\n'),
    content: { 'application/problem+json': { schema: { $ref: `${problemId}#` } } },
  }
}
