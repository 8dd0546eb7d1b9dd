// Tests a worker whose events lag behind the responses to its requests, against a scripted node.
import t from 'tap'
import { PassThrough } from 'node:stream'
import { ByteStream } from '../../../src/client/calls/byte-stream.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import { groupOf } from '../../../src/client/partitions/group.ts'
import { ManualLeaseManager } from '../../support/client/client-world.ts'
import { granted, VirtualEnvironment } from '../../support/client/virtual-environment.ts'

t.test('a worker gives a partition up only because of an assignment that includes its grant', async (t) => {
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
  const grant = (lock: string, session: string, token: number) => {
    const facts = { owner: null, mode: 'exclusive', sequence: token, heldMs: 0, expiresInMs: 1 }
    const holder = { session, token, metadata: { digest: groupOf('g', 2).digest, status: 'active' }, ...facts }
    return send({ type: 'granted', lock, queueLength: 0, holder })
  }
  const started: { token: number; signal: AbortSignal }[] = []
  const stopped = () => started.map(({ signal }) => signal.aborted)
  new LockClient({ endpoints: ['http://a:7100'] }, node).partitions(
    'g',
    2,
    (held) => new Promise(() => started.push(held)),
  )

  await send({ type: 'synced' })
  await grant('g/workers/a', 'a', 1)
  await grant('g/workers/b', 'b', 2)
  t.same(stopped(), [false, false])
  for (const [partition, { token }] of started.entries()) await grant(`g/partitions/${partition}`, 'a', token)
  t.same(stopped(), [false, true])
})
