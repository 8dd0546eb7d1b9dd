// Tests the client behind a gateway that encodes the path again.
import t from 'tap'
import { findNameMismatch } from '../../../../src/client/calls/name-check.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import { ManualLeaseManager, startWorld } from '../../../support/client/client-world.ts'
import { VirtualEnvironment } from '../../../support/client/virtual-environment.ts'

const gateway = 'http://gateway:1'
const mismatch = { code: 'bad_answer', message: /"a\/b".*"a%2Fb": a gateway or proxy .* encoding/ }

/** Each response is about `a%2Fb`, and names a leader that the client can reach without the gateway. */
function behindGateway(status: number, fields: object) {
  const world = new VirtualEnvironment(({ method, fields: { requestId } }) => {
    if (method === 'DELETE') return { status: 200, body: { state: 'released' } }
    return { status, body: { requestId, ...fields }, leader: 'http://leader:1' }
  })
  world.createLeaseManager = () => new ManualLeaseManager()
  return { world, client: new LockClient({ endpoints: [gateway], onTrouble: () => {} }, world) }
}

for (const status of [200, 202])
  t.test(`after status ${status} for another lock, the request is withdrawn through the same gateway`, async (t) => {
    const grant = { lock: 'a%2Fb', token: 1, sequence: 1, ttlMs: 9000, validForMs: 9000, mode: 'exclusive' }
    const { world, client } = behindGateway(status, grant)
    await t.rejects(world.run(client.withLock('a/b', () => t.fail('the work has started'))), mismatch)
    t.same(await world.run(client.close()), { unconfirmed: [] })
    t.match(world.sent, [
      { endpoint: gateway, path: '/v1/locks/a%2Fb/acquire' },
      { endpoint: gateway, path: `/v1/locks/a%2Fb/requests/${String(world.sent[0]?.fields['requestId'])}` },
    ])
  })

t.test('reads, renewals and commands reject a response about another name', async (t) => {
  const view = { holders: [], queue: [], queueLength: 0, waiting: 0, runs: [] }
  const { world, client } = behindGateway(200, { lock: 'a%2Fb', job: 'a%2Fb', token: 5, validForMs: 9000, ...view })
  for (const method of ['inspect', 'leader', 'runs', 'revoke', 'break'] as const)
    await t.rejects(world.run<unknown>(client[method]('a/b')), mismatch, method)
  await t.rejects(world.run(client.adopt('a/b', 5)), mismatch)
})

t.test('a schedule reports the history of another job, and does not announce itself there', async (t) => {
  const { world, client } = behindGateway(200, { job: 'a%2Fb', waiting: 0, runs: [], schedule: null })
  const errors: unknown[] = []
  client.schedule('a/b', '30 2 * * *', () => t.fail('the work has started'), { onError: (error) => errors.push(error) })
  await world.run(new Promise<void>((resolve) => world.setTimer(3000, resolve)))
  await world.run(client.close())
  t.match(errors, [mismatch])
  t.same(new Set(world.sent.map(({ method }) => method)), new Set(['GET']))
})

t.test('the multi-lock routes name no lock, but a lock may have their names', async (t) => {
  for (const path of ['/v1/locks/acquire', '/v1/locks/release']) {
    t.equal(findNameMismatch('POST', path, { lock: 'a' }), null)
    t.match(findNameMismatch('GET', path, { lock: 'a' }), { code: 'bad_answer' })
    t.match(findNameMismatch('POST', `${path}/acquire`, { lock: 'a' }), { code: 'bad_answer' })
  }
})

t.test('a node returns every name as it was requested', async (t) => {
  const { client } = await startWorld(t)
  for (const name of ['a/b', 'a%2Fb', '100%', ' a+b ', 'a?b#c;d', 'e\u0301', '\u9501/\u{1f512}', 'acquire']) {
    await client.once(name, 'run', async () => t.equal((await client.inspect(name)).holders.length, 1))
    t.equal((await client.runs(name)).length, 1)
    await client.withLocks([name, 'other'], () => {})
  }
})
