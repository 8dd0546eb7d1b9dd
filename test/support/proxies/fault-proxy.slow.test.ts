import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { until } from '../processes/process-cluster.ts'
import { FaultProxy, pass } from './fault-proxy.ts'

/** One end of a connection and what it has received. */
class End {
  heard = ''
  isClosed = false
  readonly socket: Socket

  constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (bytes: Buffer) => (this.heard += bytes.toString()))
    socket.on('error', () => {})
    socket.on('close', () => (this.isClosed = true))
  }

  says(text: string): void {
    this.socket.write(text)
  }

  hears(text: string): Promise<boolean> {
    return until(`it hears ${text}`, async () => this.heard === text)
  }
}

async function connection(t: Test): Promise<{ proxy: FaultProxy; near: End; far: End }> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('a TCP server has a port')
  const proxy = await FaultProxy.to({ host: '127.0.0.1', port: address.port })
  const accepted = once(server, 'connection')
  const near = new End(connect(proxy.address))
  const [socket] = await accepted
  const far = new End(socket)
  t.teardown(async () => {
    near.socket.destroy()
    far.socket.destroy()
    server.close()
    await proxy.close()
  })
  return { proxy, near, far }
}

t.test('data and the end of a connection are forwarded in both directions', async (t) => {
  const { near, far } = await connection(t)
  near.says('ping')
  await far.hears('ping')
  far.says('pong')
  await near.hears('pong')
  far.socket.end()
  await until('the other end is closed', async () => near.isClosed)
})

t.test('data that is cut in one direction arrives after healing; the other direction keeps working', async (t) => {
  const { proxy, near, far } = await connection(t)
  proxy.forth = { kind: 'cut' }
  near.says('kept back')
  for (const word of ['one', 'two', 'three']) {
    far.says(word)
    await until('the other direction works', async () => near.heard.endsWith(word))
  }
  t.equal(far.heard, '')
  proxy.forth = pass
  await far.hears('kept back')
})

t.test('delayed data arrives in order and not too early', async (t) => {
  const { proxy, near, far } = await connection(t)
  proxy.forth = { kind: 'delay', ms: 200 }
  const began = performance.now()
  for (const word of ['a', 'b', 'c']) near.says(word)
  await far.hears('abc')
  t.ok(performance.now() - began >= 199)
})

t.test('throttled data arrives complete, but slowly', async (t) => {
  const { proxy, near, far } = await connection(t)
  proxy.forth = { kind: 'drip', bytesPerSecond: 1000 }
  const began = performance.now()
  near.says('x'.repeat(500))
  await far.hears('x'.repeat(500))
  t.ok(performance.now() - began >= 400)
})

t.test('a broken connection closes at both ends, a half-open one at one end', async (t) => {
  const broken = await connection(t)
  broken.proxy.reset()
  await until('both ends are closed', async () => broken.near.isClosed && broken.far.isClosed)

  const { proxy, near, far } = await connection(t)
  proxy.leaveHalfOpen()
  await until('the dialled end is closed', async () => far.isClosed)
  near.says('is anybody there?')
  // A new connection serves as a barrier: a close of the half-open one would have arrived before it connects.
  const again = new End(connect(proxy.address))
  t.teardown(() => again.socket.destroy())
  await once(again.socket, 'connect')
  t.equal(near.isClosed, false)
})
