// Tests `LockClient.lead`, which runs a function while the client is the leader.
import t from 'tap'
import { eventually } from '../../../support/http/calling.ts'
import { gate, startWorld } from '../../../support/client/client-world.ts'

const untilAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

t.test('work runs while its client leads, and again after leadership was lost and regained', async (t) => {
  const { client, other, leases, member } = await startWorld(t)
  const tokens: number[] = []
  const leading = client.lead('scheduler', async ({ token, signal }) => {
    tokens.push(token)
    await untilAborted(signal)
  })
  await eventually(() => (tokens.length === 1 ? true : null))
  const { what } = leases.last
  if (what.kind === 'session') await member.app.inject({ method: 'DELETE', url: `/v1/sessions/${what.session}` })
  leases.last.lose()
  await eventually(() => (tokens.length === 2 ? true : null))
  t.ok((tokens[1] ?? 0) > (tokens[0] ?? 0))
  t.match(await other().leader('scheduler'), { token: tokens[1], value: null })
  t.same(await client.close(), { unconfirmed: [] })
  await leading
})

t.test('a closing client waits for the work of a leader, and nothing is thrown', async (t) => {
  const { client, holders } = await startWorld(t)
  const begun = gate()
  const end = gate()
  const leading = client.lead('slow', async ({ signal }) => {
    begun.open()
    await untilAborted(signal).catch(() => {})
    await end.opened
    signal.throwIfAborted()
  })
  await begun.opened
  const closing = client.close()
  t.same(await holders('slow'), ['tester'])
  end.open()
  t.same(await closing, { unconfirmed: [] })
  await leading
  t.same(await holders('slow'), [])
})

t.test('if the work throws, the error is reported and another candidate may lead', async (t) => {
  const { client, other, queued } = await startWorld(t)
  const errors: unknown[] = []
  const isNext = gate()
  const fail = gate()
  let terms = 0
  const work = async (): Promise<void> => {
    terms++
    if (terms > 1) return
    isNext.open()
    await fail.opened
    throw new Error('of the work')
  }
  const leading = client.lead('failing', work, { value: 1, onError: (error) => errors.push(error) })
  await isNext.opened
  const next = other().acquire('failing')
  await queued('failing', 1)
  fail.open()
  const lock = await next
  await eventually(() => (errors.length === 1 ? true : null))
  t.match(errors, [{ message: 'of the work' }])
  await lock.release()
  await leading
  t.equal(terms, 2, 'and work that returns has ended its candidacy')
})

t.test('a candidate leaves the queue when its signal aborts', async (t) => {
  const { client, other, queued } = await startWorld(t)
  const holder = await other().acquire('line')
  const abort = new AbortController()
  const leading = client.lead('line', () => t.fail('never leads'), { signal: abort.signal })
  await queued('line', 1)
  abort.abort()
  await leading
  await queued('line', 0)
  await holder.release()
})

t.test('a wrong argument, and a closed client, reject the call', async (t) => {
  const { client } = await startWorld(t)
  await t.rejects(client.lead('x', Object('no function')), {
    code: 'invalid_option',
    message: /^work: must be a function/,
  })
  await t.rejects(
    client.lead('x', () => {}, { ttlMs: 3 }),
    { code: 'invalid_option' },
  )
  await client.close()
  await t.rejects(
    client.lead('x', () => {}),
    { code: 'closed' },
  )
})

for (const how of ['released its lock', 'closed its session']) {
  t.test(`work runs again if it returned after another caller had ${how}`, async (t) => {
    const { client, member } = await startWorld(t)
    let terms = 0
    await client.lead('import', async ({ token }) => {
      if (++terms > 1) return
      const session = (await client.inspect('import')).holders[0]?.session
      const { statusCode } = await member.app.inject(
        how === 'released its lock'
          ? { method: 'POST', url: '/v1/locks/import/release', payload: { token, session } }
          : { method: 'DELETE', url: `/v1/sessions/${session}` },
      )
      t.ok(statusCode < 300)
    })
    t.equal(terms, 2)
  })
}
