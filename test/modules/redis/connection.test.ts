// The order of pipelined commands, and the limits of a connection. The test completes each command itself.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { mock } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { processClock } from '../../../src/redis/clock.ts'
import { Connection } from '../../../src/redis/connection.ts'
import type { Done, Handler } from '../../../src/redis/connection.ts'
import { PortWatch } from '../../../src/redis/port-watch.ts'
import { redisLimits } from '../../../src/redis/protocol/limits.ts'
import { WriteWindow } from '../../../src/redis/write-window.ts'
import { processLoop, timelessLoop, TimeSlice } from '../../../src/service/core/time-slice.ts'
import { UnsentBytes } from '../../../src/service/core/unsent-bytes.ts'
import { openRaw } from './in-process.ts'
import { frame } from './resp.ts'

/** A command is its label, followed by its keys. `onStart` may complete it at once. */
async function connect(t: Test, onStart: (done: Done) => void = () => {}, slice = new TimeSlice(timelessLoop)) {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const accepted = once(server, 'connection')
  const client = await openRaw(t, (server.address() as AddressInfo).port)
  const [socket] = (await accepted) as [Socket]
  server.close()
  t.teardown(() => void socket.destroy())
  const running = new Map<string, Done>()
  const createHandler = (): Handler => ({
    protocol: 2,
    resends: null,
    plan: ([label, ...keys]) => ({ keys, start: (done) => (running.set(label, done), onStart(done)) }),
    closed: () => {},
  })
  // The clock stands still, so that no input counts as delayed.
  const watch = new PortWatch({ ...processClock, now: () => 0 }, { replica: null }, () => {})
  watch.stop()
  const window = new WriteWindow(watch, watch.accept())
  const unsent = new UnsentBytes(Infinity, { warn: () => {} })
  void new Connection(socket, {
    watch,
    slice,
    window,
    countUnsent: unsent.follow(socket),
    createHandler,
    finished: () => {},
  })
  const finish = async (label: string, then?: 'close') => {
    running.get(label)?.(then === undefined ? [label] : [], then)
    running.delete(label)
    await setImmediate()
  }
  /** Sends the commands in one packet, and waits until the connection has read them. */
  const send = async (input: string) => {
    const total = socket.bytesRead + input.length
    client.write(input)
    await until(() => socket.bytesRead === total)
  }
  return { client, socket, unsent, send, finish, running: () => [...running.keys()] }
}

async function until(condition: () => boolean): Promise<void> {
  do await setImmediate()
  while (!condition())
}

t.test('D9: commands on different keys run together, and replies keep the order of the commands', async (t) => {
  const { client, send, finish, running } = await connect(t)
  await send('one a\r\ntwo b\r\nthree c a\r\nalone\r\nlast d\r\n')
  t.same(running(), ['one', 'two'])
  await finish('two')
  t.same(running(), ['one'], 'a command waits for the earlier one on its key')
  await finish('one')
  t.same(running(), ['three'])
  await finish('three')
  t.same(running(), ['alone'], 'a command without keys runs alone')
  await finish('alone')
  await finish('last')
  for (const label of ['one', 'two', 'three', 'alone', 'last'])
    t.equal(await client.next(), `$${label.length} ${label}`)
})

t.test('D8: after an unknown outcome, earlier replies are sent, and nothing else starts or is sent', async (t) => {
  const { client, send, finish, running } = await connect(t)
  await send('before a\r\nunknown b\r\nbeside c\r\nbehind b\r\n')
  await finish('unknown', 'close')
  await finish('beside')
  await finish('before')
  t.same([await client.next(), await client.next(), running()], ['$6 before', 'closed', []])
})

t.test('a client that ends its side still gets the replies to its commands', async (t) => {
  const { client, socket, finish } = await connect(t)
  client.socket.end('one a\r\n')
  await once(socket, 'end')
  await finish('one')
  t.same([await client.next(), await client.next()], ['$3 one', 'closed'])
})

t.test('a protocol error follows the earlier replies, and closes the connection', async (t) => {
  const { client } = await connect(t, (done) => done([1]))
  client.write('one\r\nGET / HTTP/1.1\r\n\r\ntwo\r\n')
  t.match([await client.next(), await client.next(), await client.next()], [':1', /not HTTP/, 'closed'])
})

t.test('a connection stops reading while too many commands are in progress', async (t) => {
  const { client, socket, finish, running } = await connect(t)
  client.write(Array.from({ length: 50_000 }, (_, n) => frame(n, n)).join(''))
  await until(() => running().length >= redisLimits.pipelined && socket.isPaused())
  await finish('0')
  await until(() => running().includes(String(redisLimits.pipelined)))
  t.equal(running().length, redisLimits.pipelined)
  t.ok(socket.bytesRead < 300_000)
})

t.test('a client that never reads is disconnected', async (t) => {
  let unsentMax = 0
  const { client, socket } = await connect(t, (done) => {
    unsentMax = Math.max(unsentMax, socket.writableLength)
    done(['x'.repeat(100_000)])
  })
  client.socket.pause()
  client.write('get\r\n'.repeat(10_000))
  await once(socket, 'close')
  t.ok(unsentMax <= redisLimits.outputBytes)
})

t.test('replies that a client has not read count toward the budget of the node until they are sent', async (t) => {
  const { client, socket, unsent, send } = await connect(t, (done) => done(['x'.repeat(100_000)]))
  client.socket.pause()
  while (socket.writableLength === 0) await send('get\r\n')
  t.equal(unsent.total, socket.writableLength)
  client.socket.resume()
  await once(socket, 'drain')
  t.equal(unsent.total, 0)
})

t.test('a half-sent command times out, even if its bytes keep trickling in', async (t) => {
  const { client, send } = await connect(t)
  mock.timers.enable({ apis: ['setTimeout'] })
  await send('*2\r\n$9\r\na')
  mock.timers.tick(redisLimits.requestMs - 1)
  await send('b')
  mock.timers.tick(1)
  mock.timers.reset()
  t.match([await client.next(), await client.next()], [/not complete after 30 seconds/, 'closed'])
})

t.test('slow commands of all connections share one slice of each iteration of the event loop', async (t) => {
  const slice = new TimeSlice(processLoop)
  let inIteration = 0
  let most = 0
  let total = 0
  const halfASlice = (done: Done) => {
    for (const end = performance.now() + 5; performance.now() < end;);
    most = Math.max(most, ++inIteration)
    total++
    done([1])
  }
  const connections = [await connect(t, halfASlice, slice), await connect(t, halfASlice, slice)]
  for (const { client } of connections) client.write('slow\r\n'.repeat(20))
  await until(() => ((inIteration = 0), total === 40))
  t.ok(most <= 4, 'two slices can touch one iteration')
})
