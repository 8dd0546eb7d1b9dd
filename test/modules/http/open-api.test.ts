import t from 'tap'
import { Value } from 'typebox/value'
import * as api from '../../../src/api/index.ts'
import { errorCodes, errorRows } from '../../../src/api/errors.ts'
import { acquire, ask, get, openSession, post } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
const { app, node } = member
const diskId = () => node.members[0]?.diskId
t.teardown(() => member[Symbol.asyncDispose]())

interface Operation {
  readonly operationId: string
  readonly summary: string
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly required?: boolean }[]
  readonly requestBody?: { readonly required: boolean }
  readonly responses: Readonly<
    Record<
      string,
      { readonly description: string; readonly headers?: object; readonly content?: Readonly<Record<string, unknown>> }
    >
  >
}

interface Document {
  readonly openapi: string
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> }
}

const document: Document = JSON.parse((await get(app, '/openapi.json')).text)
const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, operation]) => ({ name: `${method.toUpperCase()} ${path}`, path, operation })),
)

/** The named schema of a JSON request body or response. */
function schemaOf(message: object | undefined) {
  const { $ref } = Object(message).content['application/json'].schema
  return Object(document.components.schemas[$ref.split('/').at(-1)])
}

t.test('the OpenAPI document has exactly the routes of the API', (t) => {
  t.equal(document.openapi, '3.1.0')
  t.same(operations.map(({ name }) => name).sort(), [
    'DELETE /v1/jobs/{lock}',
    'DELETE /v1/locks/{lock}/requests/{requestId}',
    'DELETE /v1/partitions/{group}',
    'DELETE /v1/pauses',
    'DELETE /v1/sessions/{session}',
    'GET /healthz',
    'GET /metrics',
    'GET /readyz',
    'GET /v1/access',
    'GET /v1/backup',
    'GET /v1/calls',
    'GET /v1/cluster',
    'GET /v1/cluster/members/{id}/can-stop',
    'GET /v1/deadlocks',
    'GET /v1/events',
    'GET /v1/identities',
    'GET /v1/jobs',
    'GET /v1/jobs/{lock}',
    'GET /v1/locks',
    'GET /v1/locks/{lock}',
    'GET /v1/locks/{lock}/events',
    'GET /v1/locks/{lock}/requests/{requestId}',
    'GET /v1/notices',
    'GET /v1/partitions',
    'GET /v1/partitions/{group}',
    'GET /v1/pauses',
    'GET /v1/sessions',
    'GET /v1/sessions/{session}',
    'GET /v1/sessions/{session}/tokens',
    'GET /v1/usage',
    'POST /v1/access/remove',
    'POST /v1/access/replicate',
    'POST /v1/access/revoke',
    'POST /v1/cluster/finalize-upgrade',
    'POST /v1/cluster/members',
    'POST /v1/cluster/members/{id}/move',
    'POST /v1/cluster/members/{id}/remove',
    'POST /v1/cluster/members/{id}/replace',
    'POST /v1/cluster/quarantine/shorten',
    'POST /v1/cluster/transfer',
    'POST /v1/identities',
    'POST /v1/identities/{identity}',
    'POST /v1/identities/{identity}/keys',
    'POST /v1/identities/{identity}/rotate',
    'POST /v1/jobs/{lock}/next',
    'POST /v1/jobs/{lock}/retry',
    'POST /v1/jobs/{lock}/run-now',
    'POST /v1/jobs/{lock}/schedule',
    'POST /v1/locks/acquire',
    'POST /v1/locks/release',
    'POST /v1/locks/{lock}/acquire',
    'POST /v1/locks/{lock}/break',
    'POST /v1/locks/{lock}/check',
    'POST /v1/locks/{lock}/confirm',
    'POST /v1/locks/{lock}/downgrade',
    'POST /v1/locks/{lock}/proclaim',
    'POST /v1/locks/{lock}/release',
    'POST /v1/locks/{lock}/renew',
    'POST /v1/locks/{lock}/revoke',
    'POST /v1/partitions/{group}/heartbeat',
    'POST /v1/pauses',
    'POST /v1/sessions',
    'POST /v1/sessions/renew',
    'POST /v1/sessions/{session}/renew',
  ])
  t.end()
})

t.test('every error code is documented, with its meaning, on a route that can return it', (t) => {
  const described = operations.flatMap(({ operation }) =>
    Object.entries(operation.responses).map(([status, { description }]) => ({ status: Number(status), description })),
  )
  for (const code of errorCodes) {
    const { status, meaning } = errorRows[code]
    // This error is returned before a route is matched.
    if (code === 'method_not_allowed') continue
    t.ok(
      described.some(
        (response) => response.status === status && response.description.includes(`\`${code}\`: ${meaning}`),
      ),
      code,
    )
  }
  t.end()
})

t.test('the error codes are listed, but not as a closed enum', (t) => {
  const { code } = Object(document.components.schemas['Problem']).properties
  t.match(code, { type: 'string', 'x-extensible-enum': errorCodes })
  t.equal(code.enum, undefined)
  t.end()
})

t.test('all path parameters are declared, all references resolve, and all responses are described', (t) => {
  for (const { name, path, operation } of operations) {
    const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, parameter]) => String(parameter))
    const declared = (operation.parameters ?? []).filter((parameter) => parameter.in === 'path')
    t.same(declared.map((parameter) => parameter.name).sort(), inPath.sort(), name)
    t.ok(
      declared.every(({ required }) => required === true),
      name,
    )
    t.ok(operation.summary.length > 0, name)
    t.ok(
      Object.keys(operation.responses).some((status) => status === '101' || status.startsWith('2')),
      name,
    )
    t.ok(
      Object.values(operation.responses).every(({ description }) => description !== ''),
      name,
    )
  }
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g)].map(
    ([, schema]) => schema,
  )
  t.ok(references.length > 50)
  t.same(new Set(references), new Set(Object.keys(document.components.schemas)))
  t.end()
})

t.test('code generators find a name for every call, a type for every header, and portable patterns', (t) => {
  const ids = operations.map(({ operation }) => operation.operationId)
  t.equal(new Set(ids).size, operations.length)
  t.same(
    ids.filter((id) => !/^[a-z]+([A-Z][a-z]+)*$/.test(id)),
    [],
  )
  for (const { name, operation } of operations) {
    for (const { headers = {} } of Object.values(operation.responses)) {
      for (const header of Object.values(headers)) t.match(header, { schema: { type: /^(integer|string)$/ } }, name)
    }
  }
  const patterns = [...JSON.stringify(document).matchAll(/"pattern":("(?:[^"\\]|\\.)*")/g)].map(([, text]) =>
    String(text),
  )
  t.ok(patterns.length > 10)
  // Only classes of ASCII characters and counts: no `\\p`, no lookaround.
  t.same(
    patterns.filter((pattern) => !/^"\^\[[\w.@:-]+\](\{\d+(,\d+)?\})?\$"$/.test(pattern)),
    [],
  )
  t.end()
})

t.test('every object has a name, and every integer has 64 bits', (t) => {
  t.notMatch(JSON.stringify(document.paths), '"properties"')
  t.has(document.components.schemas, { Grant: { properties: { token: { format: 'int64' } } } })
  t.hasProps(document.components.schemas, ['Holder', 'Run'])
  const formats = new Set()
  JSON.stringify(document, (_key, value) => {
    if ([value?.type].flat().includes('integer')) formats.add(value.format)
    return value
  })
  t.same([...formats], ['int64'])
  t.end()
})

interface Field {
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
}

/** The fields of all named schemas. */
const fields = Object.entries(document.components.schemas).flatMap(([name, schema]) => {
  const { properties, required = [] } = Object(schema)
  return Object.entries<Field>(properties).map(([key, field]) => ({
    path: `${name}.${key}`,
    field,
    isOptionalInput: name.endsWith('Request') && !required.includes(key),
  }))
})

t.test('no field has a default, which would make it required in TypeScript', (t) => {
  t.same(
    fields.filter(({ field }) => 'default' in field).map(({ path }) => path),
    [],
  )
  t.end()
})

t.test('no enum has booleans, which would not compile in Java', (t) => {
  t.same(
    fields.filter(({ field }) => field.enum?.some((value) => typeof value === 'boolean')).map(({ path }) => path),
    [],
  )
  t.end()
})

t.test('an optional list or map of a request is nullable, so that Java does not send an empty one', (t) => {
  const collections = fields.filter(
    ({ field, isOptionalInput }) => isOptionalInput && /array|object/.test(String(field.type)),
  )
  t.ok(collections.some(({ path }) => path === 'SetIdentityRequest.hold'))
  for (const { path, field } of collections) t.match(field.type, { 1: 'null' }, path)
  t.end()
})

t.test('a 202 lacks a field that the 200 requires, so that a client cannot take it for a grant', (t) => {
  const waiting = operations.filter(({ operation }) => '202' in operation.responses)
  const missing = waiting.map(({ operation: { operationId, responses } }) => {
    const [granted, queued] = [200, 202].map((status) => schemaOf(responses[status]))
    return [operationId, granted.required.find((field: string) => !(field in queued.properties))]
  })
  t.same(Object.fromEntries(missing), { acquireLock: 'token', acquireLocks: 'locks' })
  t.end()
})

t.test('every example is valid, also with null in its nullable fields', async (t) => {
  await using fresh = await startOneMember()
  for (const { name, path, operation } of operations.filter(({ operation }) => operation.requestBody !== undefined)) {
    const { examples } = Object(operation.requestBody).content['application/json']
    const { properties } = schemaOf(operation.requestBody)
    const nullable = Object.keys(properties).filter((field) => [properties[field].type].flat().includes('null'))
    const nulls = Object.fromEntries(nullable.map((field) => [field, null]))
    t.not(Object.keys(examples).length, 0, `${name} has an example`)
    for (const [title, { value }] of Object.entries<{ value: object }>(examples)) {
      const url = path.replaceAll(
        /\{(\w+)\}/g,
        (_, parameter) => Object(operation.parameters?.find(({ name }) => name === parameter)).example,
      )
      // Waiting would only make the test slow.
      const noWait = 'waitMs' in value ? { waitMs: 1 } : {}
      const { body } = await post(fresh.app, url, { ...nulls, ...value, ...noWait })
      t.not(body['code'], 'invalid_request', `${name}, ${title}: ${String(body['detail'])}`)
    }
  }
})

t.test('the header Holdfast-Api is documented with its effect', (t) => {
  const { parameters } = document.paths['/v1/locks/{lock}']?.['get'] ?? {}
  t.match(
    parameters?.find(({ name }) => name === 'Holdfast-Api'),
    { in: 'header', description: /shows no fencing token/ },
  )
  t.end()
})

/** The descriptions of all parameters and schemas in the document that `isWanted` selects. */
function descriptionsOf(isWanted: (part: Record<string, unknown>) => boolean, part: unknown = document): string[] {
  if (typeof part !== 'object' || part === null) return []
  if (isWanted(Object(part))) return [String(Object(part).description)]
  return Object.values(part).flatMap((child) => descriptionsOf(isWanted, child))
}

t.test('the description of every lock name states its limits', async (t) => {
  const descriptions = descriptionsOf((part) => Object(part['schema'] ?? part).format === 'lock-name')
  t.ok(descriptions.length > 0)
  for (const description of new Set(descriptions)) t.match(description, /1 to 512 bytes of UTF-8 without control/)
})

t.test('the description of an idempotency key states its limits, and the header has no pattern', async (t) => {
  const limits = /1 to 128 letters, digits or `\._:-`.* at least 16 without a session/
  const headers = operations.flatMap(({ operation }) => operation.parameters ?? [])
  const keys = headers.filter(({ name }) => name === 'Idempotency-Key')
  t.equal(keys.length, 3)
  for (const key of keys) {
    t.match(key, { description: limits })
    t.strictSame(Object(key).schema, { type: 'string' })
  }
  t.match(schemaOf(document.paths['/v1/locks/{lock}/acquire']?.['post']?.requestBody).properties.requestId, {
    description: limits,
  })
})

t.test('the limit of a page is documented as an integer', (t) => {
  const { parameters = [] } = document.paths['/v1/locks']?.['get'] ?? {}
  const limit = parameters.find(({ name }) => name === 'limit')
  t.match(limit, { required: false, schema: { type: 'integer', minimum: 1, maximum: 1000, default: 100 } })
  t.end()
})

t.test('a body is required exactly where one of its fields is', (t) => {
  const required = operations
    .filter(({ operation }) => operation.requestBody?.required === true)
    .map(({ path }) => path)
  t.same(required.sort(), [
    '/v1/access/remove',
    '/v1/access/revoke',
    '/v1/cluster/members',
    '/v1/cluster/members/{id}/move',
    '/v1/cluster/members/{id}/replace',
    '/v1/cluster/quarantine/shorten',
    '/v1/identities',
    '/v1/jobs/{lock}/next',
    '/v1/jobs/{lock}/schedule',
    '/v1/locks/acquire',
    '/v1/locks/release',
    '/v1/locks/{lock}/check',
    '/v1/locks/{lock}/confirm',
    '/v1/locks/{lock}/downgrade',
    '/v1/locks/{lock}/proclaim',
    '/v1/locks/{lock}/release',
    '/v1/locks/{lock}/renew',
    '/v1/partitions/{group}/heartbeat',
    '/v1/pauses',
    '/v1/sessions/renew',
  ])
  t.end()
})

t.test('responses match their documented schemas', async (t) => {
  const session = await openSession(app, { name: 'n', metadata: { a: 1 } })
  const granted = await acquire(app, 'a', { session })
  const waiting = await acquire(app, 'a', { session, requestId: 'w', waitMs: 1000, pollMs: 0 })
  const answers = [
    [api.Grant, granted],
    [api.QueuePosition, waiting],
    [api.Problem, await acquire(app, 'a')],
    [api.LockView, await get(app, '/v1/locks/a')],
    [api.LocksView, await get(app, '/v1/locks?consistency=stale')],
    [api.SessionView, await get(app, `/v1/sessions/${session}`)],
    [api.SessionsView, await get(app, '/v1/sessions?limit=1')],
    [api.RequestView, await get(app, `/v1/locks/a/requests/w?session=${session}`)],
    [api.CheckResponse, await post(app, '/v1/locks/a/check', { token: granted.body.token })],
    [api.ReleaseResponse, await post(app, '/v1/locks/a/release', { token: granted.body.token })],
    [api.OpenSessionResponse, await post(app, `/v1/sessions/${session}/renew`)],
    [api.RenewSessionsResponse, await post(app, '/v1/sessions/renew', { sessions: [session, 's-99'] })],
    [api.ClusterView, await get(app, '/v1/cluster')],
    [api.FinalizeResponse, await post(app, '/v1/cluster/finalize-upgrade', {})],
    [api.TransferResponse, await post(app, '/v1/cluster/transfer', { to: 'n1' })],
    [api.ReplaceResponse, await post(app, '/v1/cluster/members/n1/replace', { incarnation: diskId() })],
    [api.CancelResponse, await ask(app, { method: 'DELETE', url: `/v1/locks/a/requests/w?session=${session}` })],
    [api.Readiness, await get(app, '/readyz')],
    [api.Health, await get(app, '/healthz')],
  ] as const
  for (const [schema, { text, body }] of answers) t.ok(Value.Check(schema, body), text)
})

t.test('a response without a body declares no content', async (t) => {
  const bodiless = operations.flatMap(({ operation: { responses } }) => responses['204'] ?? responses['101'] ?? [])
  t.same(
    bodiless.map((response) => Object.keys(response).sort().join()),
    Array(4).fill('description,headers'),
  )
})

t.test('the API page sends its requests under the path prefix of a proxy', async (t) => {
  const prefix = 'https://gateway.example/locks'
  const script = '/docs/static/swagger-initializer.js'
  const [, relative = ''] = /new URL\('(.*?)'/.exec((await get(app, script)).text) ?? []
  const address = new URL(relative, prefix + script).href
  const { servers, paths } = JSON.parse((await get(app, address.slice(prefix.length))).text)
  t.equal(new URL(servers[0].url, address).href, `${prefix}/`)
  t.strictSame(Object.keys(paths), Object.keys(document.paths))
  t.match((await get(app, '/openapi.json')).body, { servers: [{ url: '/' }] }, 'generators get the root')
})

t.test('the document can be read at /docs', async (t) => {
  const { status, text, headers } = await get(app, '/docs/')
  t.equal(status, 200)
  t.match(text, /swagger/)
  t.match(headers['holdfast-index'], /^\d+$/)
  t.equal((await get(app, '/docs/json')).body['openapi'], '3.1.0')
})

t.test('/docs has the document as JSON and as YAML', async (t) => {
  t.equal((await app.inject('/docs/json')).body, (await app.inject('/openapi.json')).body)
  const { headers, body } = await app.inject('/docs/yaml')
  t.equal(headers['content-type'], 'application/x-yaml')
  t.match(body, /^openapi: 3\.1\.0\n[^]*operationId: acquireLock/)
})

t.test('the page finds its files from each of its paths', async (t) => {
  for (const path of ['/docs', '/docs/', '/docs?a=b', '/docs/?a=b', '/docs/static/']) {
    const links = [...(await app.inject(path)).body.matchAll(/(?:href|src)="(.+?)"/g)]
    t.ok(links.length >= 5, path)
    for (const [, link = ''] of links) {
      // The console is served only to a browser.
      const request = { url: new URL(link, `http://node${path}`).pathname, headers: { accept: 'text/html' } }
      t.equal((await app.inject(request)).statusCode, 200, `${link} in ${path}`)
    }
  }
  t.has(await app.inject('/docs/static/index.html'), { statusCode: 302, headers: { location: '../' } })
})

t.test('/docs/static has the files of the page, and nothing of the directories above it', async (t) => {
  const scripts = ['ui-bundle', 'ui-standalone-preset', 'initializer'].map((name) => `swagger-${name}.js`)
  for (const [type, names] of [
    [/^\w+\/javascript/, scripts],
    [/^text\/css/, ['swagger-ui.css', 'index.css']],
    [/^image\/svg/, ['logo.svg']],
  ] as const)
    for (const name of names) {
      const { statusCode, headers } = await app.inject(`/docs/static/${name}`)
      t.match({ statusCode, type: headers['content-type'] }, { statusCode: 200, type }, name)
    }
  t.match(await get(app, '/docs/static/nothing.js'), { status: 404, body: { code: 'not_found' } })
  t.match((await app.inject('/docs/static/..%2Fnode%2Fstart.js')).json(), { code: /^(not_found|invalid_request)$/ })
})

t.test('all headers are documented, and everything but /metrics and backups is JSON', (t) => {
  const answers = operations.flatMap(({ name, operation }) =>
    Object.entries(operation.responses).map(([status, response]) => ({ name: `${name} ${status}`, ...response })),
  )
  for (const { name, headers } of answers) {
    t.same(Object.keys(headers ?? {}).slice(0, 3), ['Holdfast-Index', 'Holdfast-Cluster', 'Holdfast-Leader'], name)
  }
  const retried = answers.filter(({ headers }) => 'Retry-After' in (headers ?? {}))
  t.ok(retried.length > 0 && retried.every(({ name }) => name.endsWith(' 503')))
  const keyed = operations.filter(({ operation }) =>
    operation.parameters?.some((parameter) => parameter.name === 'Idempotency-Key' && parameter.in === 'header'),
  )
  t.same(keyed.map(({ name }) => name).sort(), [
    'POST /v1/locks/acquire',
    'POST /v1/locks/{lock}/acquire',
    'POST /v1/sessions',
  ])
  const text = answers.filter(({ content }) => 'text/plain' in (content ?? {}))
  t.same(
    text.map(({ name }) => name),
    ['GET /metrics 200'],
  )
  const bytes = answers.filter(({ content }) => 'application/octet-stream' in (content ?? {}))
  t.same(
    bytes.map(({ name }) => name),
    ['GET /v1/backup 200'],
  )
  t.end()
})

t.test('no parameter asks for the encoding that the tools which read this document add by themselves', async (t) => {
  const parameters = operations.flatMap(({ operation }) => operation.parameters ?? [])
  t.ok(parameters.some((parameter) => parameter.in === 'path'))
  t.same(
    parameters.filter((parameter) => /percent-encode|%2F/i.test(JSON.stringify(parameter))),
    [],
  )
})
