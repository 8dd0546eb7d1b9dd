// Tests when a worker acts on the events of its group, against a scripted node.
import t from 'tap'
import { PassThrough } from 'node:stream'
import { ByteStream } from '../../../../../src/client/connections/byte-stream.ts'
import { LockClient } from '../../../../../src/client/lock-client.ts'
import { Claims } from '../../../../../src/client/recipes/partitions/claims.ts'
import { groupOf } from '../../../../../src/client/recipes/partitions/group.ts'
import { ManualLeaseManager } from '../../../../support/client/client-world.ts'
import { granted, VirtualEnvironment } from '../../../../support/client/virtual-environment.ts'

/** Starts the worker `a` of the group `g`. The node grants all its requests, and sends only the events that a test gives. */
async function startWorker(partitions: number) {
  const stream = new PassThrough()
  const chunks = stream[Symbol.asyncIterator]()
  const node = new VirtualEnvironment((request) => {
    if (request.path.endsWith('/acquire')) return granted(request)
    if (request.path.startsWith('/v1/pauses')) return { status: 200, body: { pauses: [] } }
    if (request.path === '/v1/sessions')
      return { status: 201, body: { session: 'a', ttlMs: 30_000, validForMs: 29_900 } }
    return { status: 200, body: new ByteStream({ read: async () => (await chunks.next()).value, close: () => {} }) }
  })
  node.createLeaseManager = () => new ManualLeaseManager()
  const send = async (event: object): Promise<void> => {
    stream.write(`data: ${JSON.stringify(event)}\n\n`)
    await node.pass(10)
  }
  const { digest } = groupOf('g', partitions)
  const grant = (lock: string, session: string, token: number, status = 'active') => {
    const facts = { owner: null, mode: 'exclusive', sequence: token, heldMs: 0, expiresInMs: 1 }
    const holder = { session, token, metadata: { digest, status }, ...facts }
    return send({ type: 'granted', lock, queueLength: 0, holder })
  }
  const started: { token: number; signal: AbortSignal }[] = []
  new LockClient({ endpoints: ['http://a:7100'] }, node).partitions(
    'g',
    partitions,
    (held) => new Promise(() => started.push(held)),
    { maxPartitions: 2 },
  )
  await send({ type: 'synced' })
  return { node, grant, started }
}

t.test('a worker gives a partition up only because of an assignment that includes its grant', async (t) => {
  const { grant, started } = await startWorker(2)
  const stopped = () => started.map(({ signal }) => signal.aborted)
  await grant('g/workers/a', 'a', 1)
  await grant('g/workers/b', 'b', 2)
  t.same(stopped(), [false, false])
  for (const [partition, { token }] of started.entries()) await grant(`g/partitions/${partition}`, 'a', token)
  t.same(stopped(), [false, true])
})

t.test('a new worker of an idle group waits for a worker that is joining, and takes only its share', async (t) => {
  const { grant, started } = await startWorker(2)
  await grant('g/workers/b', 'b', 1, 'joining')
  await grant('g/workers/a', 'a', 2)
  t.equal(started.length, 0)
  await grant('g/workers/b', 'b', 1)
  t.equal(started.length, 1)
})

t.test('a worker that crashes while it joins delays an idle group by at most two seconds', async (t) => {
  const { node, grant, started } = await startWorker(2)
  await grant('g/workers/b', 'b', 1, 'joining')
  await grant('g/workers/a', 'a', 2)
  await node.pass(2000)
  t.equal(started.length, 2)
})

t.test('a new worker of a running group does not wait for a worker that is joining', async (t) => {
  const { grant, started } = await startWorker(2)
  await grant('g/workers/b', 'b', 1, 'joining')
  await grant('g/workers/c', 'c', 2)
  await grant('g/partitions/0', 'c', 3)
  await grant('g/workers/a', 'a', 4)
  t.equal(started.length, 1)
})

t.test('a worker of a large group plans once for a burst of events, at most 200 ms later', async (t) => {
  const { node, grant } = await startWorker(10_000)
  await grant('g/workers/a', 'a', 1)
  await node.pass(1000)
  const plans = t.capture(Claims.prototype, 'follow', Reflect.get(Claims.prototype, 'follow'))
  await grant('g/workers/b', 'b', 2)
  t.equal(plans().length, 1, 'the first event does not wait')
  for (let partition = 10; partition < 20; partition++) await grant(`g/partitions/${partition}`, 'b', partition)
  t.equal(plans().length, 0)
  await node.pass(100)
  t.equal(plans().length, 1)
})
