// Tests `LockClient.view` against scripted event streams on virtual time, and against a real node.
import t from 'tap'
import type { Test } from 'tap'
import { ByteStream } from '../../../../src/client/connections/byte-stream.ts'
import { LockClient } from '../../../../src/client/index.ts'
import type { ViewChange, ViewOptions } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { ManualLeaseManager } from '../../../support/client/client-world.ts'
import { problem, VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult } from '../../../support/client/virtual-environment.ts'

const reset = { type: 'reset' }
const synced = { type: 'synced' }

function event(type: string, lock: string, token: number, fields: object = {}): object {
  const holder = { token, session: null, owner: null, mode: 'exclusive', sequence: token, heldMs: 0, expiresInMs: 1 }
  const end = type === 'released' ? { endedBy: type } : {}
  return { type, lock, queueLength: 0, holder: { ...holder, metadata: null, ...fields }, ...end }
}

/** A stream with these events, which then ends or falls silent. */
function stream(events: readonly object[], then: 'ends' | 'falls silent' = 'ends'): ScriptedResult {
  const chunks = events.map((each) => Buffer.from(`data: ${JSON.stringify(each)}\n\n`))
  const { promise: closed, resolve } = Promise.withResolvers<null>()
  const read = async () => chunks.shift() ?? (then === 'ends' ? null : closed)
  return { status: 200, body: new ByteStream({ read, close: () => resolve(null) }) }
}

function describe(change: ViewChange): string {
  return 'holder' in change ? `${change.type} ${change.holder.lock} ${change.holder.token}` : change.type
}

class Environment extends VirtualEnvironment {
  override createLeaseManager(): ManualLeaseManager {
    return new ManualLeaseManager()
  }
}

/** Opens a view whose attempts get these responses, and then none. */
function open(t: Test, responses: readonly ScriptedResult[], options: ViewOptions = {}) {
  const environment = new Environment((_, count) => responses[count] ?? 'silence')
  const client = new LockClient({ endpoints: ['http://a:7100'], onTrouble: () => {} }, environment)
  t.teardown(() => environment.run(client.close()))
  const changes: string[] = []
  const opening = client.view({ prefix: '' }, { onChange: (change) => changes.push(describe(change)), ...options })
  return { environment, client, changes, opening }
}

t.test('a view reports only real changes of holders, and orders them by lock and token', async (t) => {
  const initial = [event('held', 'b', 3), event('held', 'a', 10), event('held', 'a', 9), event('held', 'a', 9)]
  const later = [
    event('changed', 'b', 3, { mode: 'shared' }),
    event('changed', 'b', 3, { metadata: { zones: ['x'] } }),
    event('revoked', 'a', 9, { revoked: true }),
    event('resting', 'c', 11, { mode: 'resting' }),
    event('released', 'unknown', 1),
  ]
  const { environment, changes, opening } = open(t, [stream([reset, ...initial, synced, ...later], 'falls silent')])
  const view = await environment.run(opening)
  await environment.pass(100)
  t.same(changes, ['added b 3', 'added a 10', 'added a 9', 'synced', 'changed b 3', 'changed a 9'])
  const holders = view.holders()
  t.match(holders, [{ token: 9, revoked: true }, { token: 10, revoked: false }, { token: 3 }])
  t.equal(view.holders(), holders, 'the snapshot is reused')
  t.ok([holders, holders[2], holders[2]?.metadata?.['zones']].every(Object.isFrozen))
})

t.test('after an interrupted reset, a view reports the differences, with the removals first', async (t) => {
  const same = event('held', 'same', 1, { metadata: { a: 1, b: 2 } })
  const reordered = event('held', 'same', 1, { metadata: { b: 2, a: 1 } })
  const { environment, changes, opening } = open(t, [
    stream([reset, same, event('held', 'replaced', 2), event('held', 'updated', 3), synced]),
    stream([reset, event('held', 'brief', 4)]),
    stream(
      [reset, event('held', 'replaced', 5), reordered, event('held', 'updated', 3, { metadata: {} }), synced],
      'falls silent',
    ),
  ])
  await environment.run(opening)
  await environment.pass(1000)
  t.same(changes.slice(4), ['stale', 'removed replaced 2', 'added replaced 5', 'changed updated 3', 'synced'])
})

t.test('a reset on an open stream makes the view stale, and it keeps its holders', async (t) => {
  const { environment, opening } = open(t, [stream([reset, event('held', 'a', 1), synced, reset], 'falls silent')])
  const view = await environment.run(opening)
  await environment.pass(100)
  t.same([view.isSynced, view.holders().length], [false, 1])
})

t.test('a silent stream makes the view stale once, and it keeps its holders', async (t) => {
  const { environment, changes, opening } = open(t, [stream([reset, event('held', 'a', 1), synced], 'falls silent')])
  const view = await environment.run(opening)
  await environment.pass(9000)
  t.equal(view.isSynced, true)
  await environment.pass(60_000)
  t.same([changes, view.isSynced, view.holders().length], [['added a 1', 'synced', 'stale'], false, 1])
})

t.test('a view does not open before it is synced, unless it is denied or canceled', async (t) => {
  const stopper = new AbortController()
  const waiting = open(t, [stream([reset, event('held', 'a', 1)])], { signal: stopper.signal })
  const canceled = t.rejects(waiting.opening, { code: 'aborted' })
  await waiting.environment.pass(60_000)
  stopper.abort()
  await canceled
  t.same(waiting.changes, [])
  const denied = open(t, [stream([]), problem(400, 'invalid_request')])
  await t.rejects(denied.environment.run(denied.opening), { code: 'invalid_request' })
})

t.test('timeoutMs limits the wait for the first holders, and not the life of the view', async (t) => {
  const late = open(t, [stream([reset, event('held', 'a', 1)], 'falls silent')], { timeoutMs: 1000 })
  await t.rejects(late.environment.run(late.opening), { code: 'unreachable' })
  t.equal(late.environment.nowMs, 1000)
  const { environment, opening } = open(t, [stream([reset, synced], 'falls silent')], { timeoutMs: 1000 })
  const view = await environment.run(opening)
  await environment.pass(5000)
  t.equal(view.isSynced, true)
})

t.test('a listener that throws or closes the view breaks nothing, and is not called after the close', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  let calls = 0
  const onChange: ViewOptions['onChange'] = (_, view) => {
    if (++calls === 1) throw new Error('the listener is broken')
    void view.close()
  }
  const events = [reset, event('held', 'a', 1), event('held', 'b', 2), event('held', 'c', 3), synced]
  const { environment, opening } = open(t, [stream(events, 'falls silent')], { onChange })
  const view = await environment.run(opening)
  await view.closed
  t.same([calls, view.isSynced, view.holders().length], [2, false, 3])
  t.match(warnings(), [{ args: { 0: /the listener is broken/ } }])
})

t.test('a view follows a member of a real node, and a denial ends it', async (t) => {
  const warnings = t.capture(process, 'emitWarning')
  const identities = { worker: { hold: ['*'] }, router: { read: ['*'] } }
  await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1, identities })
  const changes: string[] = []
  const view = await cluster
    .client({ key: cluster.keyOf('router') })
    .view<{ port: number }>({ prefix: 'workers/' }, { onChange: ({ type }) => changes.push(type) })
  const worker = cluster.client({ key: cluster.keyOf('worker') })
  await worker.runInSession({ member: 'workers/a' }, ({ member }) => member.setMetadata({ port: 80 }))
  await worker.acquire('workers/b', { metadata: { port: 81 } })
  await cluster.advance(100)
  cluster.revokeKey('router')
  await t.rejects(cluster.until(view.closed), { code: 'unauthenticated' })
  t.same(changes, ['synced', 'added', 'changed', 'removed', 'added', 'stale'])
  t.same([view.isSynced, view.holders()[0]?.metadata?.port], [false, 81])
  t.match(warnings(), [{ args: { 0: /^the view of prefix workers\/ has ended/ } }])
})
