// Tests unresponsive clients, such as paused processes or lost machines.
import t from 'tap'
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { eventually } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'
import { listen, open } from '../../../support/http/raw-connection.ts'
import { LineClient, offer } from './line-client.ts'
import { timerTimeOf } from '../../../support/timer-time.ts'

t.test('a client that does not close its end does not delay shutdown', async (t) => {
  const { app, ...member } = await startOneMember()
  const socket = connect({ port: await listen(app), host: '127.0.0.1', allowHalfOpen: true })
  t.teardown(async () => {
    socket.destroy()
    await member[Symbol.asyncDispose]()
  })
  socket.write(offer)
  await once(socket, 'data')
  socket.pause()
  t.ok((await timerTimeOf(app.close())) < 3000)
})

t.test('a client that requests a multiplexed connection during shutdown does not delay it', async (t) => {
  const { app, ...member } = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const accepted = once(app.server, 'connection')
  const socket = await open(await listen(app))
  t.teardown(() => socket.destroy())
  const [atServer] = await accepted
  // Node.js itself closes a connection on which no request has begun.
  socket.write(offer.slice(0, 10))
  await eventually(() => atServer.bytesRead > 0 || null)
  const closed = app.close()
  await eventually(() => !app.server.listening || null)
  socket.write(offer.slice(10))
  socket.resume()
  await once(socket, 'close')
  await closed
  t.equal(socket.bytesRead, 0, 'the connection was not upgraded')
})

t.test('a client that leaves responses unread for a minute is disconnected', async (t) => {
  const { app, ...member } = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const accepted = new Promise<Socket>((resolve) => app.server.once('connection', resolve))
  const client = await LineClient.to(t, app)
  const atServer = await accepted
  client.socket.pause()
  const path = `/v1/locks/${'unread'.repeat(80)}`
  // The kernel buffers several megabytes at each end.
  for (let id = 0; atServer.timeout !== 60_000;) {
    client.send(...Array.from({ length: 1000 }, () => ({ id: id++, method: 'GET', path })))
    await new Promise((resolve) => setImmediate(resolve))
  }
  // Emit the event that Node.js emits when the timeout expires.
  atServer.emit('timeout')
  t.equal(atServer.destroyed, true)
})
