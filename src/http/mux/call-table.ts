// Which calls a connection for many calls carries: those that change or read the lock table, except long lists. Each is
// the call of the HTTP API with the same method and path, and is checked by the same schemas.
import type { FastifySchemaValidationError, RouteOptions } from 'fastify'
import findMyWay from 'find-my-way'
import type { Caller } from '../access/gate.ts'
import type { App } from '../../service/backend.ts'
import { checkOf, serializerOf } from '../compiled-schemas.ts'
import type { Check, Serializer } from '../compiled-schemas.ts'
import { limits } from '../../api/limits.ts'
import type { Reply } from '../reply.ts'

/** A request that matches the schemas of its route. */
export interface CheckedCall {
  readonly params: unknown
  readonly query: unknown
  readonly body: unknown
  readonly headers: Reply['headers']
  readonly url: string
}

/** Begins the call. The answer follows. May throw InvalidRequest. */
export type CarriedCall = (reply: Reply, asked: CheckedCall, caller: Caller) => void

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Only routes with this can be called over a connection for many calls. */
    readonly carried?: CarriedCall
  }
}

const parts = ['params', 'querystring', 'body'] as const
type Part = (typeof parts)[number]

interface Violation {
  readonly part: Part
  readonly violation: FastifySchemaValidationError
}

export class CarriedRoute {
  readonly begin: CarriedCall
  readonly bodyBytesMax: number
  readonly hasBody: boolean
  readonly #checks: { readonly part: Part; readonly check: Check }[] = []
  readonly #serializers = new Map<number, Serializer>()

  constructor(app: App, begin: CarriedCall, { method, url, schema = {}, bodyLimit }: RouteOptions) {
    this.begin = begin
    this.bodyBytesMax = bodyLimit ?? limits.bodyBytesMax
    this.hasBody = schema.body !== undefined
    const where = { method: String(method), url }
    for (const part of parts) {
      if (schema[part] === undefined) continue
      this.#checks.push({ part, check: checkOf(app, { ...where, httpPart: part, schema: Object(schema[part]) }) })
    }
    for (const [httpStatus, answer] of Object.entries<object>(Object(schema.response)))
      this.#serializers.set(Number(httpStatus), serializerOf(app, { ...where, httpStatus, schema: answer }))
  }

  /** What is wrong with the call; null if nothing is. */
  violationIn(asked: Readonly<Record<Part, unknown>>): Violation | null {
    for (const { part, check } of this.#checks) {
      const violations = check(asked[part])
      if (violations === null) continue
      const [violation] = violations
      if (violation === undefined) throw new Error('a violated schema without a violation')
      return { part, violation }
    }
    return null
  }

  /** The answer as JSON, with the fields that its schema names. */
  textOf(status: number, body: unknown): string {
    const serializer = this.#serializers.get(status)
    if (serializer === undefined) throw new Error(`this call has no answer with status ${status}`)
    return serializer(body)
  }
}

export interface FoundCall {
  readonly route: CarriedRoute
  readonly params: Readonly<Record<string, string | undefined>>
  readonly query: Readonly<Record<string, string>>
}

export class CallTable {
  readonly #app: App
  readonly #router = findMyWay({ maxParamLength: 64 * 1024 })

  constructor(app: App) {
    this.#app = app
  }

  /** To be called for every route of the API. */
  add(route: RouteOptions): void {
    const { config, method, url } = route
    if (config?.carried === undefined || !isMethod(method)) return
    this.#router.on(method, url, () => {}, new CarriedRoute(this.#app, config.carried, route))
  }

  /** Null if no such call is carried, or the path is not percent-encoded UTF-8. */
  find(method: string, path: string): FoundCall | null {
    const found = isMethod(method) ? this.#router.find(method, path) : null
    if (found === null) return null
    return { route: found.store, params: found.params, query: found.searchParams }
  }
}

function isMethod(method: unknown): method is 'GET' | 'POST' | 'DELETE' {
  return method === 'GET' || method === 'POST' || method === 'DELETE'
}
