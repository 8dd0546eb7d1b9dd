// Sends one call to a service as a transport does, and reduces its result to what the client would receive.
import { assert } from '../../../../src/base/assert.ts'
import type { Caller } from '../../../../src/service/auth/authorizer.ts'
import { ProblemError } from '../../../../src/service/core/rejections.ts'
import { RawBody } from '../../../../src/service/core/responder.ts'
import type { Result } from '../../../../src/service/core/responder.ts'
import type { Keys } from '../../../../src/service/redis/key-transaction.ts'
import type { Service } from '../../../../src/service/service.ts'
import { keyServiceOf } from '../../../support/key-service.ts'
import { operations } from '../machines/api.ts'
import type { ApiRequest } from '../machines/api.ts'

/** A transaction on Redis keys. */
interface KeysRequest {
  readonly transaction: (keys: Keys) => unknown
}

export type Request = (ApiRequest | KeysRequest) & { readonly key: string | null }

export interface Response {
  /** `ok`, `waiting`, `broken`, or the code of an error. An event stream has its response when it ends. */
  readonly code: string
  /** A download or a text is in `content`, and the result of a transaction in `value`. */
  readonly body: Readonly<Record<string, unknown>>
}

export interface Listeners {
  readonly onQueued?: () => void
  /** Receives the events or notices of a stream. */
  readonly onPage?: (page: readonly object[]) => void
}

/** The parts of a JSON schema that the searches read. */
export interface Schema {
  readonly type?: string | readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly maxItems?: number
  readonly enum?: readonly string[]
  readonly minimum?: number
  readonly maximum?: number
  readonly maxLength?: number
  readonly format?: string
  readonly pattern?: string
}

type End = (response: Response) => void

/** Returns a function that disconnects the client. */
export function send(
  service: Service,
  caller: Caller,
  request: Request,
  { end, ...listeners }: Listeners & { readonly end: End },
): () => void {
  if ('transaction' in request) return transact(service, caller, request, end)
  // Serializing the request removes its undefined fields, as on the wire.
  const { params = {}, query = {}, body }: ApiRequest = JSON.parse(JSON.stringify(request))
  const input = { params, query, body, isFromLibrary: true }
  let isOpen = true
  let onGone: (() => void) | undefined
  service.run(operations[request.operation], caller, input, {
    get isOpen() {
      return isOpen
    },
    hasFailed: false,
    whenGone: (gone) => void (onGone = gone),
    queued: () => listeners.onQueued?.(),
    respond: (result) => end(responseTo(request, result)),
    fail: (error) => end(internalError(error)),
    openStream: () => ({
      isFull: false,
      whenDrained: () => {},
      send: (page) => listeners.onPage?.(page),
      end: () => end({ code: 'ok', body: {} }),
    }),
    openNotices: () => ({
      send: (notices) => listeners.onPage?.(notices),
      drop: () => end({ code: 'ok', body: {} }),
    }),
  })
  return () => {
    isOpen = false
    onGone?.()
  }
}

export function checkNoInternalError({ code, body }: Response): void {
  assert(code !== 'internal', () => `a call ends with an internal error: ${String(body['detail'])}`)
}

function internalError(error: unknown): Response {
  return { code: 'internal', body: { detail: error instanceof Error ? error.stack : error } }
}

function transact(service: Service, caller: Caller, { transaction }: KeysRequest, end: End): () => void {
  return keyServiceOf(service).transact(caller, { owner: null }, transaction, (result) => {
    if (result.kind === 'done') end({ code: 'ok', body: { value: result.value } })
    else if (result.kind !== 'failed') end({ code: 'outcome_unknown', body: {} })
    else if (result.error instanceof ProblemError)
      end({ code: result.error.problem.code, body: { ...result.error.problem } })
    else end(internalError(result.error))
  })
}

function responseTo({ operation }: ApiRequest, result: Result): Response {
  if ('problem' in result) return { code: result.problem.code, body: { ...result.problem } }
  const { status, body } = result
  const code = status === 'waiting' ? status : 'ok'
  if (body instanceof RawBody) return { code, body: { content: body.content } }
  if (Buffer.isBuffer(body)) return { code, body: JSON.parse(body.toString()) }
  return { code, body: Object(declaredPart(body, operations[operation].responses[status] ?? {})) }
}

/** A transport omits the fields that the schema of the response lacks. */
function declaredPart(value: unknown, { items = {}, properties = {} }: Schema): unknown {
  if (Array.isArray(value)) return value.map((item) => declaredPart(item, items))
  const fields = Object.entries(properties)
  if (typeof value !== 'object' || value === null || fields.length === 0) return value
  return Object.fromEntries(fields.map(([name, schema]) => [name, declaredPart(Reflect.get(value, name), schema)]))
}
