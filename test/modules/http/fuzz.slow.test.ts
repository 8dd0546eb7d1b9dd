// Fuzzes every operation of the API with random requests, and the server with random bytes. Every response must be a
// documented one.
import { fc } from '../../support/fast-check.ts'
import { runCount } from '../../support/run-count.ts'
import { Ajv } from 'ajv'
import t from 'tap'
import type { Test } from 'tap'
import { errorRows } from '../../../src/api/errors.ts'
import { responseSchemas, routes } from '../../../src/http/routes.ts'
import type { Route } from '../../../src/http/routes.ts'
import type { App } from '../../../src/http/server.ts'
import * as operations from '../../../src/service/operations/index.ts'
import { ask, get, openSession, tokenOf } from '../../support/http/calling.ts'
import type { Answer, Asked } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { encode, mostly, requestsFor } from './random-requests.ts'
import type { FieldValues } from './random-requests.ts'
import { connectTo } from '../../support/http/raw-connection.ts'

t.setTimeout(240_000)

const knownCodes: ReadonlyMap<string, number> = new Map(
  Object.entries(errorRows).map(([code, { status }]) => [code, status]),
)

/** Starts a member without a network. `check` throws if a response is undocumented or an internal error. */
async function start(t: Test): Promise<{ app: App; check: (answer: Answer, request: Pick<Asked, 'method'>) => void }> {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const cluster = member.node.bootstrapRecord?.clusterId
  return { app: member.app, check: (answer, { method }) => checkResponse(answer, method, cluster) }
}

function checkResponse({ status, body, text, headers }: Answer, method: string, cluster: unknown): void {
  const say = `${status} ${text}`
  if (!/^\d+$/.test(String(headers['holdfast-index']))) throw new Error(`no Holdfast-Index: ${say}`)
  if (headers['holdfast-cluster'] !== cluster) throw new Error(`no Holdfast-Cluster: ${say}`)
  if (status < 400) return
  if (headers['content-type'] !== 'application/problem+json; charset=utf-8') throw new Error(`no problem: ${say}`)
  if (method === 'HEAD') return
  if (body['status'] !== status || knownCodes.get(body.code ?? '') !== status) throw new Error(`not documented: ${say}`)
  if (body.code === 'internal') throw new Error(`a bug: ${say}`)
}

const ajv = new Ajv({ strict: false, validateFormats: false })

/** A success must match its schema. An error that a valid path can cause must be listed for the operation. */
function checkContract(route: Route, { status, body, text, headers }: Answer, listed: ReadonlySet<string>): void {
  const schema = responseSchemas(route)[status]
  const say = `${route.operation.name}: ${status} ${text}`
  const isJson = String(headers['content-type']).startsWith('application/json')
  if (status < 400 && schema === undefined) throw new Error(`an undocumented status: ${say}`)
  if (schema !== undefined && isJson && !ajv.validate(schema, body)) throw new Error(`${ajv.errorsText()}: ${say}`)
  if (![404, 405, 415].includes(status) && !listed.has(`${route.operation.name} ${status}`))
    throw new Error(`not in the OpenAPI document: ${say}`)
}

/** Each operation's name with each of its statuses in the OpenAPI document. */
async function listedStatuses(app: App): Promise<ReadonlySet<string>> {
  const paths: Record<string, { operationId: string; responses: object }>[] = Object.values(
    Object((await get(app, '/openapi.json')).body['paths']),
  )
  const described = paths.flatMap((methods) => Object.values(methods))
  return new Set(
    described.flatMap(({ operationId, responses }) =>
      Object.keys(responses).map((status) => `${operationId} ${status}`),
    ),
  )
}

// Valid waits are short, so that every call ends soon.
const waitMs = fc.constantFrom(0, 1, 20)

/** What the responses so far have created. Names change with the round, because most locks are never released. */
interface Created {
  readonly sessions: string[]
  readonly tokens: number[]
  round: number
}

function fieldValues(created: Created): FieldValues {
  const member = fc.constantFrom('n1', 'n9')
  const recent = (values: readonly unknown[]) => fc.nat(2).map((age) => values.at(-1 - age) ?? values[0])
  return {
    lock: fc.constantFrom('a', 'a/b').map((name) => `${name}${created.round >> 1}`),
    session: mostly(recent(created.sessions), fc.constantFrom('s-999', 's-1', 'x', 's-0'), 5),
    requestId: mostly(
      fc.nat(8).map((n) => `r-0123456789abcdef-${created.round >> 1}-${n}`),
      fc.constant('short'),
      10,
    ),
    token: recent(created.tokens),
    ...{ waitMs, pollMs: waitMs, id: member, to: member },
    address: fc.constant('n9.invalid:7200'),
    cron: fc.constantFrom('@daily', '*/5 * * * *', 'a'),
    cursor: fc.constantFrom('bDph', 'czox', 'cjox', 'x'),
  }
}

/** A stream never ends by itself, so only its head is read. */
async function inject(app: App, request: Asked): Promise<Answer> {
  const { method, url, headers = {} } = request
  if (method !== 'GET' || !/^\/v1\/(?:events|notices)/.test(url)) return ask(app, request)
  const response = await app.inject({ method, url, headers, payloadAsStream: true })
  const stream = response.stream()
  const text = response.statusCode === 200 ? '' : Buffer.concat(await stream.toArray()).toString()
  response.raw.res.destroy()
  return { status: response.statusCode, headers: response.headers, text, body: text === '' ? {} : JSON.parse(text) }
}

const oddHeaders = fc.record(
  {
    'content-type': fc.constantFrom(
      'text/plain',
      'application/json; charset=latin1',
      ';',
      'multipart/form-data; boundary=x',
    ),
    'idempotency-key': fc.oneof(fc.string({ maxLength: 140 }), fc.constant('"r-0123456789abcdef"')),
    accept: fc.constantFrom('text/html', '*/*'),
    'accept-version': fc.constant('2.0'),
    'x-http-method-override': fc.constant('DELETE'),
  },
  { requiredKeys: [] },
)
const otherMethods = fc.constantFrom<Asked['method']>('PUT', 'PATCH', 'HEAD', 'OPTIONS', 'DELETE', 'GET')

interface RandomRequest {
  /** Null if the request has another method or path than its operation. */
  readonly operation: string | null
  readonly request: Asked
}

function anyRequest(known: FieldValues): fc.Arbitrary<RandomRequest> {
  const choice = (route: Route, weight: number, forced: readonly string[] = []) => ({
    weight,
    arbitrary: fc
      .tuple(requestsFor(route, known, forced), mostly(fc.constant({}), oddHeaders, 8))
      .map(([request, headers]) => ({ operation: route.operation.name, request: { ...request, headers } })),
  })
  // Grants, waiters and sessions give the other operations something to act on.
  const acquires = routes.filter(({ operation }) => operation === operations.acquireLock)
  const routed = fc.oneof(
    ...routes.map((route) => choice(route, route.operation.requires?.permission === 'hold' ? 2 : 1)),
    ...acquires.flatMap((route) => [choice(route, 6), choice(route, 16, ['requestId', 'waitMs', 'pollMs'])]),
  )
  const change = fc.oneof(
    otherMethods.map((method) => ({ method })),
    fc.string({ maxLength: 40 }).map((text) => ({ url: `/${encode(text)}` })),
    fc.constant({ url: '/openapi.json' }),
  )
  const stray = fc
    .tuple(routed, change)
    .map(([{ request }, other]) => ({ operation: null, request: { ...request, ...other } }))
  return mostly(routed, stray, 10)
}

t.test('every random request for any operation gets a documented response', async (t) => {
  const { app, check } = await start(t)
  const listed = await listedStatuses(app)
  const created: Created = { sessions: [await openSession(app)], tokens: [1], round: 0 }
  const statuses = new Set<number>()
  const unreached = new Set(Object.values(operations).map(({ name }) => name))
  const batch = fc.array(anyRequest(fieldValues(created)), { minLength: 10, maxLength: 40, size: 'max' })
  const call = async ({ operation, request }: RandomRequest): Promise<void> => {
    const answer = await inject(app, request)
    check(answer, request)
    statuses.add(answer.status)
    if (answer.status === 201) created.sessions.push(String(answer.body.session))
    if (answer.status === 200 && operation === 'acquireLock') created.tokens.push(tokenOf(answer))
    const route = routes.find((each) => each.operation.name === operation)
    // The sender removes the segments `.` and `..` from a path, so such a request reaches another route.
    if (route === undefined || /^[^?]*\/\.\.?([/?]|$)/.test(request.url)) return
    checkContract(route, answer, listed)
    if (![400, 405, 415].includes(answer.status)) unreached.delete(route.operation.name)
  }
  // A change of the cluster waits for seconds for other members, so the next batch does not wait for it.
  const slow: Promise<void>[] = []
  const callSoon = (each: RandomRequest): Promise<void> | number =>
    each.request.url.startsWith('/v1/cluster/')
      ? slow.push(call(each).catch((error) => void t.error(error)))
      : call(each)
  await fc.assert(
    fc.property(batch, async (requests) => {
      created.round++
      await Promise.all(requests.map(async (each) => callSoon(each)))
    }),
    { numRuns: 150 },
  )
  await Promise.all(slow)
  // If validation rejected all requests, this test would find nothing.
  t.same([...unreached], [], 'every operation accepted a request')
  for (const status of [200, 201, 202, 204, 400, 404, 405, 409, 410, 412, 415, 422, 423])
    t.ok(statuses.has(status), `${status} was among the responses`)
  t.equal((await get(app, '/readyz')).status, 200)
})

t.test('random bytes get a documented response or none', async (t) => {
  const { app, check } = await start(t)
  const send = await connectTo(app, 100)
  const valid = Buffer.from(
    'POST /v1/locks/a/acquire HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}',
  )
  const damaged = fc
    .array(fc.record({ at: fc.nat(valid.length - 1), byte: fc.nat(255), cut: fc.constantFrom(0, 0, 0, 1, 5) }), {
      minLength: 1,
      maxLength: 4,
    })
    .map((edits) =>
      edits.reduce(
        (bytes, { at, byte, cut }) =>
          Buffer.concat([bytes.subarray(0, at), Buffer.from([byte]), bytes.subarray(at + cut)]),
        valid,
      ),
    )
  const bytes = fc.oneof(
    { weight: 3, arbitrary: damaged },
    { weight: 1, arbitrary: fc.uint8Array({ minLength: 1, maxLength: 300 }).map((array) => Buffer.from(array)) },
  )
  let answered = 0
  await fc.assert(
    fc.property(bytes, async (sent) => {
      const answer = await send(Buffer.concat([sent, Buffer.from('\r\n\r\n\r\n')]))
      // The server waits for the rest of an incomplete request.
      if (Number.isNaN(answer.status)) return
      answered++
      check(answer, { method: sent.toString('latin1').startsWith('HEAD') ? 'HEAD' : 'POST' })
    }),
    { numRuns: runCount(300) },
  )
  t.ok(answered > runCount(100), `${answered} were answered`)
  t.equal((await get(app, '/readyz')).status, 200)
})

t.test('malformed and unusual request headers get documented responses', async (t) => {
  const { app, check } = await start(t)
  const send = await connectTo(app)
  const end = 'connection: close\r\n\r\n'
  const cases: readonly (readonly [status: number, text: string])[] = [
    [400, `FOO / HTTP/1.1\r\nhost: x\r\n${end}`],
    [400, `GET /v1/locks/\u00e9 HTTP/1.1\r\nhost: x\r\n${end}`],
    [400, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'],
    [413, `GET /v1/locks/a HTTP/1.1\r\nx: ${'x'.repeat(20_000)}\r\n${end}`],
    [404, `OPTIONS * HTTP/1.1\r\nhost: x\r\n${end}`],
    [405, `PROPFIND /v1/locks HTTP/1.1\r\nhost: x\r\n${end}`],
    [404, `PROPFIND /v1/nothing HTTP/1.1\r\nhost: x\r\n${end}`],
    [200, `GET /v1/locks/a HTTP/1.1\r\n${end}`],
    [200, 'GET /v1/locks/a HTTP/1.0\r\n\r\n'],
    [200, `POST /v1/locks/expecting/acquire HTTP/1.1\r\nhost: x\r\nexpect: a-miracle\r\n${end}`],
    [200, `GET /v1/locks/a HTTP/1.1\r\nhost: x\r\nconnection: close, upgrade\r\nupgrade: websocket\r\n\r\n`],
  ]
  for (const [status, text] of cases) {
    const answer = await send(Buffer.from(text))
    t.equal(answer.status, status, text.slice(0, 40))
    check(answer, { method: 'GET' })
  }
})
