import { once } from 'node:events'
import type { Socket } from 'node:net'
import t from 'tap'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { ReadRequest } from '../../../src/node/calls/read-rounds.ts'
import { acquire, eventually, get, release } from '../../support/http/calling.ts'
import { serveReplica, startOneMember } from '../../support/http/one-member.ts'
import { listen, open } from '../../support/http/raw-connection.ts'

/** The number of this turn of the event loop. */
let turn = 0
const next = (): void => {
  turn++
  clock = setImmediate(next)
}
let clock = setImmediate(next)
t.teardown(() => clearImmediate(clock))

/** Reads `url` `count` times at once, and records the turns in which the lock table was read. */
async function readTogether(url: string, count: number) {
  const reads: ReadRequest[] = []
  const turns = new Set<number>()
  const lock = new Proxy(createState(defaultLimits), {
    get(state, field): unknown {
      turns.add(turn)
      return Reflect.get(state, field)
    },
  })
  const app = await serveReplica({ table: lock, read: (request) => void reads.push(request) })
  t.teardown(() => app.close())
  const asked = Array.from({ length: count }, () => get(app, url))
  await eventually(() => (reads.length === count ? true : null))
  for (const read of reads) read.ready()
  return { turns, statuses: (await Promise.all(asked)).map(({ status }) => status) }
}

t.test('long responses are built one per turn of the event loop, so that they do not block the node', async (t) => {
  for (const url of ['/v1/locks', '/v1/sessions', '/v1/sessions/s-1']) {
    const { turns } = await readTogether(url, 10)
    t.equal(turns.size, 10, url)
  }
  const { turns } = await readTogether('/v1/locks/a', 10)
  t.equal(turns.size, 1)
})

t.test('at most 100 long responses are queued, and further ones are rejected', async (t) => {
  const { statuses } = await readTogether('/v1/locks', 150)
  t.equal(statuses.filter((status) => status === 200).length, 100)
  t.equal(statuses.filter((status) => status === 503).length, 50)
})

t.test(
  'a client that does not read a long response is disconnected, but one that waits for a lock is not',
  async (t) => {
    const member = await startOneMember()
    t.teardown(() => member[Symbol.asyncDispose]())
    const { app } = member
    const metadata = { text: 'm'.repeat(4000) }
    const { body } = await acquire(app, 'held')
    for (let group = 0; group < 50; group++)
      await Promise.all(Array.from({ length: 20 }, (_, n) => acquire(app, `fat-${group}-${n}`, { metadata })))
    const port = await listen(app)
    const accepted = once(app.server, 'connection')
    const client = await open(port)
    const [served] = (await accepted) as [Socket]

    client.write('GET /v1/locks?limit=1 HTTP/1.1\r\nhost: x\r\n\r\n')
    await once(client, 'data')
    const wait = JSON.stringify({ waitMs: 200_000 })
    client.write(`POST /v1/locks/held/acquire HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n`)
    client.write(`content-length: ${wait.length}\r\n\r\n${wait}`)
    await eventually(() => (member.node.replica?.calls.queued === 1 ? true : null))
    t.notOk(served.timeout)
    await release(app, 'held', { token: body.token })
    await once(client, 'data')

    client.pause()
    client.write('GET /v1/locks?limit=1000 HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(30))
    await eventually(() => (served.writableLength > 0 ? true : null))
    t.equal(served.timeout, 60_000)
    served.emit('timeout')
    t.ok(served.destroyed)
    client.destroy()
  },
)
