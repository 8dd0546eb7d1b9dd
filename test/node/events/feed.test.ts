import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import type { Page } from '../../../src/node/events/page.ts'
import { eventsOf } from '../../lockfsm/mirror.ts'
import { lockNamed } from '../../lockfsm/table.ts'
import { anyWorld, World } from '../../lockfsm/world.ts'
import { Ear, Station } from './station.ts'

function holdAll(station: Station, locks: readonly string[]): void {
  station.entry(
    null,
    locks.map((lock) => station.numbered(station.acquireCommand({ lock }))),
  )
  station.host.settle()
}

t.test('a listener gets the current state of its locks, unless it opts out, and then their events', async (t) => {
  const station = new Station()
  holdAll(station, ['a', 'b', 'b/1', 'c'])
  station.acquire({ lock: 'b', waitMs: 1000 })
  const below = station.listen({ selection: { prefix: 'b' } })
  const one = station.listen({ selection: { lock: lockNamed('b') } })
  const fromNow = station.listen({ withState: false })
  holdAll(station, ['d', 'b/2'])
  t.equal(below.pages.flat().at(-1)?.event, fromNow.pages.flat().at(-1)?.event, 'one object, to be encoded once')
  t.same(below.heard(), ['reset', 'held b', 'waiting b', 'held b/1', 'synced', 'granted b/2'])
  t.same(one.heard(), ['reset', 'held b', 'waiting b', 'synced'])
  t.same(fromNow.heard(), ['reset', 'synced', 'granted d', 'granted b/2'])
})

t.test('H62 events are numbered before filtering, and a listener can resume in the middle of an entry', async (t) => {
  const station = new Station()
  const ear = station.listen({ selection: { prefix: 'b' } })
  holdAll(station, ['a', 'b', 'c'])
  t.same(ear.cursor, { index: 1, number: 2 })
  t.same(station.listen({ after: ear.cursor }).heard(), ['granted c', 'synced'])
})

t.test('H60 a snapshot has no events, so current listeners and those with an older cursor get a reset', async (t) => {
  const station = new Station()
  const ear = station.listen()
  const after = ear.cursor
  ear.heard()
  station.install(null, [station.numbered(station.acquireCommand({}))])
  station.host.settle()
  for (const each of [ear, station.listen({ after })]) t.same(each.heard(), ['reset', 'held x', 'synced'])
})

t.test(
  'an expired cursor gets a reset, but progress notices keep the cursor of an idle listener current',
  async (t) => {
    const station = new Station(4)
    const selection = { prefix: 'quiet' }
    const ear = station.listen({ selection })
    const old = ear.cursor
    for (let count = 0; count < 10; count++) holdAll(station, [`busy/${count}`])
    station.host.pass(3000)
    t.same(ear.heard(), ['reset', 'synced', 'progress'])
    t.same(station.listen({ selection, after: ear.cursor }).heard(), ['synced'])
    t.same(station.listen({ selection, after: old }).heard(), ['reset', 'synced'])
  },
)

t.test('the history returns events unchanged, and retains fewer large ones', async (t) => {
  const small = new Station(3)
  const ear = small.listen()
  const happened: unknown[] = []
  const acts = [
    () => small.hold({ session: small.open(), mode: 'shared', owner: 'a', metadata: '1', lockDelayMs: 5 }),
    () => small.acquire({ limit: 2, waitMs: 9000 }),
    () => small.entry(7, [small.numbered({ kind: 'breakLock', lock: lockNamed('x'), token: null, reason: 'why' })]),
    () => small.at(12),
  ]
  ear.heard()
  for (const act of acts) {
    act()
    happened.push(...eventsOf(small.state))
    small.host.settle()
  }
  t.strictSame(
    ear.pages.flat().map(({ event }) => event),
    happened,
  )

  const station = new Station()
  for (let count = 0; count < 20; count++) station.release(station.hold({ metadata: 'x'.repeat(2 ** 20) }).token)
  t.equal(station.feed.lastOf(lockNamed('x'), 100).length, 16)
})

t.test('a state that changes while it is sent ends up exact, and has no cursor until it is complete', async (t) => {
  const station = new Station()
  const names = Array.from({ length: 700 }, (_, number) => `n${1000 + number}`)
  holdAll(station, names)
  const crowd = names.map((requestId) => station.acquireCommand({ lock: 'n1000', waitMs: 9000, requestId }))
  station.entry(
    null,
    crowd.map((command) => station.numbered(command)),
  )
  const ear = station.listen({}, new Ear(1))
  for (let step = 0; step < 5; step++) {
    t.ok(ear.pages.flat().every(({ cursor }) => cursor === null))
    station.cancel(`n${1699 - step}`, { lock: 'n1000' })
    for (const lock of ['n1000', `n${1100 + step}`, `n${1600 + step}`])
      station.release(station.holder(lock) ?? 0, { lock })
    holdAll(station, [`a${step}`, `z${step}`, `n${1100 + step}`])
    ear.read(step < 4 ? 1 : Infinity)
    station.host.settle()
  }
  t.equal(ear.heard().at(-1), 'synced')
  t.doesNotThrow(() => ear.mirror.check(station.state))
})

t.test('a stalled listener is sent nothing more, and is dropped with a cursor to resume from', async (t) => {
  const station = new Station()
  const ear = station.listen({}, new Ear(2))
  for (const lock of ['a', 'b', 'c']) holdAll(station, [lock])
  station.host.pass(9000)
  t.same(ear.heard(), ['reset', 'synced', 'granted a'])
  station.host.pass(1000)
  t.same([ear.heard(), ear.hasEnded], [['dropped too_slow'], true])
  t.same([station.feed.listeners, station.feed.tooSlow, station.host.timers], [0, 1, 0])
  t.same(station.listen({ after: ear.cursor }).heard(), ['granted b', 'granted c', 'synced'])
})

t.test('H63 a node drops its listeners when it is partitioned or stops, but not during an election', async (t) => {
  const station = new Station()
  const ear = station.listen()
  for (const isReady of [false, true, false]) {
    station.isReady = isReady
    station.host.pass(2000)
  }
  t.notOk(ear.hasEnded)
  station.host.pass(1000)
  t.equal(ear.heard().at(-1), 'dropped no_leader')
  const before = station.listen()
  station.feed.stop()
  for (const each of [before, station.listen()]) t.equal(each.heard().at(-1), 'dropped stopping')
})

t.test('many listeners share their pages, and use a tenth of the time regardless of the event rate', async (t) => {
  const station = new Station()
  const { host } = station
  let spentMs = 0
  class CostlyEar extends Ear {
    override send(page: Page): void {
      host.time += 0.25
      spentMs += 0.25
      super.send(page)
    }
  }
  const ears = Array.from({ length: 100 }, () => station.listen({}, new CostlyEar()))
  host.pass(1000)
  for (const ear of ears) ear.heard()
  const [began, spentBefore] = [host.time, spentMs]
  for (let count = 0; count < 300; count++) {
    station.release(station.hold().token)
    host.settle()
    host.pass(10)
  }
  t.ok(spentMs - spentBefore < (host.time - began) * 0.11)
  host.pass(1000)
  t.equal(new Set(ears.flatMap(({ pages }) => pages)).size, ears[0]?.pages.length)
  t.ok(ears.every((ear) => ear.heard().length === 600))
})

t.test(
  'B115 a listener keeps an exact state despite stalls and failovers between nodes that evict events and install snapshots',
  async (t) => {
    const moves = fc.infiniteStream(fc.constantFrom('stall', 'read', 'read', 'move', 'move', 'none', 'none'))
    fc.assert(
      fc.property(anyWorld, moves, fc.constantFrom('', 'a'), (entries, moves, prefix) => {
        const [world, steady, forgetful] = [new World(), new Station(), new Station(6)]
        let at = steady
        const ear = at.listen({ selection: { prefix } })
        for (const { movedMs, actions, reload } of entries) {
          const time = steady.state.time + movedMs
          const commands = world.commands(actions, time)
          world.learn(steady.entry(time, commands))
          forgetful[reload !== null && reload % 8 === 0 ? 'install' : 'entry'](time, commands)
          const { value: move } = moves.next()
          if (move === 'stall') ear.room = 0
          if (move === 'read') ear.read()
          if (move === 'move') {
            ear.leave()
            at = at === steady ? forgetful : steady
            if (ear.cursor !== null && !at.feed.isPossible(ear.cursor)) throw new Error('a true cursor is refused')
            at.listen({ selection: { prefix }, after: ear.cursor }, ear)
          }
          at.host.settle()
          if (!ear.isFull) ear.mirror.check(steady.state, prefix)
        }
      }),
      { numRuns: 60, seed: 115 },
    )
    t.pass()
  },
)
