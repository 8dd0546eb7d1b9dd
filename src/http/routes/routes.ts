// How the routes of the API are described. Each file of this folder says what its routes may be asked, may answer, and
// do. What all commands and all reads have in common is here.
import type { IncomingHttpHeaders } from 'node:http'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Static, TSchema } from 'typebox'
import type { UnstampedCommand } from '../../node/commands/submission.ts'
import { anybodyAt } from '../access/gate.ts'
import type { Caller } from '../access/gate.ts'
import type { Needs } from '../access/needs.ts'
import type { Pass } from '../access/pass.ts'
import { NoQuery } from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { beginCall } from '../client-call.ts'
import type { ClientCallSetup } from '../client-call.ts'
import type { CarriedCall } from '../mux/call-table.ts'
import type { ErrorCode } from '../../api/errors.ts'
import { HttpReply } from '../http-reply.ts'
import { bodyMayBeAbsent, noBody } from '../json-body.ts'
import { sendResult } from '../outcomes.ts'
import { beginRead } from '../read.ts'
import type { ReadSetup } from '../read.ts'
import type { Reply } from '../reply.ts'
import { problemsOfBodies, problemsOfCommands, problemsOfReads, routeSchema } from '../route-schema.ts'
import type { RouteNotes } from '../route-schema.ts'

type MethodAndPath = `${'GET' | 'POST' | 'DELETE'} /${string}`
type None = typeof NoQuery

/** A request that matches the schemas of its route. */
export interface Asked<Params extends TSchema, Query extends TSchema, Body extends TSchema> {
  readonly params: Static<Params>
  readonly query: Static<Query>
  readonly body: Static<Body>
  readonly headers: IncomingHttpHeaders
  readonly url: string
}

interface Route<Params extends TSchema, Query extends TSchema, Body extends TSchema> extends Pick<
  RouteNotes,
  'id' | 'summary' | 'answers' | 'idempotencyKey'
> {
  readonly needs: Needs<NoInfer<Asked<Params, Query, Body>>>
  readonly params?: Params
  readonly query?: Query
  readonly body?: Body
  /** The errors of this route, besides those that all of its kind have. */
  readonly problems?: readonly ErrorCode[]
  readonly bodyBytesMax?: number
  /** False if HEAD is not answered, because it would do all the work of a GET. */
  readonly hasHead?: boolean
}

interface Counted {
  /** The name of the call in metrics. */
  readonly metric: string
}

interface CommandRoute<Params extends TSchema, Query extends TSchema, Body extends TSchema>
  extends Route<Params, Query, Body>, Counted {
  /** Default: `sendResult`. */
  readonly send?: ClientCallSetup['send']
  /** May throw InvalidRequest. */
  readonly command: (asked: Asked<Params, Query, Body>, pass: Pass) => UnstampedCommand
}

interface ReadRoute<Params extends TSchema, Query extends TSchema, Body extends TSchema>
  extends Route<Params, Query, Body>, Counted, Pick<ReadSetup, 'isLong'> {
  /** Returns what makes the answer once the lock table may be read. May throw InvalidRequest. */
  readonly view: (asked: Asked<Params, Query, Body>, pass: Pass) => ReadSetup['view']
}

interface OtherRoute<Params extends TSchema, Query extends TSchema, Body extends TSchema> extends Route<
  Params,
  Query,
  Body
> {
  readonly answer: (reply: FastifyReply, asked: Asked<Params, Query, Body>, pass: Pass) => unknown
}

interface StreamRoute<Query extends TSchema> extends Route<None, Query, None> {
  /** May throw InvalidRequest. */
  readonly begin: (reply: Reply, asked: Asked<None, Query, None>, pass: Pass) => void
}

/** Adds the routes with one tag of the OpenAPI document. */
export class Routes {
  readonly #tag: RouteNotes['tag']
  readonly #app: App
  readonly #backend: Backend

  constructor(tag: RouteNotes['tag'], app: App, backend: Backend) {
    this.#tag = tag
    this.#app = app
    this.#backend = backend
  }

  /** A route that changes the lock table. */
  command<Params extends TSchema = None, Query extends TSchema = None, Body extends TSchema = None>(
    methodAndPath: MethodAndPath,
    route: CommandRoute<Params, Query, Body>,
  ): void {
    const { command: commandOf, metric, send = sendResult, problems = [] } = route
    const backend = this.#backend
    const meter = backend.metrics.meter(metric)
    this.#addCall(methodAndPath, { ...route, problems: [...problemsOfCommands, ...problems] }, (reply, asked, pass) => {
      const command = pass.sign(commandOf(asked, pass))
      const waitMs = command.kind === 'acquire' ? command.pollMs : 0
      beginCall(backend, reply, { command, pass, waitMs, meter, send })
    })
  }

  /** A route that reads the lock table. */
  read<Params extends TSchema = None, Query extends TSchema = None, Body extends TSchema = None>(
    methodAndPath: MethodAndPath,
    route: ReadRoute<Params, Query, Body>,
  ): void {
    const { view, metric, isLong, body, problems = [] } = route
    const backend = this.#backend
    const meter = backend.metrics.meter(metric)
    const all = [...(body === undefined ? [] : problemsOfBodies), ...problemsOfReads, ...problems]
    const begin = (reply: Reply, asked: Asked<Params, Query, Body>, pass: Pass): void => {
      const setup = { meter, stale: isStale(asked.query), view: view(asked, pass) }
      beginRead(backend, reply, isLong === undefined ? setup : { ...setup, isLong })
    }
    // On a connection for many calls a long answer would delay all that follow it.
    if (isLong === undefined) this.#addCall(methodAndPath, { ...route, problems: all }, begin)
    else
      this.#add(methodAndPath, { ...route, problems: all }, (reply, asked, caller) =>
        begin(new HttpReply(reply), asked, backend.gate.admit(caller, route, asked)),
      )
  }

  /** A route that begins as a read, and whose answer goes on. */
  stream<Query extends TSchema>(methodAndPath: MethodAndPath, route: StreamRoute<Query>): void {
    this.#addCall(methodAndPath, { ...route, problems: problemsOfReads, hasHead: false }, route.begin)
  }

  /** A route that answers by itself. */
  other<Params extends TSchema = None, Query extends TSchema = None, Body extends TSchema = None>(
    methodAndPath: MethodAndPath,
    route: OtherRoute<Params, Query, Body>,
  ): void {
    this.#add(methodAndPath, route, (reply, asked, caller) => {
      const pass = this.#backend.gate.admit(caller, route, asked)
      if (pass.isAct) recordWhenOver(reply, pass)
      return route.answer(reply, asked, pass)
    })
  }

  /** Adds a route whose calls can also be sent over a connection for many calls. */
  #addCall<Params extends TSchema, Query extends TSchema, Body extends TSchema>(
    methodAndPath: MethodAndPath,
    route: Route<Params, Query, Body>,
    begin: (reply: Reply, asked: Asked<Params, Query, Body>, pass: Pass) => void,
  ): void {
    const backend = this.#backend
    // The schemas have validated it, there as here.
    const carried: CarriedCall = (reply, checked, caller) => {
      const asked = checked as Asked<Params, Query, Body>
      backend.barrier.run(backend, reply, () => begin(reply, asked, backend.gate.admit(caller, route, asked)))
    }
    this.#add(methodAndPath, route, (reply, asked, caller) => carried(new HttpReply(reply), asked, caller), carried)
  }

  #add<Params extends TSchema, Query extends TSchema, Body extends TSchema>(
    methodAndPath: MethodAndPath,
    route: Route<Params, Query, Body>,
    answer: (reply: FastifyReply, asked: Asked<Params, Query, Body>, caller: Caller) => unknown,
    carried?: CarriedCall,
  ): void {
    const [method = '', url = ''] = methodAndPath.split(' ')
    const { params, query = NoQuery, body, problems = [], bodyBytesMax, hasHead = true } = route
    this.#app.route({
      method,
      url,
      schema: {
        ...routeSchema({ ...route, tag: this.#tag, problems: [...problemsOfOrigin(method), ...problems] }),
        ...(params === undefined ? {} : { params }),
        ...(body === undefined ? {} : { body }),
        querystring: query,
      },
      ...(bodyBytesMax === undefined ? {} : { bodyLimit: bodyBytesMax }),
      ...(method === 'GET' ? { exposeHeadRoute: hasHead } : {}),
      ...bodyRule(method, body),
      config: { needs: 'judged', ...(carried === undefined ? {} : { carried }) },
      // The schemas above have validated it.
      handler: (request: FastifyRequest, reply) => {
        const asked = request as Asked<Params, Query, Body>
        return answer(reply, asked, request.caller ?? anybodyAt(request.raw))
      },
    })
  }
}

/** Also if the caller hangs up, because what it has asked for may go ahead. */
function recordWhenOver(reply: FastifyReply, pass: Pass): void {
  const record = (): void => pass.recordAct(reply.problemCode ?? (reply.raw.writableEnded ? 'ok' : 'disconnected'))
  if (reply.raw.destroyed) record()
  else reply.raw.once('close', record)
}

/** Only calls that change something are refused to foreign pages (origin.ts). */
function problemsOfOrigin(method: string): readonly ErrorCode[] {
  return method === 'GET' ? [] : ['foreign_origin']
}

function isStale(query: unknown): boolean {
  return typeof query === 'object' && query !== null && 'consistency' in query && query.consistency === 'stale'
}

/** A body may be absent if all its fields are optional. */
function bodyRule(method: string, body: TSchema | undefined) {
  if (method === 'DELETE') return { preValidation: noBody }
  return body === undefined || 'required' in body ? {} : { preValidation: bodyMayBeAbsent }
}
