// Tests the Fastify plugin and the Express middleware in the real frameworks: first common rules, then the differences.
import t from 'tap'
import { once } from 'node:events'
import { createServer, request as httpRequest } from 'node:http'
import type { RequestListener } from 'node:http'
import express from 'express'
import type { Request } from 'express'
import fastify from 'fastify'
import type { FastifyRequest } from 'fastify'
import { expressFencing, fastifyFencing, fencingOf, memoryTokens } from '../../../src/guard/index.ts'
import type { HighestTokens, RequestWithHeaders } from '../../../src/guard/index.ts'

interface TestResponse {
  readonly status: number
  readonly type: string | undefined
  readonly body: unknown
}

type Send = (call: { method?: string; path: string; token?: string | string[] }) => Promise<TestResponse>

interface TestServer {
  readonly ask: Send
  readonly close: () => Promise<void>
}

/** The path names the resource. `/free` is not guarded, and `/broken` causes an error. */
function resourceOf({ url }: RequestWithHeaders & { readonly url?: string }): string | null {
  if (url === '/broken') throw new Error('no name')
  return url === '/free' ? null : `row ${url ?? ''}`
}

async function serveFastify(tokens: HighestTokens): Promise<TestServer> {
  const app = fastify()
  await app.register(fastifyFencing({ tokens, resource: resourceOf }))
  app.post('/free', () => ({ unguarded: true }))
  app.post('/*', async (request) => {
    const { resource, token } = fencingOf(request)
    return { resource, token }
  })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const address = app.server.address()
  return { ask: senderFor(address), close: () => app.close() }
}

async function serveExpress(tokens: HighestTokens): Promise<TestServer> {
  const app = express()
  // In any other environment Express prints errors to stderr.
  app.set('env', 'test')
  app.use(expressFencing({ tokens, resource: resourceOf }))
  app.post('/free', (_, response) => void response.json({ unguarded: true }))
  app.use((request, response) => {
    const { resource, token } = fencingOf(request)
    response.json({ resource, token })
  })
  return listen(app)
}

async function listen(listener: RequestListener): Promise<TestServer> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    ask: senderFor(server.address()),
    close: async () => {
      server.close()
      server.closeAllConnections()
      await once(server, 'close')
    },
  }
}

function senderFor(address: unknown): Send {
  const port = typeof address === 'object' && address !== null && 'port' in address ? Number(address.port) : 0
  return async ({ method = 'POST', path, token }) => {
    const headers = token === undefined ? {} : { 'Fencing-Token': token }
    const asked = httpRequest({ host: '127.0.0.1', port, method, path, headers, agent: false }).end()
    const [response] = await once(asked, 'response')
    let text = ''
    for await (const chunk of response) text += String(chunk)
    const isJson = String(response.headers['content-type']).includes('json')
    return {
      status: response.statusCode,
      type: response.headers['content-type'],
      body: isJson ? JSON.parse(text) : text,
    }
  }
}

const frameworks = { fastify: serveFastify, express: serveExpress }
for (const [name, serve] of Object.entries(frameworks)) {
  t.test(`${name}: a stale token is rejected with 412 and the highest token of the resource`, async (t) => {
    const { ask, close } = await serve(memoryTokens())
    t.teardown(close)
    t.match(await ask({ path: '/a', token: '34' }), { status: 200, body: { resource: 'row /a', token: 34 } })
    t.match(await ask({ path: '/a', token: '34' }), { status: 200 })
    const stale = await ask({ path: '/a', token: '33' })
    t.equal(stale.type, 'application/problem+json; charset=utf-8')
    t.match(stale, {
      status: 412,
      body: { type: 'urn:holdfast:error:token_stale', status: 412, code: 'token_stale', token: 33, highest: 34 },
    })
    t.match(await ask({ path: '/b', token: '33' }), { status: 200 })
  })

  t.test(`${name}: a missing token is rejected with 428, and a malformed one with 400`, async (t) => {
    const { ask, close } = await serve(memoryTokens())
    t.teardown(close)
    t.match(await ask({ path: '/a' }), {
      status: 428,
      body: { code: 'token_required', detail: /Fencing-Token/ },
    })
    const malformed = ['', '0', '-1', '+1', '01', '1.0', '1e3', '0x10', '"7"', '9007199254740992', '99999999999999999']
    for (const token of [...malformed, 'seven', '7, 8', ['7', '8'], '7 8', '７']) {
      const sent = typeof token === 'string' ? Buffer.from(token).toString('latin1') : token
      t.match(await ask({ path: '/a', token: sent }), { status: 400, body: { code: 'invalid_token' } }, String(token))
    }
    t.match(await ask({ path: '/a', token: '1' }), { status: 200 })
    t.match(await ask({ path: '/a', token: '9007199254740991' }), { status: 200 })
    t.match(await ask({ path: '/a', token: '9007199254740990' }), { status: 412 })
  })

  t.test(`${name}: a request without a resource passes, whatever its token`, async (t) => {
    const { ask, close } = await serve(memoryTokens())
    t.teardown(close)
    t.match(await ask({ path: '/free' }), { status: 200, body: { unguarded: true } })
    t.match(await ask({ path: '/free', token: 'seven' }), { status: 200 })
  })

  t.test(`${name}: no request passes if its resource or the highest token cannot be determined`, async (t) => {
    const outage: HighestTokens = { admit: () => Promise.reject(new Error('away')) }
    const { ask, close } = await serve(outage)
    t.teardown(close)
    t.equal((await ask({ path: '/a', token: '1' })).status, 500)
    t.equal((await ask({ path: '/broken', token: '1' })).status, 500)
  })

  t.test(`${name}: if the token store is full, the response is 503`, async (t) => {
    const { ask, close } = await serve(memoryTokens({ resourcesMax: 0 }))
    t.teardown(close)
    t.equal((await ask({ path: '/a', token: '1' })).status, 503)
  })
}

t.test('confirm() rejects if a higher token has arrived since the request was admitted', async (t) => {
  const tokens = memoryTokens()
  const app = fastify()
  await app.register(fastifyFencing({ tokens, resource: () => 'row' }))
  app.post('/', async (request) => {
    const fencing = fencingOf(request)
    await fencing.confirm()
    tokens.admitNow({ resource: 'row', token: 34 })
    await fencing.confirm()
    return 'written'
  })
  const headers = { 'fencing-token': '33' }
  const { statusCode, body } = await app.inject({ method: 'POST', url: '/', headers })
  t.equal(statusCode, 412)
  t.match(JSON.parse(body), { code: 'token_stale' })
})

t.test('fastify: a request that fails authentication or validation does not raise the highest token', async (t) => {
  const tokens = memoryTokens()
  const app = fastify()
  await app.register(fastifyFencing({ tokens, resource: () => 'row' }))
  app.addHook('onRequest', async (request, reply) => {
    if (request.headers.authorization === undefined) return reply.code(401).send()
    return undefined
  })
  const schema = { body: { type: 'object', required: ['amount'] } }
  app.post('/', { schema }, () => 'written')
  const post = async (token: string, payload: object, authorization?: string): Promise<number> => {
    const headers = { 'fencing-token': token, ...(authorization === undefined ? {} : { authorization }) }
    return (await app.inject({ method: 'POST', url: '/', headers, payload })).statusCode
  }
  t.equal(await post('99', { amount: 1 }), 401)
  t.equal(await post('98', {}, 'me'), 400)
  t.equal(await post('34', { amount: 1 }, 'me'), 200)
  t.equal(await post('33', { amount: 1 }, 'me'), 412)
})

t.test('fastify: the guard applies only to the scope that registers it', async (t) => {
  const app = fastify()
  app.register(async (guarded) => {
    await guarded.register(fastifyFencing({ tokens: memoryTokens(), resource: () => 'row' }))
    guarded.post('/guarded', () => 'written')
  })
  app.post('/other', () => 'written')
  t.equal((await app.inject({ method: 'POST', url: '/guarded' })).statusCode, 428)
  t.equal((await app.inject({ method: 'POST', url: '/other' })).statusCode, 200)
})

t.test('express: the middleware also works with plain node:http', async (t) => {
  const guard = expressFencing({ tokens: memoryTokens(), resource: () => 'row' })
  const { ask, close } = await listen((request, response) =>
    guard(request, response, (error) => {
      response.statusCode = error === undefined ? 204 : 500
      response.end()
    }),
  )
  t.teardown(close)
  t.equal((await ask({ path: '/', token: '34' })).status, 204)
  t.equal((await ask({ path: '/', token: '33' })).status, 412)
})

t.test('the resource function gets the request type of its framework', async (t) => {
  const tokens = memoryTokens()
  const app = fastify()
  await app.register(
    fastifyFencing({ tokens, resource: ({ routeOptions }: FastifyRequest) => routeOptions.url ?? null }),
  )
  app.post('/row/:id', () => 'written')
  const headers = { 'fencing-token': '33' }
  t.equal((await app.inject({ method: 'POST', url: '/row/7', headers })).statusCode, 200)
  t.same(tokens.admitNow({ resource: '/row/:id', token: 32 }), { kind: 'stale', highest: 33 })

  const router = express()
  router.use(expressFencing({ tokens, resource: ({ hostname }: Request) => hostname }))
  const { ask, close } = await listen(router)
  t.teardown(close)
  await ask({ path: '/', token: '35' })
  t.same(tokens.admitNow({ resource: '127.0.0.1', token: 34 }), { kind: 'stale', highest: 35 })
})

t.test('fencingOf() throws for a request that has passed no guard', async (t) => {
  t.throws(() => fencingOf({}), { code: 'invalid_option' })
})
