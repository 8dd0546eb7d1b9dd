// Tests `LockClient.runInSession` in a cluster on virtual time.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import type { MemberSession, RunInSessionOptions, Trouble } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const ttlMs = 3000
const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const observer = cluster.client()

const isHeld = async (lock: string): Promise<boolean> => (await observer.inspect(lock)).holders.length > 0

/** One call of the work, which runs until the test settles it. */
interface Term extends PromiseWithResolvers<void> {
  readonly session: MemberSession
}

/** Joins with a member lock that is named after the test. */
async function join(t: Test, options: RunInSessionOptions = {}) {
  const troubles: Trouble[] = []
  const errors: unknown[] = []
  const terms: Term[] = []
  const client = cluster.client({ ttlMs, onTrouble: (trouble) => troubles.push(trouble) })
  const stopper = new AbortController()
  const work = (session: MemberSession): Promise<void> => {
    const term = { session, ...Promise.withResolvers<void>() }
    terms.push(term)
    return term.promise
  }
  const onError = (error: unknown): void => void errors.push(error)
  const running = client.runInSession({ onError, signal: stopper.signal, ...options, member: t.name }, work)
  t.teardown(async () => {
    for (const term of terms) term.resolve()
    await cluster.until(client.close())
  })
  await cluster.advance(0)
  const latest = (): Term => terms.at(-1) ?? assert.fail('the work has not started')
  return { client, running, stopper, terms, latest, troubles, errors }
}

t.test('work without a member lock is repeated in a new session after a loss, until it returns', async (t) => {
  const sessions: string[] = []
  const running = cluster.client().runInSession(async (session) => {
    sessions.push(session.id)
    if (sessions.length === 1) await once(session.signal, 'abort')
  })
  await cluster.advance(0)
  await cluster.loseSession(sessions[0] ?? '')
  await cluster.until(running)
  t.equal(new Set(sessions).size, 2)
})

t.test('a former member keeps its locks until every holder has returned, and then joins again', async (t) => {
  const { terms, latest, troubles, errors } = await join(t, { metadata: { state: 'starting' } })
  const { session, resolve } = latest()
  const leader = Promise.withResolvers<void>()
  const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    await leader.promise
    signal.throwIfAborted()
  }
  const warnings = t.capture(process, 'emitWarning')
  const leading = t.rejects(session.lead('leader', work), { code: 'session_ended' })
  const byHand = await session.acquire('by hand')
  await session.member.setMetadata({ state: 'ready' })

  await cluster.revokeLock(t.name)
  await cluster.advance(ttlMs / 2)
  t.match(session.signal.reason, { code: 'lock_lost', details: { endedBy: 'revoked' } })
  t.match(byHand.signal.reason, { code: 'lock_lost', message: /has lost the member lock/ })
  await t.rejects(session.acquire('new'), { code: 'session_ended' })
  resolve()
  await cluster.advance(30_000)
  t.same([terms.length, await isHeld('leader'), await isHeld('by hand')], [1, true, true])

  leader.resolve()
  await leading
  await cluster.advance(250)
  t.same([terms.length, await isHeld('leader'), await isHeld('by hand')], [2, false, false])
  t.match((await observer.inspect(t.name)).holders, [{ metadata: { state: 'starting' } }])
  t.equal(troubles.filter(({ kind }) => kind === 'session_lost').length, 1)
  t.same([errors, warnings()], [[], []])
})

t.test('a session that was lost in an outage is closed before the next one opens', async (t) => {
  const { client, terms, latest } = await join(t)
  const { session, resolve } = latest()
  const outage = cluster.partition([client])
  await cluster.advance(ttlMs)
  t.equal(session.signal.aborted, true)
  resolve()
  await cluster.advance(60_000)
  await outage.heal()
  await cluster.advance(6000)
  t.equal(terms.length, 2)
  t.same(await session.closed, { unconfirmed: [] })
})

t.test('work that returns before the client has learned of a loss is repeated', async (t) => {
  const { terms, latest } = await join(t, { ttlMs: 60_000 })
  await cluster.breakLock(t.name)
  t.equal(latest().session.signal.aborted, false)
  latest().resolve()
  await cluster.advance(250)
  t.equal(terms.length, 2)
})

t.test('after a loss, only an unrelated error is logged, and none reaches onError', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const { terms, latest, errors } = await join(t)
  await cluster.loseLock(t.name)
  latest().reject(latest().session.signal.reason)
  await cluster.advance(1000)
  t.same(warnings(), [])
  await cluster.loseLock(t.name)
  latest().reject(new Error('the database is down'))
  await cluster.advance(1000)
  t.match(warnings(), [{ args: { 0: /the database is down/ } }])
  t.same([terms.length, errors], [3, []])
})

t.test('losses in quick succession back off, and a longer term resets the delay', async (t) => {
  const { terms, latest } = await join(t)
  const rejoinMs = async (): Promise<number> => {
    const count = terms.length
    const from = cluster.now()
    await cluster.loseLock(t.name)
    latest().resolve()
    while (terms.length === count) await cluster.advance(25)
    return cluster.now() - from
  }
  for (const maxMs of [250, 500, 1000, 2000, 4000, 4000]) {
    const delayMs = await rejoinMs()
    t.ok(delayMs >= maxMs / 2 && delayMs <= maxMs, `${delayMs} ms`)
  }
  await cluster.advance(5000)
  t.ok((await rejoinMs()) <= 250)
})

t.test('a second process with the same name says once why it waits, and an outage does not end it', async (t) => {
  const first = await join(t, { owner: 'host-1' })
  const second = await join(t, { onLost: 'kill' })
  const waits = (): Trouble[] => second.troubles.filter(({ kind }) => kind === 'waits_to_join')
  await cluster.advance(900)
  t.same(waits(), [])
  await cluster.advance(200)
  const outage = cluster.partition([second.client])
  await cluster.advance(3 * ttlMs)
  await outage.heal()
  await cluster.advance(10_000)
  t.same(waits(), [
    { kind: 'waits_to_join', message: `waiting to join as ${t.name}, which host-1 holds`, lock: t.name },
  ])
  first.latest().resolve()
  await cluster.advance(100)
  t.same([second.terms.length, second.errors], [1, []])
})

type Member = Awaited<ReturnType<typeof join>>

const stops: Readonly<Record<string, (member: Member) => unknown>> = {
  'the caller aborts': ({ stopper }) => stopper.abort(),
  'the client closes': ({ client }) => client.close(),
  'the session is closed': ({ latest }) => latest().session.close(),
  'the member lock is released': ({ latest }) => latest().session.member.release(),
}

for (const [cause, stop] of Object.entries(stops))
  t.test(`if ${cause}, the work is told to stop, keeps its locks until it returns, and is not repeated`, async (t) => {
    const member = await join(t)
    const { session, resolve } = member.latest()
    const lock = await session.acquire('kept')
    const stopping = stop(member)
    t.same([session.signal.aborted, lock.signal.aborted], [true, true])
    await cluster.advance(2 * ttlMs)
    await lock.setMetadata({ state: 'draining' })
    resolve()
    await cluster.until(Promise.all([stopping, member.running]))
    t.same([member.terms.length, await isHeld('kept'), await isHeld(t.name)], [1, false, false])
    t.same([member.troubles, member.errors], [[], []])
    t.same(await member.client.close(), { unconfirmed: [] })
  })

t.test('a close with a time limit leaves the session of running work to expire', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const client = cluster.client({ ttlMs })
  void client.runInSession(async (session) => {
    await session.acquire(t.name)
    await new Promise(() => {})
  })
  await cluster.advance(0)
  t.match(await cluster.until(client.close({ timeoutMs: 100 })), { unconfirmed: [{ what: 'session' }] })
  t.match(warnings()[0], { args: { 0: /^session \S+ is left to expire/ } })
  t.equal(await isHeld(t.name), true)
})

t.test('invalid options fail at once', async (t) => {
  const work = (): void => void t.fail('the work must not run')
  for (const options of [{ metadata: {} }, { member: '' }, { ttlMs: 1 }, { member: 'a', waitMs: 1 }])
    await t.rejects(observer.runInSession(work, options), { code: 'invalid_option' })
})
