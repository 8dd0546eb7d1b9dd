// Tests elections inside a session.
import t from 'tap'
import type { ClientLock, LockSession } from '../../../../src/client/index.ts'
import { gate, startWorld } from '../../../support/client/client-world.ts'

/** Leads with work that ignores its signal and runs until `finish` is called. */
async function startLeading(session: LockSession) {
  const finished = gate()
  let result: Promise<void> = Promise.resolve()
  const lock = await new Promise<ClientLock>((elected) => {
    result = session.lead('x', { value: 'here' }, async (held) => {
      elected(held.lock)
      await finished.opened
    })
  })
  return { lock, result, finish: finished.open }
}

t.test('a leader needs no renewal of its own, and leaves the session open when it has finished', async (t) => {
  const { client, leases, holders } = await startWorld(t)
  const session = await client.session()
  const { result, finish } = await startLeading(session)
  t.match(await client.inspect('x'), { holders: [{ session: session.id, metadata: { value: 'here' } }] })
  t.equal(leases.held.length, 1)
  finish()
  await result
  t.same(await holders('x'), [])
  session.assertHeld()
})

t.test('if the session is lost, the leader and a waiting candidate fail instead of campaigning again', async (t) => {
  const { client, leases, queued } = await startWorld(t)
  const session = await client.session()
  const { lock, result, finish } = await startLeading(session)
  const candidate = session.lead('x', () => t.fail('the candidate is never elected'))
  await queued('x', 1)
  leases.last.lose()
  t.match(lock.signal.reason, { code: 'lock_lost' })
  await t.rejects(candidate, { code: 'session_ended' })
  finish()
  await t.rejects(result, { code: 'session_ended' })
})

for (const closed of ['session', 'client'] as const)
  t.test(`closing the ${closed} ends the campaign, and keeps the leadership until the work has ended`, async (t) => {
    const { client, other, holders } = await startWorld(t)
    const session = await client.session()
    const { lock, result, finish } = await startLeading(session)
    const closing = { session, client }[closed].close()
    t.equal(await other().tryAcquire('x', { retry: { attempts: 3, minMs: 5 } }), null)
    t.match(lock.signal.reason, { code: 'closed' })
    finish()
    await Promise.all([result, closing])
    t.same(await holders('x'), [])
  })
