// Describes a route for the OpenAPI document. The schemas in it are the ones that validate and serialize.
import type { FastifySchema } from 'fastify'
import type { TSchema } from 'typebox'
import { errorRows } from '../../api/errors.ts'
import type { ErrorCode } from '../../api/errors.ts'
import { idRule, NoQuery } from '../../api/fields.ts'
import { limits } from '../../api/limits.ts'
import { problemId } from '../../api/problem.ts'
import { responseSchemas } from '../routes.ts'
import type { Route } from '../routes.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly route?: Route
  }
}

export function describeRoute(route: Route | undefined): FastifySchema {
  if (route?.tag === undefined) return { hide: true }
  const { name, summary, requires, params, query = NoQuery, body } = route.operation
  return {
    operationId: name,
    tags: [route.tag],
    summary,
    ...(requires === null ? { security: [] } : { 'x-right': requires.permission }),
    ...(params !== undefined && { params }),
    ...(body !== undefined && { body }),
    ...(route.idempotencyKey && { headers: idempotencyHeader }),
    querystring: withNumbers(query),
    response: { ...successResponses(responseSchemas(route)), ...problemResponses(errorCodesOf(route)) },
  }
}

function errorCodesOf({ operation }: Route): ErrorCode[] {
  const { requires, body, errors = [] } = operation
  const codes: ErrorCode[] = ['invalid_request', 'foreign_origin', 'wrong_cluster', 'internal']
  if (requires !== null) codes.push('unauthenticated', 'forbidden')
  if (requires?.permission === 'hold') codes.push('not_owner')
  if (body !== undefined || 'command' in operation) codes.push('too_large', 'unsupported_media_type')
  if (!('run' in operation)) codes.push('no_leader', 'overloaded')
  if ('command' in operation) codes.push('disk_low', 'outcome_unknown')
  return [...codes, ...errors]
}

const responseHeaders = {
  'Holdfast-Index': { description: 'the log index that the response reflects', type: 'integer' },
  'Holdfast-Cluster': {
    description: 'id of the responding cluster; absent until the cluster is bootstrapped',
    type: 'string',
  },
  'Holdfast-Leader': { description: 'address of the leader; absent while none is known', type: 'string' },
  'Holdfast-Members': {
    description: 'comma-separated addresses of the voting members; absent while no leader is known',
    type: 'string',
  },
}
const retryAfter = { description: 'seconds to wait before trying again', type: 'integer' }
const idempotencyHeader = {
  type: 'object',
  properties: {
    'Idempotency-Key': {
      type: 'string',
      description:
        'the `requestId`, if the body has none; if both are given, they must be equal. Apart from optional quotes, it ' +
        `has ${idRule}, and at least ${limits.requestIdAloneMin} without a session`,
    },
  },
}

const pageLimit = { type: 'integer', minimum: 1, maximum: limits.pageMax, default: limits.pageDefault }

/** Query parameters are validated as strings, but the author of a client needs to know which one is a number. */
function withNumbers(querystring: unknown): unknown {
  if (typeof querystring !== 'object' || querystring === null || !('properties' in querystring)) return querystring
  const { properties } = querystring
  if (typeof properties !== 'object' || properties === null || !('limit' in properties)) return querystring
  return { ...querystring, properties: { ...properties, limit: pageLimit } }
}

function successResponses(schemas: Readonly<Record<number, TSchema>>): object {
  const described = Object.entries(schemas).map(([status, schema]: [string, TSchema]) => {
    const description = 'description' in schema ? String(schema['description']) : (meanings[status] ?? 'done')
    // Only metrics, events and backups are not JSON, and only an empty response has no type.
    const type = 'type' in schema ? schema['type'] : null
    const text = 'format' in schema && schema['format'] === 'binary' ? 'application/octet-stream' : 'text/plain'
    const named = 'contentMediaType' in schema ? String(schema['contentMediaType']) : text
    const media = type === 'string' ? named : 'application/json'
    // Without this type, the Swagger plugin would give an empty response JSON content.
    const content = type === 'null' ? { type } : { content: { [media]: { schema } } }
    return [status, { description, headers: responseHeaders, ...content }]
  })
  return Object.fromEntries(described)
}

const meanings: Readonly<Record<string, string>> = {
  101: 'protocol switched; requests and responses follow as lines of JSON',
  200: 'success',
  201: 'created',
  204: 'success; no body',
}

function problemResponses(codes: readonly ErrorCode[]) {
  const byStatus = Map.groupBy(codes, (code) => errorRows[code].status)
  return Object.fromEntries([...byStatus].map(([status, ofStatus]) => [status, problemResponse(ofStatus)]))
}

function problemResponse(codes: readonly ErrorCode[]) {
  const isRetryable = codes.some((code) => errorRows[code].retryAfterS !== undefined)
  return {
    headers: isRetryable ? { ...responseHeaders, 'Retry-After': retryAfter } : responseHeaders,
    description: codes.map((code) => `\`${code}\`: ${errorRows[code].meaning}.`).join('\n\n'),
    content: { 'application/problem+json': { schema: { $ref: `${problemId}#` } } },
  }
}
