// Tests when a node without a leader closes its connections. The sockets are real, and the node's timers are virtual.
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { collectGarbage } from '../../support/collect-garbage.ts'
import { serveIsolatable } from '../../support/http/isolatable-node.ts'
import { listen, open } from '../../support/http/raw-connection.ts'
import { offer } from './mux/line-client.ts'

const python = { 'user-agent': 'holdfast-python' }

async function start(t: Test) {
  const node = await serveIsolatable(t)
  const port = await listen(node.app)
  /** Returns a function that sends requests on one connection, for as long as the node keeps that open. */
  const connect = (headers = {}) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.teardown(() => agent.destroy())
    return async (path = '/healthz', method = 'GET') => {
      const request = get({ host: '127.0.0.1', port, path, method, agent, headers })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      const socket: Socket = response.socket
      const { connection, 'content-length': length = null } = response.headers
      const isReused = request.reusedSocket
      return { status: response.statusCode, connection, length, body: await text(response), socket, isReused }
    }
  }
  return { ...node, connect }
}

const kept = { connection: 'keep-alive', length: String, isReused: true }
const last = { connection: 'close', length: null }

t.test('a node without a quorum closes idle connections after 3 s, and new ones after their response', async (t) => {
  const { connect, lose, run } = await start(t)
  const send = connect()
  const { socket } = await send()
  lose('quorum')
  run(2500)
  t.match(await send(), kept)
  run(500)
  await once(socket, 'close')
  t.match(await send('/v1/locks/a'), { ...last, status: 503, body: /"code":"no_leader"/ })
  t.match(await send('/v1/cluster'), { ...last, status: 200, body: /"leader":null/ }, 'the console leaves too')
  t.match(await send('/healthz', 'HEAD'), { connection: 'close', status: 200, body: '' })
})

t.test('a call that was waiting gets its response before its connection closes', async (t) => {
  const { connect, lose, run, nextRead } = await start(t)
  lose('quorum')
  const response = connect()('/v1/locks/a')
  const read = await nextRead()
  run(5000)
  read.noLeader()
  t.match(await response, { ...last, status: 503 })
})

t.test('an election closes no connection, unless it lasts for 10 s', async (t) => {
  const { connect, lose, regain, run } = await start(t)
  const send = connect()
  await send()
  for (let election = 0; election < 3; election++) {
    lose('leader')
    run(9500)
    t.match(await send('/v1/locks/a'), { ...kept, status: 503 })
    regain()
    run(500)
  }
  lose('leader')
  run(10_000)
  t.match(await connect()(), last)
})

t.test('a node keeps connections open as soon as it knows a leader again', async (t) => {
  const { connect, lose, regain, run } = await start(t)
  lose('quorum')
  run(60_000)
  regain()
  const send = connect()
  await send()
  run(60_000)
  t.match(await send(), kept)
})

t.test('an isolated node keeps the connection on which the Node.js client probes it', async (t) => {
  const { connect, lose, run } = await start(t)
  const send = connect({ 'holdfast-api': '7' })
  await send('/readyz')
  lose('quorum')
  run(60_000)
  t.match(await send('/readyz'), kept)
  t.match(await send('/v1/cluster'), last, 'the console sends the same header')
  t.match(await connect()('/readyz'), last, 'a script that waits for the cluster leaves')
})

t.test("an isolated node keeps the connections of Holdfast's clients, and multiplexed ones", async (t) => {
  const { app, connect, lose, run } = await start(t)
  const send = connect(python)
  await send()
  // A proxy can upgrade a connection that has carried other requests.
  const socket = await open(await listen(app))
  t.teardown(() => socket.destroy())
  const exchange = async (request: string): Promise<string> => {
    socket.write(request)
    return String(await once(socket, 'data'))
  }
  await exchange('GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n')
  const upgrade = once(app.server, 'upgrade')
  t.match(await exchange(offer), /^HTTP.1.1 101/)
  const [, multiplexed] = await upgrade
  lose('quorum')
  run(60_000)
  t.match(await send('/v1/locks/a'), { ...kept, status: 503 })
  t.equal(multiplexed.destroyed, false)
})

t.test('a node forgets a connection that has closed', async (t) => {
  const { app, connect } = await start(t)
  const closed = new Promise<WeakRef<Socket>>((resolve) =>
    app.server.once('connection', (socket: Socket) => socket.once('close', () => resolve(new WeakRef(socket)))),
  )
  const { socket } = await connect()()
  socket.destroy()
  const reference = await closed
  // A weak reference keeps its target alive for the rest of the task in which it was created.
  await setImmediate()
  collectGarbage()
  t.ok(reference.deref() === undefined)
})
