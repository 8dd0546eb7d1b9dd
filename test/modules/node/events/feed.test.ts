import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import type { Page } from '../../../../src/node/events/page.ts'
import { eventsOf } from '../../lockfsm/mirror.ts'
import { lockNamed } from '../../lockfsm/table.ts'
import { anyWorld, World } from '../../lockfsm/world.ts'
import { sampleTurns } from '../sample-turns.ts'
import { TestListener, FeedHarness } from './feed-harness.ts'
import { runCount } from '../../../support/run-count.ts'

function holdAll(harness: FeedHarness, locks: readonly string[]): void {
  harness.entry(
    null,
    locks.map((lock) => harness.numbered(harness.acquireCommand({ lock }))),
  )
  harness.host.settle()
}

t.test('a listener gets the current state of its locks, unless it opts out, and then their events', async (t) => {
  const harness = new FeedHarness()
  holdAll(harness, ['a', 'b', 'b/1', 'c'])
  harness.acquire({ lock: 'b', waitMs: 1000 })
  const below = harness.listen({ selection: { prefix: 'b' } })
  const one = harness.listen({ selection: { lock: lockNamed('b') } })
  const fromNow = harness.listen({ withState: false })
  holdAll(harness, ['d', 'b/2'])
  t.equal(below.pages.flat().at(-1)?.event, fromNow.pages.flat().at(-1)?.event, 'one object, to be encoded once')
  t.same(below.takeEvents(), ['reset', 'held b', 'waiting b', 'held b/1', 'synced', 'granted b/2'])
  t.same(one.takeEvents(), ['reset', 'held b', 'waiting b', 'synced'])
  t.same(fromNow.takeEvents(), ['reset', 'synced', 'granted d', 'granted b/2'])
})

t.test('H62 events are numbered before filtering, and a listener can resume in the middle of an entry', async (t) => {
  const harness = new FeedHarness()
  const listener = harness.listen({ selection: { prefix: 'b' } })
  holdAll(harness, ['a', 'b', 'c'])
  t.same(listener.cursor, { index: 1, number: 2 })
  t.same(harness.listen({ after: listener.cursor }).takeEvents(), ['granted c', 'synced'])
})

t.test('H60 a snapshot has no events, so current listeners and those with an older cursor get a reset', async (t) => {
  const harness = new FeedHarness()
  const listener = harness.listen()
  const after = listener.cursor
  listener.takeEvents()
  harness.install(null, [harness.numbered(harness.acquireCommand({}))])
  harness.host.settle()
  for (const each of [listener, harness.listen({ after })]) t.same(each.takeEvents(), ['reset', 'held x', 'synced'])
})

t.test(
  'an expired cursor gets a reset, but progress notices keep the cursor of an idle listener current',
  async (t) => {
    const harness = new FeedHarness(4)
    const selection = { prefix: 'quiet' }
    const listener = harness.listen({ selection })
    const old = listener.cursor
    for (let count = 0; count < 10; count++) holdAll(harness, [`busy/${count}`])
    harness.host.pass(3000)
    t.same(listener.takeEvents(), ['reset', 'synced', 'progress'])
    t.same(harness.listen({ selection, after: listener.cursor }).takeEvents(), ['synced'])
    t.same(harness.listen({ selection, after: old }).takeEvents(), ['reset', 'synced'])
  },
)

t.test('the history returns events unchanged, and retains fewer large ones', async (t) => {
  const small = new FeedHarness(3)
  const listener = small.listen()
  const happened: unknown[] = []
  const actions = [
    () => small.hold({ session: small.open(), mode: 'shared', owner: 'a', metadata: '1', lockDelayMs: 5 }),
    () => small.acquire({ limit: 2, waitMs: 9000 }),
    () => small.entry(7, [small.numbered({ kind: 'breakLock', lock: lockNamed('x'), token: null, reason: 'why' })]),
    () => small.at(12),
  ]
  listener.takeEvents()
  for (const action of actions) {
    action()
    happened.push(...eventsOf(small.state))
    small.host.settle()
  }
  t.strictSame(
    listener.pages.flat().map(({ event }) => event),
    happened,
  )

  const harness = new FeedHarness()
  for (let count = 0; count < 20; count++) harness.release(harness.hold({ metadata: 'x'.repeat(2 ** 20) }).token)
  t.equal(harness.feed.lastOf(lockNamed('x'), { before: null, limit: 100 }).length, 16)
})

t.test('a state that changes while it is sent ends up exact, and has no cursor until it is complete', async (t) => {
  const harness = new FeedHarness()
  const names = Array.from({ length: 700 }, (_, number) => `n${1000 + number}`)
  holdAll(harness, names)
  const crowd = names.map((requestId) => harness.acquireCommand({ lock: 'n1000', waitMs: 9000, requestId }))
  harness.entry(
    null,
    crowd.map((command) => harness.numbered(command)),
  )
  const listener = harness.listen({}, new TestListener(1))
  for (let step = 0; step < 5; step++) {
    t.ok(listener.pages.flat().every(({ cursor }) => cursor === null))
    harness.cancel(`n${1699 - step}`, { lock: 'n1000' })
    for (const lock of ['n1000', `n${1100 + step}`, `n${1600 + step}`])
      harness.release(harness.holder(lock) ?? 0, { lock })
    holdAll(harness, [`a${step}`, `z${step}`, `n${1100 + step}`])
    listener.read(step < 4 ? 1 : Infinity)
    harness.host.settle()
  }
  t.equal(listener.takeEvents().at(-1), 'synced')
  t.doesNotThrow(() => listener.mirror.check(harness.state))
})

t.test('a stalled listener is sent nothing more, and is dropped with a cursor to resume from', async (t) => {
  const harness = new FeedHarness()
  const listener = harness.listen({}, new TestListener(2))
  for (const lock of ['a', 'b', 'c']) holdAll(harness, [lock])
  harness.host.pass(9000)
  t.same(listener.takeEvents(), ['reset', 'synced', 'granted a'])
  harness.host.pass(1000)
  t.same([listener.takeEvents(), listener.hasEnded], [['dropped too_slow'], true])
  t.same([harness.feed.listeners, harness.feed.tooSlow, harness.host.timers], [0, 1, 0])
  t.same(harness.listen({ after: listener.cursor }).takeEvents(), ['granted b', 'granted c', 'synced'])
})

t.test('H63 a node drops its listeners when it is partitioned or stops, but not during an election', async (t) => {
  const harness = new FeedHarness()
  const listener = harness.listen()
  for (const isReady of [false, true, false]) {
    harness.fitness.canStreamEvents = isReady
    harness.host.pass(2000)
  }
  t.notOk(listener.hasEnded)
  harness.host.pass(1000)
  t.equal(listener.takeEvents().at(-1), 'dropped no_leader')
  const before = harness.listen()
  harness.feed.stop()
  for (const each of [before, harness.listen()]) t.equal(each.takeEvents().at(-1), 'dropped stopping')
})

t.test('many listeners share their pages, and use a tenth of the time regardless of the event rate', async (t) => {
  const harness = new FeedHarness()
  const { host } = harness
  let spentMs = 0
  class SlowListener extends TestListener {
    override send(page: Page): void {
      host.time += 0.25
      spentMs += 0.25
      super.send(page)
    }
  }
  const listeners = Array.from({ length: 100 }, () => harness.listen({}, new SlowListener()))
  host.pass(1000)
  for (const listener of listeners) listener.takeEvents()
  const began = host.time
  const spentBefore = spentMs
  for (let count = 0; count < 300; count++) {
    harness.release(harness.hold().token)
    host.settle()
    host.pass(10)
  }
  t.ok(spentMs - spentBefore < (host.time - began) * 0.11)
  host.pass(1000)
  t.equal(new Set(listeners.flatMap(({ pages }) => pages)).size, listeners[0]?.pages.length)
  t.ok(listeners.every((listener) => listener.takeEvents().length === 600))
})

t.test('the current state is sent in short slices from saved time, and then at a tenth of the time', async (t) => {
  const harness = new FeedHarness()
  const { host } = harness
  holdAll(harness, ['a'])
  const pageMs = 1
  let pages = 0
  class SlowListener extends TestListener {
    override send(page: Page): void {
      host.time += pageMs
      pages += 1
      super.send(page)
    }
  }
  const subscription = { selection: { prefix: '' }, after: null, withState: true }
  for (let count = 0; count < 500; count++) harness.feed.listen(subscription, new SlowListener())
  const began = host.time
  const pagesByTurn = sampleTurns(host, () => pages)
  t.ok(pages >= 100 && pages < 140, 'the savings and the burst are spent without a pause')
  t.equal(Math.max(...pagesByTurn.map((count, turn) => count - (pagesByTurn[turn - 1] ?? 0))), 5)
  host.pass(1000)
  t.ok(pages * pageMs <= 120 + (host.time - began) * 0.1 + pageMs)
})

t.test(
  'B115 a listener keeps an exact state despite stalls and failovers between nodes that evict events and install snapshots',
  async (t) => {
    const moves = fc.iterator(fc.constantFrom('stall', 'read', 'read', 'move', 'move', 'none', 'none'), {
      minLength: Infinity,
    })
    await fc.assert(
      fc.property(anyWorld, moves, fc.constantFrom('', 'a'), (entries, moves, prefix) => {
        const world = new World()
        const steady = new FeedHarness()
        const forgetful = new FeedHarness(6)
        let at = steady
        const listener = at.listen({ selection: { prefix } })
        for (const { movedMs, actions, reload } of entries) {
          const time = steady.state.time + movedMs
          const commands = world.commands(actions, time)
          world.learn(steady.entry(time, commands))
          forgetful[reload !== null && reload % 8 === 0 ? 'install' : 'entry'](time, commands)
          const { value: move } = moves.next()
          if (move === 'stall') listener.capacity = 0
          if (move === 'read') listener.read()
          if (move === 'move') {
            listener.leave()
            at = at === steady ? forgetful : steady
            if (listener.cursor !== null && !at.feed.isValidCursor(listener.cursor))
              throw new Error('a true cursor is refused')
            at.listen({ selection: { prefix }, after: listener.cursor }, listener)
          }
          at.host.settle()
          if (!listener.isFull) listener.mirror.check(steady.state, prefix)
        }
      }),
      { numRuns: runCount(60) },
    )
    t.pass()
  },
)
