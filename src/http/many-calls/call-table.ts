// Which calls a connection for many calls carries: those that change or read the lock table, except long lists. Each is
// the call of the HTTP API with the same method and path, and is checked by the same schemas.
import type { FastifySchema, FastifySchemaValidationError, RouteOptions } from 'fastify'
import findMyWay from 'find-my-way'
import type { Caller } from '../access/gate.ts'
import type { App } from '../backend.ts'
import { limits } from '../limits.ts'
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

type Part = 'params' | 'querystring' | 'body'

interface Violation {
  readonly part: Part
  readonly violation: FastifySchemaValidationError
}

export class CarriedRoute {
  readonly begin: CarriedCall
  readonly bodyBytesMax: number
  /** Null if the call takes no body. */
  readonly hasBody: boolean
  readonly #app: App
  readonly #schema: FastifySchema
  readonly #where: { readonly method: string; readonly url: string }
  readonly #validators = new Map<Part, Validator>()
  readonly #serializers = new Map<number, (body: unknown) => string>()

  constructor(app: App, begin: CarriedCall, { method, url, schema = {}, bodyLimit }: RouteOptions) {
    this.begin = begin
    this.bodyBytesMax = bodyLimit ?? limits.bodyBytesMax
    this.hasBody = schema.body !== undefined
    this.#app = app
    this.#schema = schema
    this.#where = { method: String(method), url }
  }

  /** What is wrong with the call; null if nothing is. */
  violationIn(asked: Readonly<Record<Part, unknown>>): Violation | null {
    return this.#check('params', asked) ?? this.#check('querystring', asked) ?? this.#check('body', asked)
  }

  /** The answer as JSON, with the fields that its schema names. */
  textOf(status: number, body: unknown): string {
    const known = this.#serializers.get(status)
    if (known !== undefined) return known(body)
    const { response } = this.#schema
    const schema = typeof response === 'object' && response !== null ? Object.entries(response) : []
    const [, found] = schema.find(([name]) => name === String(status)) ?? []
    const made = this.#app.serializerCompiler?.({ ...this.#where, schema: found, httpStatus: String(status) })
    if (made === undefined) throw new Error(`${this.#where.url} has no answer with status ${status}`)
    this.#serializers.set(status, made)
    return made(body)
  }

  #check(part: Part, asked: Readonly<Record<Part, unknown>>): Violation | null {
    const schema = this.#schema[part]
    if (schema === undefined) return null
    const validator = this.#validators.get(part) ?? this.#compile(part, schema)
    if (validator(asked[part])) return null
    const [violation] = validator.errors ?? []
    if (violation === undefined) throw new Error('a violated schema without a violation')
    return { part, violation }
  }

  #compile(part: Part, schema: unknown): Validator {
    const validator = this.#app.validatorCompiler?.({ ...this.#where, schema, httpPart: part })
    if (!isValidator(validator)) throw new Error('the schemas are not compiled by ajv')
    this.#validators.set(part, validator)
    return validator
  }
}

/** As ajv makes it. */
interface Validator {
  (value: unknown): boolean
  readonly errors?: readonly FastifySchemaValidationError[] | null
}

function isValidator(value: unknown): value is Validator {
  return typeof value === 'function'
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
