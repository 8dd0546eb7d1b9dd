import t from 'tap'
import { setTimeout as wait } from 'node:timers/promises'
import { whenAborted } from '../../../../src/client/runtime/stop-signal.ts'
import { gate, lost, ManualLeaseManager, startWorld } from '../../../support/client/client-world.ts'
import { releaseOnAbort } from '../../../support/client/release-on-abort.ts'

t.test('close() ends all sessions, waits and campaigns, and waits for the releases', async (t) => {
  const { client, other, queued, free, leases, member } = await startWorld(t)
  const lock = await client.acquire('a lock')
  const session = await client.session()
  const inSession = await session.acquire('in a session')
  const long = await client.acquire('a long one', { waitMs: Infinity })
  const leadership = await client.elect('an office').elected()
  for (const held of [lock, inSession, long, leadership]) releaseOnAbort(held)
  await other().acquire('busy')
  const waits = [client.acquire('busy'), session.acquire('busy'), client.acquire('busy', { waitMs: Infinity })]
  await queued('busy', 3)
  const candidate = client.elect('busy')
  await queued('busy', 4)

  const closing = client.close()
  for (const wait of waits) await t.rejects(wait, { code: 'closed' })
  await t.rejects(candidate.elected(), { code: 'closed' })
  t.same(await closing, { unconfirmed: [] })
  t.match(lock.signal.reason, { code: 'closed' })
  for (const name of ['a lock', 'in a session', 'a long one', 'an office']) await free(name)
  await queued('busy', 0)
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
  t.equal(leases.held.length, 0)
  t.equal(leases.isClosed, true)
})

t.test('after close() every call fails as closed, and another close() returns the same result', async (t) => {
  const { client, sent } = await startWorld(t)
  const session = await client.session()
  const lock = await client.acquire('x')
  t.capture(process, 'emitWarning')
  const first = await client.close({ timeoutMs: 30 })
  t.equal(await client.close(), first)
  const before = sent.length
  const closed = { name: 'HoldfastError', code: 'closed' }
  await t.rejects(client.acquire('x'), closed)
  await t.rejects(client.acquire('x', { waitMs: Infinity }), closed)
  await t.rejects(client.tryAcquire('x', { retry: { attempts: 3 } }), closed)
  await t.rejects(
    client.withLock('x', () => t.fail('no work')),
    closed,
  )
  await t.rejects(client.session(), closed)
  await t.rejects(session.acquire('x'), closed)
  await t.rejects(client.leader('x'), closed)
  t.throws(() => client.elect('x'), closed)
  await lock.release()
  await session.close()
  t.equal(sent.length, before, 'nothing more is sent')
})

t.test('close() reports what it could not confirm', async (t) => {
  const { client, other, queued, intercept: meddle } = await startWorld(t, { timeoutMs: 100 })
  releaseOnAbort(await client.acquire('lock'))
  const session = await client.session()
  await other().acquire('busy')
  const waiting = client.acquire('busy')
  await queued('busy', 1)
  meddle(() => new Promise(() => {}))
  const closing = client.close({ timeoutMs: 40 })
  await t.rejects(waiting, { code: 'closed' })
  const { unconfirmed } = await closing
  t.same(
    unconfirmed.map(({ what, name }) => `${what} ${name}`).toSorted(),
    ['lock lock', 'request busy', `session ${session.id}`].toSorted(),
  )
})

t.test('close() also reports the session of a long wait if closing it was not confirmed', async (t) => {
  const { client, other, queued, intercept: meddle, leases } = await startWorld(t, { timeoutMs: 60 })
  await other().acquire('busy')
  const waiting = client.acquire('busy', { waitMs: Infinity })
  await queued('busy', 1)
  const { what } = leases.last
  meddle(({ path }, go) => (path.startsWith('/v1/sessions/') ? new Promise(() => {}) : go()))
  const closing = client.close()
  await t.rejects(waiting, { code: 'closed' })
  t.same(await closing, { unconfirmed: [{ what: 'session', name: what.kind === 'session' ? what.session : '' }] })
})

t.test('a lock that is granted while the client closes is released', async (t) => {
  const { client, free, intercept: meddle, leases } = await startWorld(t)
  const asked = gate()
  const go = gate()
  meddle(async ({ path }, pass) => {
    const response = await pass()
    if (!path.endsWith('/acquire')) return response
    asked.open()
    await go.opened
    return response
  })
  const acquiring = client.acquire('crossed')
  await asked.opened
  const closing = client.close()
  go.open()
  await t.rejects(acquiring, { code: 'closed' })
  t.same(await closing, { unconfirmed: [] })
  await free('crossed')
  t.equal(leases.held.length, 0)
})

t.test('close() at any moment of an acquire leaves no lock behind', async (t) => {
  const { other, intercept: meddle, free, sent } = await startWorld(t)
  for (let ticks = 0; ticks < 12; ticks++) {
    const leases = new ManualLeaseManager()
    const client = other({}, leases)
    let closing: Promise<unknown> = Promise.resolve()
    meddle(async ({ path }, go) => {
      const response = await go()
      if (path.endsWith('/acquire') || path === '/v1/sessions') {
        void inTicks(ticks, () => {
          closing = client.close()
        })
      }
      return response
    })
    const acquiring = [client.acquire('alone'), client.acquire('own session', { waitMs: Infinity })]
    for (const outcome of await Promise.allSettled(acquiring)) {
      if (outcome.status === 'rejected') t.match(outcome.reason, { code: 'closed' })
      else await whenAborted(outcome.value.signal).then(() => outcome.value.release())
    }
    t.same(await closing, { unconfirmed: [] })
    const before = sent.length
    await free('alone')
    await free('own session')
    t.equal(sent.length, before, 'a closed client sends nothing')
    t.equal(leases.held.length, 0)
  }
})

t.test('close() at any moment of a campaign leaves nothing behind', async (t) => {
  const { other, intercept: meddle, free, member } = await startWorld(t)
  for (let ticks = 0; ticks < 40; ticks++) {
    const leases = new ManualLeaseManager()
    const client = other({}, leases)
    meddle(ticks % 2 === 0 ? null : (_, go) => inTicks(ticks, () => {}).then(go))
    const election = client.elect('office', {
      onElected: ({ signal }) => signal.addEventListener('abort', () => void election.resign()),
      onLost: () => t.fail('nothing was lost'),
    })
    await inTicks(ticks, () => {})
    t.same(await client.close(), { unconfirmed: [] })
    await t.rejects(election.elected(), { code: 'closed' })
    t.equal(leases.held.length, 0)
  }
  await free('office')
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
})

t.test('withLock does not start the work if the client was closed before', async (t) => {
  const { other, intercept: meddle, free } = await startWorld(t)
  for (let ticks = 0; ticks < 12; ticks++) {
    const client = other()
    let closing: Promise<unknown> = Promise.resolve()
    let isClosed = false
    meddle(async ({ path }, go) => {
      const response = await go()
      if (path.endsWith('/acquire')) {
        void inTicks(ticks, () => {
          isClosed = true
          closing = client.close()
        })
      }
      return response
    })
    const working = client.withLock('work', async () => t.equal(isClosed, false))
    await working.catch((error: unknown) => t.match(error, { code: 'closed' }))
    await closing
    await free('work')
  }
})

async function inTicks(count: number, run: () => void): Promise<void> {
  for (let tick = 0; tick < count; tick++) await Promise.resolve()
  run()
}

t.test('close() tells work under a lock to stop, and keeps the lock until the work has ended', async (t) => {
  const { client, holders } = await startWorld(t)
  const begun = gate()
  const told = gate()
  const windDown = gate()
  const working = client.withLock('job', async ({ signal }) => {
    begun.open()
    await wait(100_000, null, { signal }).catch(() => {})
    told.open()
    await windDown.opened
    return 'ended in order'
  })
  await begun.opened
  const closing = client.close()
  await told.opened
  t.same(await holders('job'), ['tester'])
  windDown.open()
  t.equal(await working, 'ended in order')
  t.same(await closing, { unconfirmed: [] })
  t.same(await holders('job'), [])
})

t.test('if work does not end in time, close() leaves its lock held and reports it', async (t) => {
  const { client, holders, leases } = await startWorld(t)
  const begun = gate()
  const never = gate()
  const working = client.withLock('stubborn', () => {
    begun.open()
    return never.opened
  })
  await begun.opened
  t.same(await client.close({ timeoutMs: 30 }), { unconfirmed: [{ what: 'lock', name: 'stubborn' }] })
  t.same(await holders('stubborn'), ['tester'])
  t.match(leases.held, [{ isRunningOut: true }], 'nobody renews it, and its loss still counts')
  never.open()
  await working
  t.equal(leases.held.length, 0)
})

t.test('await using closes a client at the end of the block', async (t) => {
  const { other, member } = await startWorld(t)
  {
    await using client = other()
    await client.session()
  }
  t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
})

t.test('close() retries unconfirmed releases, and reports those that fail again', async (t) => {
  for (const isBack of [true, false]) {
    const { client, intercept: meddle, free, member } = await startWorld(t, { timeoutMs: 600 })
    const lock = await client.acquire('lock')
    const session = await client.session()
    const unheard = { code: 'outcome_unknown' }
    const work = client.withLock('work', () => {
      meddle(lost)
      throw new Error('of the work')
    })
    await t.rejects(work, { message: 'of the work' })
    await t.rejects(lock.release(), unheard)
    await t.rejects(session.close(), unheard)
    if (isBack) meddle(null)
    const { unconfirmed } = await client.close()
    const names = unconfirmed.map(({ what, name }) => `${what} ${name}`)
    t.same(names.toSorted(), isBack ? [] : ['lock lock', 'lock work', `session ${session.id}`])
    if (!isBack) continue
    await free('lock')
    await free('work')
    t.same((await member.app.inject('/v1/sessions')).json().sessions, [])
  }
})

t.test('close() waits for releases that are already in flight', async (t) => {
  const { client, intercept: meddle } = await startWorld(t, { timeoutMs: 600 })
  const session = await client.session()
  const election = client.elect('office')
  await election.elected()
  meddle(lost)
  const unheard = { code: 'outcome_unknown' }
  const ends = [t.rejects(session.close(), unheard), t.rejects(election.resign(), unheard)]
  const { unconfirmed } = await client.close()
  t.ok(unconfirmed.some(({ name }) => name === session.id))
  t.ok(unconfirmed.some(({ name }) => name !== session.id))
  await Promise.all(ends)
})

t.test('close() does not report a lock that turns out to have ended before', async (t) => {
  const { client, intercept: meddle } = await startWorld(t)
  releaseOnAbort(await client.acquire('lock'))
  const stale = {
    status: 412,
    body: { code: 'token_stale', detail: 'expired' },
    cluster: null,
    leader: null,
    retryAfterMs: null,
  }
  meddle(async ({ path }, go) => (path.endsWith('/release') ? stale : go()))
  t.same(await client.close(), { unconfirmed: [] })
})
