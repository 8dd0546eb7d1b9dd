// Tests clients that cause megabytes of responses on a multiplexed connection, or that do not read them.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import t from 'tap'
import { get } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'
import { acquire, LineClient } from './line-client.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())

t.test('the node stops reading from a client that does not read its responses, and resumes when it does', async (t) => {
  const connected = once(app.server, 'connection')
  const client = await LineClient.to(t, app)
  const [atNode]: Socket[] = await connected
  client.socket.pause()
  const path = `/v1/locks/${'unread'.repeat(80)}`
  let sent = 0
  const send = async () => {
    client.send(...Array.from({ length: 1000 }, () => ({ id: sent++, method: 'GET', path })))
    await new Promise((resolve) => setImmediate(resolve))
  }
  // The kernel buffers several megabytes at each end.
  while (atNode?.writableNeedDrain !== true) await send()
  for (let more = 0; more < 50; more++) await send()
  t.ok(atNode.isPaused())
  t.ok(atNode.writableLength < 2_000_000, `${atNode.writableLength} bytes wait at the node`)
  client.socket.resume()
  t.match(await client.answer(sent - 1), { status: 200 })
})

t.test('a thousand long responses are not sent in one turn of the event loop', async (t) => {
  const connected = once(app.server, 'connection')
  const client = await LineClient.to(t, app)
  const [atNode]: Socket[] = await connected
  const owner = 'o'.repeat(250)
  client.send(...Array.from({ length: 101 }, (_, id) => acquire(id, 'long', { owner, waitMs: 60_000 })))
  while ((await get(app, '/v1/locks/long')).body['queueLength'] !== 100);
  for (const [from, query] of [
    [1000, ''],
    [2000, '?consistency=stale'],
  ] as const) {
    let before = atNode?.bytesWritten ?? 0
    let most = 0
    let isOver = false
    const look = (): void => {
      const now = atNode?.bytesWritten ?? 0
      most = Math.max(most, now - before)
      before = now
      if (!isOver) setImmediate(look)
    }
    look()
    const path = `/v1/locks/long${query}`
    client.send(...Array.from({ length: 500 }, (_, n) => ({ id: from + n, method: 'GET', path })))
    await client.answer(from + 499)
    isOver = true
    t.ok(most > 0 && most < 8_000_000, `${most} bytes`)
  }
})
