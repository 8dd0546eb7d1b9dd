// Tests the search for cycles of owners that wait for each other.
import t from 'tap'
import assert from 'node:assert/strict'
import { parseScope } from '../../../../src/lockfsm/state/scopes.ts'
import { deadlockLimits, findDeadlocks } from '../../../../src/lockfsm/views/deadlocks.ts'
import { fc } from '../../../support/fast-check.ts'
import { lockNamed, Table } from '../table.ts'
import type { AcquireOptions } from '../table.ts'

const minute = 60_000

function world() {
  const table = new Table()
  const ask = (owner: string | null, lock: string, options: AcquireOptions = {}) =>
    table.acquire({ ...(owner !== null && { owner }), lock, ttlMs: minute, waitMs: minute, pollMs: minute, ...options })
  const search = (isReadable: (lock: string) => boolean = () => true) => findDeadlocks(table.state, isReadable)
  /** Each cycle as `waiter>lock` steps, after the waits have become old enough. */
  const cycles = (isReadable?: (lock: string) => boolean) => {
    table.at(deadlockLimits.waitedMinMs)
    return search(isReadable).deadlocks.map(({ waits }) =>
      waits.map(({ waiter, lock }) => `${waiter.owner ?? waiter.session}>${lock}`).join(' '),
    )
  }
  return { table, ask, search, cycles }
}

t.test('two owners without sessions that wait for each other are reported after five seconds', async (t) => {
  const { ask, search, cycles } = world()
  for (const [owner, lock] of ['ax', 'by', 'ay', 'bx', 'cx']) ask(owner ?? '', lock ?? '')
  t.same(search(), { deadlocks: [], isPartial: false })
  t.same(cycles(), ['a>y b>x'])
  t.match(search().deadlocks[0]?.waits[0], { waitedMs: 5000, holder: { owner: 'b', token: 2 } })
  t.same(
    cycles((lock) => lock !== 'y'),
    [],
    'a cycle through a lock that the caller may not read stays hidden',
  )
})

t.test('a cycle can lead through shared holders, multi-lock requests and sessions without an owner', async (t) => {
  const { table, ask, cycles } = world()
  const session = table.open(minute)
  ask('reader', 'x', { mode: 'shared' })
  ask('a', 'x', { mode: 'shared' })
  ask(null, 'y', { session })
  ask('a', 'free', { others: ['y'] })
  ask(null, 'x', { session })
  t.same(cycles(), [`a>y ${session}>x`])
})

t.test('owners that wait for themselves, anonymous requests and standbys are no deadlock', async (t) => {
  const crossing: Record<string, (made: ReturnType<typeof world>, owner: string, lock: string) => unknown> = {
    'one owner': ({ ask }, _, lock) => ask('a', lock),
    anonymous: ({ ask }, _, lock) => ask(null, lock),
    elections: ({ ask }, owner, lock) => ask(owner, lock, { metadata: '{"value":null}' }),
    'elections with metadata': ({ ask }, owner, lock) => ask(owner, lock, { metadata: '{"1":2,"a":3,"value":"b"}' }),
    jobs: ({ ask }, owner, lock) => ask(owner, lock, { once: 'monday' }),
    partitions: ({ table, ask }, owner, lock) => {
      const session = table.open(minute)
      ask(owner, `g/workers/${session}`, { session })
      ask(owner, `g/partitions/${lock}`, { session })
    },
  }
  for (const [kind, ask] of Object.entries(crossing)) {
    const made = world()
    for (const [owner = '', lock = ''] of ['ax', 'by', 'ay', 'bx']) ask(made, owner, lock)
    t.same([made.cycles(), made.table.state.waiting], [[], 2], kind)
  }
})

/** The cycles among requests that all have the owner `worker`. A step has a lock, and a session number or `-` for none. */
function cyclesOfReplicas(steps: string, options: AcquireOptions = {}): readonly string[] {
  const { table, ask, search, cycles } = world()
  const sessions = Array.from({ length: 4 }, () => table.open(minute))
  for (const [number, lock = ''] of steps.split(' ')) {
    const session = sessions[Number(number) - 1]
    ask('worker', lock, { ...(session !== undefined && { session }), ...options })
  }
  cycles()
  return search().deadlocks.map(({ waits }) =>
    waits.map(({ waiter, holder }) => `${waiter.session}>${holder.session}`).join(' '),
  )
}

t.test('sessions with the same owner name that wait for each other are a deadlock', async (t) => {
  t.same(cyclesOfReplicas('1x 2y 1y 2x'), ['s-1>s-2 s-2>s-1'])
  t.same(cyclesOfReplicas('1x 2y 1y 2x 3v 4w 3w 4v'), ['s-1>s-2 s-2>s-1', 's-3>s-4 s-4>s-3'])
  t.same(cyclesOfReplicas('1x 2y 3z 1y 2z 3x'), ['s-1>s-2 s-2>s-3 s-3>s-1'])
})

t.test('replicas that merely queue, and the tasks of one process, are no deadlock', async (t) => {
  t.same(cyclesOfReplicas('1x 2y 2x 3y'), [], 'a chain')
  t.same(cyclesOfReplicas('1x 1y 1y 1x'), [], 'one session')
  t.same(cyclesOfReplicas('1x -y 1y -x'), [], 'a session and plain leases')
  t.same(cyclesOfReplicas('1x 2x 1x 2x 3x', { mode: 'permits', limit: 2 }), [], 'a busy semaphore')
})

t.test('an owner may hold and wait in different sessions or in none, and its cycle is reported once', async (t) => {
  for (const holds of [null, 0])
    for (const waits of [null, 0, 1]) {
      const { table, ask, cycles } = world()
      const sessions = { a: [table.open(minute), table.open(minute)], b: [table.open(minute), table.open(minute)] }
      const askIn = (number: number | null, owner: 'a' | 'b', lock: string) =>
        ask(owner, lock, number === null ? {} : { session: sessions[owner][number] ?? '' })
      askIn(holds, 'a', 'x')
      askIn(holds, 'b', 'y')
      askIn(waits, 'a', 'y')
      askIn(waits, 'b', 'x')
      t.same(cycles(), ['a>y b>x'], `holds in ${holds}, waits in ${waits}`)
    }
})

t.test('a nested or quoted `value` in the metadata does not make a lock an election', async (t) => {
  for (const metadata of [{ order: { value: 1 } }, { 'a"value': 1 }, { note: '"value":' }]) {
    const { ask, cycles } = world()
    for (const [owner = '', lock = ''] of ['ax', 'by', 'ay', 'bx'])
      ask(owner, lock, { metadata: JSON.stringify(metadata) })
    t.same(cycles(), ['a>y b>x'], JSON.stringify(metadata))
  }
})

t.test('a lock that was granted in the last five seconds is part of no deadlock', async (t) => {
  const { table, ask, search, cycles } = world()
  const session = table.open(minute)
  ask('c', 'x', { session })
  for (const [owner = '', lock = ''] of ['ax', 'by', 'ay', 'bx']) ask(owner, lock)
  table.at(4000)
  table.close(session)
  t.same(cycles(), [])
  table.at(9000)
  t.equal(search().deadlocks.length, 1, 'it is once the queue has stood still for that long')
})

t.test('the waiters of a paused lock are no deadlock until it is resumed', async (t) => {
  const { table, ask, cycles } = world()
  for (const [owner = '', lock = ''] of ['ax', 'by', 'ay', 'bx']) ask(owner, lock)
  table.send({
    kind: 'pause',
    ...parseScope('x'),
    durationMs: null,
    reason: null,
    owner: null,
    at: 0,
    submittedAt: table.state.time,
  })
  t.same(cycles(), [])
  table.send({ kind: 'resume', ...parseScope('x'), submittedAt: table.state.time })
  t.same(cycles(), ['a>y b>x'])
})

t.test('owners that share a busy semaphore are no deadlock, however long they hold their permits', async (t) => {
  const { table, ask, cycles } = world()
  for (const owner of 'abababab') ask(owner, 's', { mode: 'permits', limit: 3 })
  t.same([cycles(), table.state.waiting], [[], 5])
})

t.test('a cycle leads through a semaphore only if its other holders cannot return enough permits', async (t) => {
  const cyclesWith = ({ permits }: { permits: number }) => {
    const { ask, cycles } = world()
    ask('a', 'x')
    for (const owner of ['b', 'working']) ask(owner, 's', { mode: 'permits', limit: 2 })
    ask('a', 's', { mode: 'permits', limit: 2, permits })
    ask('b', 'x')
    return cycles()
  }
  t.same(cyclesWith({ permits: 1 }), [])
  t.same(cyclesWith({ permits: 2 }), ['a>s b>x'])
})

t.test('a reader that queues behind a writer waits for that writer', async (t) => {
  const cyclesWith = ({ reader }: { reader: string }) => {
    const { ask, search, cycles } = world()
    ask('a', 'x', { mode: 'shared' })
    ask('writer', 'x')
    ask(reader, 'x', { mode: 'shared' })
    return [cycles(), search().deadlocks[0]?.waits.map(({ holder, behind }) => [holder.owner, behind?.owner])]
  }
  t.same(cyclesWith({ reader: 'a' }), [
    ['writer>x a>x'],
    [
      ['a', undefined],
      ['a', 'writer'],
    ],
  ])
  t.same(cyclesWith({ reader: 'b' }), [[], undefined], 'an ordinary queue is no deadlock')
})

t.test('a waiter shares a semaphore only with a holder of the same owner, identity and session', async (t) => {
  type Party = { owner: string | null; identity: string | null; session: 0 | 1 }
  const cycleCountWith = (holder: Party, waiter: Party): number => {
    const { table, ask, cycles } = world()
    const sessions = [table.open(minute), table.open(minute)] as const
    const askAs = ({ owner, identity, session }: Party, lock: string, options: AcquireOptions = {}) => {
      table.as(identity)
      ask(owner, lock, { session: sessions[session], ...options })
    }
    const other: Party = { owner: 'other', identity: null, session: 0 }
    askAs(holder, 'semaphore', { limit: 2 })
    askAs(other, 'semaphore', { limit: 2 })
    askAs(waiter, 'x')
    askAs(waiter, 'semaphore', { limit: 2, permits: 2 })
    askAs(other, 'x')
    return cycles().length
  }
  const named: Party = { owner: 'a', identity: 'ann', session: 0 }
  const unnamed: Party = { owner: null, identity: null, session: 0 }
  t.equal(cycleCountWith(named, named), 0)
  t.equal(cycleCountWith(named, { ...named, session: 1 }), 1)
  t.equal(cycleCountWith(named, { ...named, identity: 'bob' }), 1)
  t.equal(cycleCountWith(unnamed, unnamed), 0)
  t.equal(cycleCountWith(unnamed, { ...unnamed, session: 1 }), 1)
})

t.test('the search identifies the holders of a lock once, and not for each of its waiters', async (t) => {
  const ownerReadsWith = (waiterCount: number): number => {
    const { table, ask } = world()
    for (let number = 0; number <= waiterCount; number++) ask(`host-${number}`, 'x', { session: table.open(minute) })
    const holder = table.state.locks.get(lockNamed('x'))?.holder
    table.at(deadlockLimits.waitedMinMs)
    let reads = 0
    Object.defineProperty(holder, 'owner', { get: () => `host-0 (read ${++reads})` })
    findDeadlocks(table.state, () => true)
    return reads
  }
  t.equal(ownerReadsWith(20), ownerReadsWith(1))
})

t.test('the search says when it has stopped at its limit', async (t) => {
  const { table, ask, search, cycles } = world()
  for (let pair = 0; pair <= deadlockLimits.cyclesMax; pair++)
    for (const [owner, lock] of ['ax', 'by', 'ay', 'bx']) ask(`${owner}${pair}`, `${lock}${pair}`)
  t.same([cycles().length, search().isPartial], [deadlockLimits.cyclesMax, true])
  const last = lockNamed(`x${deadlockLimits.cyclesMax}`)
  t.match(
    findDeadlocks(table.state, () => true, last),
    {
      deadlocks: [{ waits: [Object, { lock: last }] }],
      isPartial: false,
    },
    'a cycle beyond the limit is found by its lock',
  )
})

t.test('every reported cycle exists, and none remains among the other owners', async () => {
  const edges = fc.array(fc.tuple(fc.nat(6), fc.nat(6)), { maxLength: 12 })
  const property = fc.property(edges, (all) => {
    const { ask, search, cycles } = world()
    for (let owner = 0; owner <= 6; owner++) ask(`${owner}`, `${owner}`)
    for (const [from, to] of all) ask(`${from}`, `${to}`)
    cycles()
    const found = search().deadlocks.map(({ waits }) => waits)
    for (const waits of found)
      for (const [index, { holder }] of waits.entries())
        assert.equal(holder.owner, waits[(index + 1) % waits.length]?.waiter.owner)
    const reported = new Set(found.flat().map(({ waiter }) => Number(waiter.owner)))
    assert.equal(reported.size, found.flat().length, 'no owner is in two cycles')
    // A graph has no cycle if repeatedly removing the edges to owners that wait for nothing leaves it empty.
    let rest = all.filter(([from, to]) => from !== to && !reported.has(from) && !reported.has(to))
    for (const _ of all) rest = rest.filter(([, to], __, left) => left.some(([from]) => from === to))
    assert.deepEqual(rest, [])
  })
  await fc.assert(property, { numRuns: 200 })
})
