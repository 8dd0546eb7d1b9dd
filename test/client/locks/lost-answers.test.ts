// Broken locks, and answers that are lost or late at that very moment.
import { once } from 'node:events'
import t from 'tap'
import { gate, startWorld } from '../../support/client/client-world.ts'

const unknown = { status: 503, body: { code: 'outcome_unknown', detail: 'it may or may not have been done' } }

t.test('H56 who has lost the answer and one of several locks gives back the others, and asks anew', async (t) => {
  const { client, meddle } = await startWorld(t)
  const session = await client.session()
  meddle(async (_, go) => {
    meddle(null)
    const answer = await go()
    await client.break('b')
    return { ...answer, ...unknown }
  })
  const { locks } = await session.acquireAll(['a', 'b'], { waitMs: 20_000 })
  for (const { name, token } of locks) t.match((await client.inspect(name)).holders, [{ token }])
})

t.test('H57 a break whose answer is lost is not sent again', async (t) => {
  const { client, meddle, sent } = await startWorld(t)
  meddle(async (_, go) => ({ ...(await go()), ...unknown }))
  await t.rejects(client.break('x'), { code: 'outcome_unknown' })
  t.equal(sent.filter((call) => call.endsWith('/break')).length, 1)
})

t.test('H49 a lock is found broken although its grant arrives after the renewal that told of it', async (t) => {
  const { client, meddle, leases } = await startWorld(t)
  const session = await client.session()
  const compared = gate()
  meddle(async ({ method, path }, go) => {
    const answer = await go()
    if (method === 'GET') setImmediate(() => compared.open())
    if (!path.endsWith('/acquire')) return answer
    await client.break('early')
    leases.last.renewed?.(1, 1)
    await compared.opened
    return answer
  })
  const { signal } = await session.acquire('early')
  leases.last.renewed?.(1, 1)
  await once(signal, 'abort')
  t.match(signal.reason, { details: { endedBy: 'broken' } })
})
