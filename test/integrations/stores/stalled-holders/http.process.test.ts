// Stalls the callers of a guarded HTTP service: the example of the manual, and its variant for Express.
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import express from 'express'
import t from 'tap'
import type { Test } from 'tap'
import { expressFencing, memoryTokens } from '../../../../src/guard/index.ts'
import { fromRoot } from '../../../support/checkout.ts'
import { printedCode } from '../../../support/docs/printed.ts'
import type { Adapter, Increment, Outcome } from './adapter.ts'
import { findViolation, judgeGuards } from './suite.ts'

const example = printedCode({ page: 'docs/guides/fencing.md', heading: 'HTTP services', language: 'js' })
const middleware = printedCode({ page: 'docs/guides/fencing.md', heading: 'HTTP services', language: 'ts' })

async function startFastify(t: Test, source: string): Promise<string> {
  const directory = mkdtempSync(join(fromRoot(''), 'http-example-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'service.js')
  writeFileSync(file, source.replace(/^\/\/ The new holder reads.*/ms, 'export { app }'))
  const { app } = await import(pathToFileURL(file).href)
  t.teardown(() => app.close())
  return app.listen({ host: '127.0.0.1', port: 0 })
}

async function startExpress(t: Test, mounting: string): Promise<string> {
  const orders = new Map<unknown, unknown>()
  const resource = ({ params }: express.Request): string => `orders/${String(params['order'])}`
  const app = express()
  const scope = { app, express, expressFencing, tokens: memoryTokens(), resource }
  compileFunction(mounting, Object.keys(scope))(...Object.values(scope))
  app.get('/orders/:order', ({ params }, response) => void response.json(orders.get(params.order) ?? { total: 0 }))
  app.put('/orders/:order', ({ params, body }, response) => {
    orders.set(params.order, body)
    response.end()
  })
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Sends a request, with a step before its headers and one before its body. Returns null if the token is stale. */
async function send(origin: string, { resource, token, step }: Increment, body?: object): Promise<string | null> {
  await step()
  const headers = {
    'fencing-token': token,
    ...(body && { 'content-type': 'application/json', expect: '100-continue' }),
  }
  const call = request(`${origin}/orders/${resource}`, { method: body ? 'PUT' : 'GET', headers, agent: false })
  const responded = once(call, 'response')
  if (body) await once(call, 'continue').then(step)
  call.end(JSON.stringify(body))
  const [response] = (await responded) as [IncomingMessage]
  const content = await text(response)
  if (response.statusCode === 412) return null
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${content}`)
  return content
}

function caller(name: string, origin: string): Adapter {
  async function increment(turn: Increment): Promise<Outcome> {
    const order = await send(origin, turn)
    if (order === null) return 'stale'
    const saved = await send(origin, turn, { total: JSON.parse(order).total + turn.amount })
    return saved === null ? 'stale' : 'acknowledged'
  }
  async function readCounter(resource: string): Promise<number> {
    const reader = { resource, token: Number.MAX_SAFE_INTEGER, amount: 0, step: async () => {} }
    return JSON.parse(String(await send(origin, reader))).total
  }
  return { name, blocksForMs: 0, openHolder: async () => ({ increment }), readCounter }
}

t.test('the services of the manual lose no update', async (t) => {
  await judgeGuards(t, [
    caller('the Fastify example', await startFastify(t, example)),
    caller('Express', await startExpress(t, middleware)),
  ])
})

t.test('a service that exempts every GET loses an update', async (t) => {
  const exempting = example.replace(
    'resource: (request) =>',
    "resource: (request) => request.method === 'GET' ? null :",
  )
  t.match(await findViolation(t, caller('Fastify', await startFastify(t, exempting))), /^acknowledged 110, stored 100/)
})

t.test('an Express service that checks the token before it has the body loses an update', async (t) => {
  const origin = await startExpress(t, middleware.replace(/(express\.json\(\)), (.*)\)/, '$2, $1)'))
  t.match(await findViolation(t, caller('Express', origin)), /^acknowledged 110, stored 100/)
})

t.test('an Express service that guards only its writes loses an update', async (t) => {
  const origin = await startExpress(t, middleware.replace('app.use', 'app.put'))
  t.match(await findViolation(t, caller('Express', origin)), /^acknowledged 110, stored 100/)
})
