import { once } from 'node:events'
import type { Socket } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { createLog } from '../../../src/telemetry/log.ts'
import type { Log } from '../../../src/telemetry/log.ts'
import { eventually, isProblem } from '../../support/http/calling.ts'
import { createNode, serve } from '../../support/http/one-member.ts'
import { connectTo, listen, open } from '../../support/http/raw-connection.ts'

/** Starts a server whose limit of two connections is reached. `warnings` collects its log messages. */
async function serveFull(t: Test) {
  const warnings: string[] = []
  const warn = (_: unknown, message: string) => warnings.push(message)
  const log: Log = Object.assign(Object.create(createLog('n1', 'silent')), { warn })
  const app = await serve(createNode(), log, 2)
  const port = await listen(app)
  const clients = [await open(port), await open(port)]
  t.teardown(async () => {
    for (const client of clients) client.destroy()
    await app.close()
  })
  return { app, port, clients, warnings, call: await connectTo(app) }
}

/** Returns the value of a metric. */
const figure = (text: string, name: string): number => Number(new RegExp(`^${name} (.+)$`, 'm').exec(text)?.[1])

t.test('a node at its connection limit still serves health checks and metrics', async (t) => {
  const { call, clients } = await serveFull(t)
  const healthy = await call('GET /healthz HTTP/1.1')
  t.equal(healthy.status, 200)
  t.equal(healthy.headers['connection'], 'close', 'the connection is free for the next one')
  isProblem(t, await call('GET /readyz HTTP/1.1'), 'no_leader')
  const { text } = await call('GET /metrics HTTP/1.1')
  t.equal(figure(text, 'holdfast_connections'), 2)
  t.equal(figure(text, 'holdfast_connections_max'), 2)
  t.equal(figure(text, 'holdfast_connections_refused_total'), 0)
  t.equal(
    clients.some((client) => client.closed),
    false,
  )
})

t.test('above the connection limit other calls are rejected with a reason, and have no effect', async (t) => {
  const { call, clients, warnings } = await serveFull(t)
  const refused = await call('GET /v1/cluster HTTP/1.1')
  isProblem(t, refused, 'overloaded', { detail: /open file limit/ })
  t.equal(refused.headers['connection'], 'close')
  const switching = 'GET /v1/calls HTTP/1.1\r\nhost: x\r\nconnection: Upgrade\r\nupgrade: holdfast-calls\r\n\r\n'
  isProblem(t, await call(switching), 'overloaded')
  t.equal(figure((await call('GET /metrics HTTP/1.1')).text, 'holdfast_connections_refused_total'), 2)
  t.equal(warnings.length, 1, 'the log says it once')

  clients.pop()?.destroy()
  t.equal((await eventually(async () => ifOk(await call('GET /v1/cluster HTTP/1.1')))).status, 200)
})

const ifOk = <Given extends { readonly status: number }>(answer: Given): Given | null =>
  answer.status === 200 ? answer : null

t.test('idle connections do not block health checks', async (t) => {
  const { port, call } = await serveFull(t)
  const silent: Socket[] = []
  for (let i = 0; i < 20; i++) silent.push(await open(port))
  t.teardown(() => silent.forEach((socket) => socket.destroy()))
  const [first] = silent
  if (first !== undefined && !first.closed) {
    first.resume()
    await once(first, 'close')
  }
  t.equal((await call('GET /healthz HTTP/1.1')).status, 200)
})
