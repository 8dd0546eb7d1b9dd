// Tests options that a method would ignore, and releases of a run without an outcome.
import t from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'
import { startWorld } from '../../../support/client/client-world.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const client = cluster.client()
const holdersOf = async (name: string) => (await client.inspect(name)).holders
const invalid = (message: RegExp) => ({ code: 'invalid_option', message })

t.test('an option of another method is rejected before anything is acquired', async (t) => {
  const session = await client.session()
  const shared: object = { onLost: 'kill' }
  await t.rejects(session.acquire('x', shared), invalid(/^onLost: is not an option of session.acquire\(\).* acquire,/))
  await t.rejects(client.acquire('x', { retryMs: 1000 }), invalid(/^retryMs: is valid only with `once`/))
  t.same(await holdersOf('x'), [])
  await (await client.acquire('x', Object({ retry: undefined }))).release()
})

t.test('a call that releases does so before it rejects an unknown option', async (t) => {
  const typo: object = { timeout: 5000 }
  const session = await client.session()
  await session.acquire('session')
  const election = client.elect('election')
  await election.elected()
  const lock = await client.acquire('lock')
  const group = await client.acquireAll(['group'])
  const ends: Record<string, Promise<unknown>> = {
    lock: lock.release(typo),
    group: group.release(typo),
    session: session.close(typo),
    election: election.resign(typo),
  }
  await Promise.all(Object.values(ends).map((end) => t.rejects(end, invalid(/^timeout: .* did you mean timeoutMs/))))
  for (const name of Object.keys(ends)) t.same(await holdersOf(name), [], name)
})

const mistakes = {
  'a typo': { result: 'done' },
  'an invalid outcome': { outcome: 'ok' },
  'a string': 'done',
}

for (const [kind, options] of Object.entries(mistakes))
  t.test(`a run that is released with ${kind} frees its lock, and is given up`, async (t) => {
    const lock = await client.acquire(kind, { once: 'today' })
    const message = /run today of job .* was released without a valid outcome.* Pass outcome 'done'/
    await t.rejects(lock.release(options as object), invalid(message))
    t.same(await holdersOf(kind), [])
    t.match(await client.runs(kind), [{ state: 'given_up' }])
  })

t.test("a release in `finally` keeps the work's error, and the run is attempted again", async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const attempt = async (): Promise<void> => {
    const lock = await client.acquire('finally', { once: 'today' })
    try {
      throw new Error('of the work')
    } finally {
      await lock.release()
    }
  }
  await t.rejects(attempt(), { message: 'of the work' })
  t.match(warnings(), [{ args: { 0: 'run today of job finally was released without an outcome, so this attempt' } }])
  const next = await client.acquire('finally', { once: 'today' })
  t.equal(next.run?.attempt, 2)
  await next.release({ outcome: 'done' })
})

for (const waitMs of [0, Infinity])
  t.test(`a late done completes a run that a mistake has given up, with waitMs ${waitMs}`, async (t) => {
    const lock = await client.acquire(t.name, { once: 'today', waitMs })
    await t.rejects(lock.release(Object({ outcome: 'ok' })), { code: 'invalid_option' })
    await cluster.advance(10)
    await lock.release({ outcome: 'done' })
    t.match(await client.runs(t.name), [{ state: 'done' }])
  })

t.test('a late done is rejected by a cluster that cannot complete the run', async (t) => {
  const { client: ofWorld, intercept } = await startWorld(t)
  const lock = await ofWorld.acquire('job', { once: 'today' })
  await t.rejects(lock.release(Object({ outcome: 'ok' })), { code: 'invalid_option' })
  const body = { lock: 'job', token: lock.token, released: true, repeated: true }
  intercept(async () => ({ status: 200, body, cluster: null, leader: null, retryAfterMs: null }))
  await t.rejects(lock.release({ outcome: 'done' }), { code: 'attempts_exhausted' })
})

t.test('a release in `finally` does nothing after the outcome has been reported', async (t) => {
  const lock = await client.acquire('reported', { once: 'today' })
  await lock.release({ outcome: 'done' })
  await lock.release()
  t.match(await client.runs('reported'), [{ state: 'done' }])
})
