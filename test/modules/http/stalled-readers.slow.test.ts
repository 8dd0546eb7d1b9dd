// Tests clients that stop reading their responses on real sockets, and the clients that read beside them.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { acquire, eventually, get, openSession, post, release, tokenOf } from '../../support/http/calling.ts'
import { serve, startOneMember } from '../../support/http/one-member.ts'
import { listen, open, parseAnswer } from '../../support/http/raw-connection.ts'
import { LineClient } from './mux/line-client.ts'

const member = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const ttlMs = 3_600_000
const metadata = { text: 'm'.repeat(4000) }
const times = <Item>(length: number, make: (index: number) => Item): Item[] =>
  Array.from({ length }, (_, index) => make(index))

await Promise.all(times(300, (index) => acquire(member.app, `listed/${index}`, { ttlMs, metadata })))
await Promise.all(times(100, () => acquire(member.app, 'crowded', { ttlMs, metadata, mode: 'shared' })))

async function serveWithBudget(t: Test, unsentBytesMax: number) {
  const app = await serve(member.node, undefined, null, { unsentBytesMax })
  const port = await listen(app)
  const clients: Socket[] = []
  t.teardown(() => {
    for (const client of clients) client.destroy()
    return app.close()
  })
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^holdfast_${name} (\\d+)$`, 'm').exec((await get(app, '/metrics')).text)?.[1])
  /** Sends a request and reads nothing. The kernel buffers megabytes, so a request for a page must be repeated. */
  const stall = async (path: string, count = 1) => {
    const accepted = once(app.server, 'connection')
    const client = (await open(port)).pause().on('error', () => {})
    clients.push(client)
    const [served] = (await accepted) as [Socket]
    client.write(`GET ${path} HTTP/1.1\r\nhost: x\r\n\r\n`.repeat(count))
    return { client, served }
  }
  return { app, url: `http://127.0.0.1:${port}`, metric, stall }
}

const isStuck = (served: Socket): true | null => (served.destroyed || served.writableLength > 0 ? true : null)

t.test('stalled readers of a list stay within the budget, and do not block other lists', async (t) => {
  const { url, metric, stall } = await serveWithBudget(t, 4_000_000)
  const readers = []
  for (let count = 0; count < 8; count++) {
    const reader = await stall('/v1/locks?prefix=listed/&limit=1000', 30)
    await eventually(() => isStuck(reader.served))
    readers.push(reader)
  }
  t.ok((await metric('unsent_bytes')) <= 4_000_000)
  t.ok((await metric('unread_connections_closed_total')) >= 4)
  t.match(await (await fetch(`${url}/v1/locks?prefix=listed/&limit=1000`)).json(), { cursor: String })

  for (const { client } of readers) client.destroy()
  await t.resolves(eventually(async () => ((await metric('unsent_bytes')) === 0 ? true : null)))
})

t.test('a slow reader gets all of a large session while newer readers of it stall', async (t) => {
  const session = await openSession(member.app, { ttlMs })
  for (let round = 0; round < 5; round++) {
    const names = (group: number) => times(64, (index) => `${round}/${group}/${index}`.padEnd(500, 'x'))
    const take = (group: number) => post(member.app, '/v1/locks/acquire', { session, locks: names(group) })
    await Promise.all(times(50, take))
  }
  t.match((await get(member.app, '/v1/sessions')).body, { sessions: [{ requests: 16_000 }] })
  const { metric, stall } = await serveWithBudget(t, 20_000_000)
  const slow = await stall(`/v1/sessions/${session}`)
  await eventually(() => isStuck(slow.served))
  const received: Buffer[] = []
  const readMore = (): void => void received.push(slow.client.read() ?? Buffer.alloc(0))
  for (let count = 0; count < 4; count++) {
    const { served } = await stall(`/v1/sessions/${session}`)
    await eventually(() => isStuck(served))
    readMore()
  }
  t.ok((await metric('unread_connections_closed_total')) >= 3)

  slow.client.on('data', (chunk: Buffer) => received.push(chunk)).resume()
  await eventually(() => (received.at(-1)?.toString().endsWith(']}') === true ? true : null))
  t.match(parseAnswer(Buffer.concat(received)).body, { holds: { length: 16_000 } })
})

async function stallMultiplexed(t: Test, app: typeof member.app) {
  const accepted = once(app.server, 'connection')
  const client = await LineClient.to(t, app)
  const [served] = (await accepted) as [Socket]
  client.socket.pause()
  client.send(...times(60, (id) => ({ id, method: 'GET', path: '/v1/locks/crowded' })))
  await eventually(() => isStuck(served))
  // Large reads take turns, so this one ends after the node has built or postponed all the others.
  await get(app, '/v1/locks/crowded')
  return { client, served }
}

t.test(
  'large reads on a multiplexed connection are built as the client takes them, and a renewal passes',
  async (t) => {
    const { app, metric } = await serveWithBudget(t, 4_000_000)
    const token = tokenOf(await acquire(app, 'renewed', { ttlMs }))
    const { client, served } = await stallMultiplexed(t, app)
    t.ok(served.writableLength < 1_000_000, `${served.writableLength} bytes wait at the node`)
    client.send({ id: 100, method: 'POST', path: '/v1/locks/renewed/renew', body: { token } })
    client.socket.resume()
    await Promise.all(times(60, (id) => client.answer(id)))
    t.match(await client.answer(100), { status: 200 })
    t.not(client.lines.at(-1)?.id, 100)
    t.equal(await metric('unread_connections_closed_total'), 0)
  },
)

t.test('stalled multiplexed connections share the budget, and one that is read stays open', async (t) => {
  const { app, metric } = await serveWithBudget(t, 1_500_000)
  const holder = await LineClient.to(t, app)
  for (let count = 0; count < 6; count++) await stallMultiplexed(t, app)
  t.ok((await metric('unsent_bytes')) <= 1_500_000)
  t.ok((await metric('unread_connections_closed_total')) >= 3)
  holder.send({ id: 1, method: 'GET', path: '/v1/locks/crowded' })
  t.match(await holder.answer(1), { status: 200 })
})

t.test('a stalled event stream counts toward the budget until it is closed', async (t) => {
  const { app, metric, stall } = await serveWithBudget(t, 4_000_000)
  const { client, served } = await stall('/v1/events?prefix=busy/')
  const cycle = async (index: number) =>
    release(app, `busy/${index}`, { token: tokenOf(await acquire(app, `busy/${index}`, { ttlMs, metadata })) })
  while (!served.writableNeedDrain || served.writableLength === 0) await Promise.all(times(100, cycle))
  t.ok((await metric('unsent_bytes')) > 0)
  client.destroy()
  await t.resolves(eventually(async () => ((await metric('unsent_bytes')) === 0 ? true : null)))
})
