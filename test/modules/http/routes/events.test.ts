import t from 'tap'
import type { Test } from 'tap'
import { get as httpGet } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { listenersMax } from '../../../../src/node/events/feed.ts'
import { TestListener, FeedHarness } from '../../node/events/feed-harness.ts'
import {
  acquire,
  ask,
  eventually,
  get,
  isProblem,
  lockPath,
  openSession,
  post,
  release,
  remove,
  tokenOf,
} from '../../../support/http/calling.ts'
import { LineClient } from '../mux/line-client.ts'
import { serveReplica, startOneMember } from '../../../support/http/one-member.ts'
import { listen } from '../../../support/http/raw-connection.ts'

const member = await startOneMember()
const { app, node } = member
t.teardown(() => member[Symbol.asyncDispose]())
const cluster = node.bootstrapRecord?.clusterId
const nobodyListens = () => eventually(() => (node.replica?.events.listeners === 0 ? true : null))

async function open(t: Test, query: string, headers = {}, at = app) {
  const asked = { host: '127.0.0.1', port: await listen(at), path: `/v1/events?${query}`, headers }
  const response = await new Promise<IncomingMessage>((resolve) => httpGet(asked, resolve))
  t.teardown(() => response.destroy())
  let text = ''
  response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk))
  const events = () =>
    [...text.matchAll(/\nid: ?(\S*)\nevent: (\w+)\ndata: ([^\n]*)\n/g)]
      .map(([, id = '', name, data = '']) => ({ id, name, data: JSON.parse(data) }))
      .filter(({ name }) => name !== 'progress')
  const upTo = (last: string) => eventually(() => (events().at(-1)?.name === last ? events() : null))
  return { response, upTo }
}

t.test('events are sent as server-sent events, and Last-Event-ID resumes after an event', async (t) => {
  const owner = 'a\n\nevent: forged\r\u2028'
  const token = tokenOf(await acquire(app, 'é/1', { owner, metadata: { port: 80 } }))
  const { response, upTo } = await open(t, 'prefix=%C3%A9%2F')
  t.match(response.headers, {
    'content-type': 'text/event-stream',
    'cache-control': 'no-store',
    'holdfast-cluster': cluster,
  })
  await upTo('synced')
  await acquire(app, 'other')
  await release(app, 'é/1', { token })
  await acquire(app, 'é/2', { mode: 'shared' })
  const events = await upTo('granted')
  t.match(events, [
    { id: /^$/, data: { type: 'reset' } },
    { id: /^$/, data: { type: 'held', lock: 'é/1', holder: { token, owner, metadata: { port: 80 } } } },
    { id: new RegExp(`^${cluster}\\.`), data: { type: 'synced' } },
    { data: { type: 'released', endedBy: 'released', holder: { token, expiresInMs: 0 } } },
    { data: { type: 'granted', holder: { mode: 'shared' } } },
  ])
  const again = await open(t, `prefix=%C3%A9%2F&after=${events[2]?.id}`, { 'last-event-id': events[3]?.id })
  t.same((await again.upTo('synced')).slice(0, -1), events.slice(4))
})

t.test('a multiplexed connection carries events alongside calls, until the call is canceled', async (t) => {
  const client = await LineClient.to(t, app)
  client.send({ id: 7, method: 'GET', path: '/v1/events?lock=carried' })
  t.match(await client.answer(7), { events: [{ id: null, type: 'reset' }, { type: 'synced' }] })
  client.send({ id: 8, method: 'POST', path: lockPath('carried', 'acquire') })
  const { body, index } = await client.answer(8)
  t.match(await client.find((line) => JSON.stringify(line).includes('granted')), {
    id: 7,
    events: [{ id: `${cluster}.${index}.1`, holder: { token: body?.token } }],
  })
  client.send({ cancel: 7 })
  await nobodyListens()
})

t.test('listeners that share a paused connection get the whole of a large state when reading resumes', async (t) => {
  const metadata = { text: 'x'.repeat(4000) }
  await Promise.all(Array.from({ length: 100 }, (_, number) => acquire(app, `long/${number}`, { metadata })))
  const client = await LineClient.to(t, app)
  client.socket.pause()
  client.send(...Array.from({ length: 30 }, (_, id) => ({ id, method: 'GET', path: '/v1/events?prefix=long/' })))
  t.equal((await (await open(t, 'prefix=long/')).upTo('synced')).length, 102)
  client.socket.resume()
  const count = (wanted: string) =>
    client.lines.flatMap(({ events = [] }) => events).filter(({ type }) => type === wanted).length
  await eventually(() => (count('synced') === 30 ? true : null))
  t.equal(count('held'), 3000)
})

t.test('H61 a cursor that is invalid or from another cluster is rejected', async (t) => {
  const index = Number((await acquire(app, 'once')).headers['holdfast-index'])
  const refusals = [
    [/not the id/, ['7', `${cluster}.1`, `${cluster}.-1.0`, `${cluster}.0.0`, `${cluster}.${'9'.repeat(30)}.0`]],
    [/another cluster/, [`${'0'.repeat(32)}.${index}.1`]],
    [/no event has this id/, [`${cluster}.${index + 1000}.0`, `${cluster}.${index}.2`]],
  ] as const
  for (const [detail, ids] of refusals) {
    for (const id of ids) {
      isProblem(t, await get(app, `/v1/events?after=${id}`), 'invalid_request', { field: 'after', detail })
      const answer = await ask(app, { method: 'GET', url: '/v1/events', headers: { 'last-event-id': id } })
      isProblem(t, answer, 'invalid_request', { field: 'Last-Event-ID', detail })
    }
  }
})

t.test('H61 a node validates a cursor only after it has applied all committed entries', async (t) => {
  const station = new FeedHarness()
  const behind = await serveReplica({
    events: station.feed,
    read: (request) => {
      for (const lock of ['seen', 'unseen']) station.hold({ lock })
      request.ready()
      station.host.settle()
      station.feed.stop()
    },
  })
  t.teardown(() => behind.close())
  const id = `${String((await get(behind, '/healthz')).headers['holdfast-cluster'])}.1.1`
  const { response, upTo } = await open(t, `after=${id}`, {}, behind)
  if (t.equal(response.statusCode, 200))
    t.match(await upTo('dropped'), [{ data: { lock: 'unseen' } }, { name: 'synced' }, { name: 'dropped' }])
})

t.test('an invalid selection is rejected', async (t) => {
  const fields = {
    'lock=a&prefix=a': 'lock',
    'lock=': 'lock',
    'prefix=%ff': 'query',
    'prefix=%0a': 'prefix',
    'state=no': 'state',
  }
  for (const [query, field] of Object.entries(fields))
    isProblem(t, await get(app, `/v1/events?${query}`), 'invalid_request', { field })
})

t.test('a node limits the number of listeners, and removes those that disconnect', async (t) => {
  await nobodyListens()
  const interest = { selection: { prefix: 'none' }, after: null, withState: false }
  const crowd = Array.from({ length: listenersMax }, () => node.replica?.events.listen(interest, new TestListener()))
  isProblem(t, await get(app, '/v1/events'), 'overloaded')
  t.match((await get(app, '/metrics')).text, `holdfast_listeners ${listenersMax}`)
  const asEventSource = (url: string, headers = {}) =>
    app.inject({ url, headers: { accept: 'text/event-stream', ...headers } })
  const id = `${cluster}.1.0`
  t.match(
    await asEventSource('/v1/events?after=older', { 'last-event-id': id }),
    {
      statusCode: 200,
      headers: { 'content-type': 'text/event-stream' },
      body: `retry: 1000\n\nid: ${id}\nevent: dropped\ndata: {"type":"dropped","reason":"overloaded"`,
    },
    'an EventSource would give up at any other status',
  )
  t.match((await asEventSource(`/v1/events?after=${id}`)).body, `id: ${id}\n`)
  t.equal((await asEventSource('/v1/events', { 'holdfast-api': '4' })).statusCode, 503, 'a client tries another node')
  t.equal((await asEventSource('/v1/events?state=no')).statusCode, 400)
  for (const leave of crowd) leave?.()
})

t.test('the recent events of a lock are listed newest first', async (t) => {
  await release(app, 'past', { token: tokenOf(await acquire(app, 'past')) })
  await acquire(app, 'past', { owner: 'billing-7' })
  await acquire(app, 'past/other')
  await post(app, lockPath('past', 'break'), { reason: 'it hangs' })
  const { events } = (await get(app, '/v1/locks/past/events?limit=3')).body
  t.match(events, [
    {
      type: 'broken',
      id: new RegExp(`^${cluster}\\.`),
      agoMs: Number,
      reason: 'it hangs',
      holder: { owner: 'billing-7' },
    },
    { type: 'granted' },
    { type: 'released' },
  ])
  t.match(events, { length: 3 })
  t.same((await get(app, '/v1/locks/never/events')).body, { lock: 'never', events: [], cursor: null })
})

t.test('the past events of a lock tell a forced close of a session from an ordinary one', async (t) => {
  for (const query of ['', '?force=true']) {
    const session = await openSession(app)
    await acquire(app, 'closed', { session })
    await remove(app, `/v1/sessions/${session}${query}`)
  }
  const events = Object((await get(app, '/v1/locks/closed/events')).body['events'])
  t.match(events, [{ endedBy: 'session_closed', forced: true }, Object, { endedBy: 'session_closed' }, Object])
  t.equal(events[2].forced, undefined)
})

t.test('a node that stops ends its streams with a cursor, and does not wait for its listeners', async (t) => {
  const other = await startOneMember()
  const { upTo } = await open(t, '', {}, other.app)
  const client = await LineClient.to(t, other.app)
  client.send({ id: 1, method: 'GET', path: '/v1/events' })
  await Promise.all([upTo('synced'), client.answer(1)])
  await other[Symbol.asyncDispose]()
  t.match((await upTo('dropped')).at(-1), { id: /\.\d+\.0$/, data: { reason: 'stopping' } })
  await client.isClosed
  t.match(client.lines.slice(-2), [{ events: [{ type: 'dropped' }] }, { id: 1, status: 204 }])
})
