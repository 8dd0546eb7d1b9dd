// Checks authorization for every route in the OpenAPI document, so that new routes are covered automatically.
import t from 'tap'
import { permissionNames } from '../../../../src/access/permissions.ts'
import type { Permission } from '../../../../src/access/permissions.ts'
import { eventually } from '../../../support/http/calling.ts'
import type { Asked } from '../../../support/http/calling.ts'
import { LineClient } from '../mux/line-client.ts'
import { startGuarded } from '../../../support/http/guarded.ts'

interface Schema {
  readonly $ref?: string
  readonly type?: string
  readonly enum?: readonly unknown[]
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly minItems?: number
  readonly minimum?: number
}

interface Operation {
  readonly operationId: string
  readonly 'x-right'?: Permission
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly required?: boolean }[]
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> }
}

/** Returns a minimal value that matches the schema. */
function sampleOf(schema: Schema = {}, name = '', place = 0): unknown {
  if (schema.$ref !== undefined) return sampleOf(components.schemas[schema.$ref.split('/').at(-1) ?? ''], name, place)
  const { type, required = [], properties = {}, items, minItems = 1, minimum = 1 } = schema
  if (type === 'object') return Object.fromEntries(required.map((each) => [each, sampleOf(properties[each], each)]))
  if (type === 'array') return Array.from({ length: minItems }, (_, at) => sampleOf(items, name, at))
  if (type === 'integer') return minimum
  if (name === 'dueAt') return '2030-01-01T00:00:00Z'
  return schema.enum?.[0] ?? (/address/i.test(name) ? 'nobody.test:1' : String(place).repeat(32))
}

function requiredQuery(parameters: Operation['parameters'] = []): string {
  const required = parameters.filter((each) => each.in === 'query' && each.required === true)
  return required.length === 0 ? '' : `?${required.map(({ name }) => `${name}=x`).join('&')}`
}

const cluster = await startGuarded(t, {
  nothing: {},
  read: { read: ['*'] },
  hold: { hold: ['*'] },
  operate: { operate: ['*'] },
  administer: { administer: true },
  elsewhere: { operate: ['elsewhere/'] },
})
const {
  paths,
  components,
}: { paths: Record<string, Record<string, Operation>>; components: { schemas: Record<string, Schema> } } = JSON.parse(
  (await cluster.using(null).get('/openapi.json')).text,
)
const routes = Object.entries(paths).flatMap(([template, methods]) =>
  Object.entries(methods).map(([method, { operationId, parameters, requestBody, 'x-right': right }]) => ({
    ...{ operationId, right, template },
    method: method.toUpperCase() as Asked['method'],
    path: template.replaceAll(/\{\w+\}/g, 'x') + requiredQuery(parameters),
    body: requestBody && sampleOf(requestBody.content['application/json']?.schema),
  })),
)

t.test('only these routes need no permission', async (t) => {
  const open = routes.filter(({ right }) => right === undefined).map(({ path }) => path)
  t.same(open.sort(), ['/healthz', '/readyz', '/v1/access', '/v1/calls', '/v1/cluster/members/x/can-stop'])
})

t.test(
  'every other route is denied without a key, with the next lower permission, and with a permission on other locks',
  async (t) => {
    for (const { operationId, right, template, method, path, body } of routes) {
      if (right === undefined) continue
      const below = permissionNames[permissionNames.indexOf(right) - 1] ?? 'nothing'
      t.equal((await cluster.using(null).call(method, path, body)).body.code, 'unauthenticated', operationId)
      t.equal((await cluster.as(below).call(method, path, body)).body.code, 'forbidden', operationId)
      t.match(cluster.acts.at(-1), { identity: below, act: operationId, outcome: 'forbidden' })
      if (/\{lock\}|"locks?"|scope/.test(template + path + JSON.stringify(body)))
        t.equal((await cluster.as('elsewhere').call(method, path, body)).body.code, 'forbidden', operationId)
      if (method !== 'GET' && operationId !== 'checkToken') t.not(right, 'read', `${operationId} changes something`)
      if (method !== 'GET' && path.startsWith('/v1/cluster')) t.equal(right, 'administer', operationId)
    }
  },
)

t.test('a multiplexed connection does not bypass authorization', async (t) => {
  for (const [key, code] of [
    [undefined, 'unauthenticated'],
    [cluster.keys.nothing, 'forbidden'],
  ]) {
    const lines = await LineClient.to(t, cluster.app, key)
    lines.send(...routes.map(({ method, path, body }, id) => ({ id, method, path, body })))
    const answers = await Promise.all(routes.map((_, id) => lines.answer(id)))
    const [ping] = answers.splice(
      routes.findIndex(({ path }) => path === '/readyz'),
      1,
    )
    t.equal(ping?.status, 200, 'readiness needs no permission, as over plain HTTP')
    const carried = answers.filter(
      ({ body }) => body?.detail?.includes('not available on a multiplexed connection') !== true,
    )
    t.same([...new Set(carried.map(({ body }) => body?.code))], [code])
  }
})

t.test('every route for operators and administrators is written to the audit log', async (t) => {
  for (const { operationId, right, method, path, body } of routes) {
    if (right !== 'operate' && right !== 'administer') continue
    const answer = await cluster.as(right).call(method, path, body)
    t.notOk([401, 403].includes(answer.status), operationId)
    const act = await eventually(
      () =>
        cluster.acts.find(
          ({ act, identity, outcome }) => act === operationId && identity === right && outcome !== 'started',
        ) ?? null,
    )
    t.match(act, { time: /^\d{4}-.*Z$/, address: '127.0.0.1', outcome: answer.body.code ?? 'ok' }, operationId)
  }
})
