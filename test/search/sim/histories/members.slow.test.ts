// Tests adding, removing and moving members on full nodes (H64 to H71), including operator mistakes.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { MemberRequest, MemberResult } from '../../../../src/node/operators/member-requests.ts'
import type { Machine } from '../machines/machine.ts'
import { addressOf } from '../machines/network.ts'
import type { Scenario } from '../scenario/parameters.ts'
import { outcomeOf, grantOf, Script } from '../world/script.ts'
import { eagerCompaction, countLogLines, acceptDisk, isLeader, work } from './fixture.ts'

/** Five machines, some of which have bootstrapped a cluster. The others wait to be added. */
class TestCluster {
  readonly script: Script

  constructor(initialMembers: number, change: Partial<Scenario> = {}) {
    this.script = new Script({
      members: 5,
      spares: 5 - initialMembers,
      faults: ['changeMembers'],
      ...change,
    }).bootstrap()
  }

  /** The leader, the other initial members, and then the remaining machines. */
  get machines(): readonly [Machine, Machine, Machine, Machine, Machine] {
    const [b, c, d, e] = this.script.followers
    assert(b !== undefined && c !== undefined && d !== undefined && e !== undefined, 'all five run')
    return [this.script.leader, b, c, d, e]
  }

  get voters(): readonly NodeId[] {
    return this.script.world.memberChanges.voters
  }

  /** Makes the requests at the same moment. */
  askAll(...asked: readonly (readonly [Machine, MemberRequest])[]): readonly MemberResult[] {
    const results: MemberResult[] = []
    for (const [at, request] of asked)
      this.script.world.memberChanges.ask(at, request, (result) => results.push(result))
    this.script.until(() => results.length === asked.length, 'the operators have their answers')
    return results
  }

  ask(request: MemberRequest, at = this.script.leader): MemberResult | undefined {
    return this.askAll([at, request])[0]
  }

  add(machine: Machine, isForced = false): void {
    const result = this.ask(adding(machine, { isForced }))
    assert(result?.kind === 'done', () => JSON.stringify(result))
    this.script.until(() => this.voters.includes(machine.id), `${machine.id} votes`)
  }

  /** Waits until the machine's process exits, and returns its failure code. */
  exitCodeOf({ id }: Machine): string | undefined {
    const { failures } = this.script.world
    this.script.until(() => failures.has(id), `${id} ends`)
    const code = failures.get(id)?.code
    failures.delete(id)
    return code
  }

  /** Starts the machine with an empty disk, with `--join` or the given flags. */
  startEmpty(machine: Machine, flags: Partial<Machine['flags']> = {}): void {
    machine.wipe()
    this.script.world.memberChanges.configureJoin(machine)
    machine.flags = { ...machine.flags, ...flags }
    machine.start()
  }
}

function adding({ id, address }: Machine, other: { address?: string; isForced?: boolean } = {}): MemberRequest {
  return { kind: 'add', member: id, address, isForced: false, ...other }
}

const removing = ({ id }: Machine, isForced = false): MemberRequest => ({ kind: 'remove', member: id, isForced })
const done = { kind: 'done', isChanged: true }

t.test(
  'a lock stays held and its waiter stays queued while the cluster grows from one member to five and shrinks to another one',
  async (t) => {
    const cluster = new TestCluster(1, { compaction: eagerCompaction })
    const { script } = cluster
    const [a, b, c, d, e] = cluster.machines
    const held = script.hold(a, { ttlMs: 600_000 })
    work(script, a)
    for (const machine of [b, c, d, e]) cluster.add(machine)
    t.equal(countLogLines(script, /installed a snapshot/), 4)
    const waiting = script.acquire(e, { requestId: script.requestId() })
    for (const machine of [a, b, c, d]) {
      t.same(cluster.ask(removing(machine), machine), done, 'it is asked to remove itself')
      t.equal(cluster.exitCodeOf(machine), 'removed')
    }
    t.same([cluster.voters, script.read(e)], [[e.id], held.token])
    script.release(e, held)
    script.advance(10)
    const { token } = grantOf(waiting)
    work(script, e)
    e.crash(true)
    e.start()
    script.advance(1500)
    t.equal(script.read(e), token, 'its checkpoint says that it is alone')
  },
)

t.test('B95 removing the leader delays no grant for longer than a few round trips', async (t) => {
  const cluster = new TestCluster(3)
  const { script } = cluster
  const [a, b] = cluster.machines
  script.world.memberChanges.ask(b, removing(a))
  let longestMs = 0
  while (a.isUp) {
    const { now } = script
    work(script, b, 1)
    longestMs = Math.max(longestMs, script.now - now)
  }
  t.ok(longestMs < 100, `${longestMs} ms of virtual time`)
})

t.test(
  'H64 adding a member while another is dead is rejected with advice to remove first, and succeeds if forced',
  async (t) => {
    const cluster = new TestCluster(3)
    const [a, , c, d] = cluster.machines
    c.crash(true)
    cluster.script.advance(600)
    t.same(cluster.ask(adding(d)), { kind: 'removeFirst', silent: [c.id] })
    cluster.add(d, true)
    t.ok(cluster.script.hold(a))
  },
)

t.test('H65 a member responds to an unknown candidate at the address in its handshake', async (t) => {
  const cluster = new TestCluster(3)
  const { script } = cluster
  const [a, b, c, d] = cluster.machines
  b.crash(false)
  cluster.add(d, true)
  t.same(cluster.ask(removing(c)), done)
  const { token } = script.hold(d)
  for (const machine of [a, c]) machine.crash(true)
  b.start()
  script.until(() => b.node?.replica?.leader === d.id, 'the new member leads')
  t.equal(script.read(b), token)
})

for (const isDamaged of [false, true]) {
  const which = isDamaged ? 'has lost its state' : 'was down'
  t.test(`H65 a member that ${which} gets a snapshot from a leader that its log does not list`, async (t) => {
    const cluster = new TestCluster(3, { compaction: eagerCompaction })
    const { script } = cluster
    const [a, b, , d] = cluster.machines
    work(script, a)
    b.crash(false)
    if (isDamaged) t.ok(b.disk.flipBit({ kind: 'checkpoint' }))
    cluster.add(d, true)
    script.replicaOf(a).operators.transfer({ to: d.id, done: () => {} })
    script.until(() => isLeader(d), 'the new member leads')
    const { token } = script.hold(d, { ttlMs: 600_000 })
    work(script, d)
    const { appliedIndex } = script.replicaOf(d)
    script.lines.length = 0
    b.start()
    script.until(() => b.node?.replica?.leader === d.id, 'b hears from the new member')
    script.until(() => script.replicaOf(b).appliedIndex >= appliedIndex, 'b has caught up')
    t.equal(countLogLines(script, /installed a snapshot/), 1)
    t.equal(script.read(b), token)
  })
}

t.test(
  'H69 the attempts of a removed node end with its removal, and a new node of that name reuses no command ID',
  async (t) => {
    const cluster = new TestCluster(3)
    const { script } = cluster
    const [a, , c] = cluster.machines
    const epoch = () => script.world.lockChecks.state.epochs.get(c.id)?.epoch ?? 0
    const held = script.hold(a)
    script.acquire(c, { requestId: script.requestId() })
    script.advance(50)
    const before = epoch()
    c.crash(true)
    t.same(cluster.ask(removing(c)), done)
    script.advance(2500)
    script.release(a, held)
    t.equal(script.holder(), null, 'nothing is granted to nobody')
    cluster.startEmpty(c)
    cluster.add(c)
    t.ok(script.hold(c))
    t.ok(epoch() > before + 2 ** 39)
  },
)

t.test(
  'H70 B91 a removed member that restarts with its disk learns of its removal, and causes no election',
  async (t) => {
    const cluster = new TestCluster(3, { compaction: eagerCompaction })
    const { script } = cluster
    const [a, , c, d] = cluster.machines
    cluster.add(d)
    for (const machine of [c, d]) {
      machine.crash(false)
      t.same(cluster.ask(removing(machine)), done)
      work(script, a)
      machine.start()
      t.equal(cluster.exitCodeOf(machine), 'removed')
    }
    t.equal(script.world.raftChecks.leaders.size, 1)
  },
)

t.test('H70 a new member stays when it replays the removal of an earlier member with the same name', async (t) => {
  const cluster = new TestCluster(3, { appendBytesMax: 50, compaction: { ...eagerCompaction, tailBytes: 1_000_000 } })
  const [a, , c] = cluster.machines
  cluster.ask(removing(c))
  cluster.exitCodeOf(c)
  const removedAt = cluster.script.world.raftChecks.lastCommitted
  work(cluster.script, a, 40)
  cluster.startEmpty(c)
  cluster.ask(adding(c))
  cluster.script.until(() => (c.disk.durable().state.checkpoint?.index ?? 0) >= removedAt, 'it has read so far')
  c.crash(true)
  c.start()
  cluster.script.until(() => cluster.voters.includes(c.id), 'it votes')
  t.same([countLogLines(cluster.script, /installed a snapshot/), c.isUp], [0, true])
})

t.test(
  'H70 a node that was removed before it had joined, and is added again, stays when it replays the removal',
  async (t) => {
    const cluster = new TestCluster(3, { appendBytesMax: 50 })
    const [a, , , d] = cluster.machines
    cluster.ask(adding(d))
    d.crash(false)
    work(cluster.script, a, 6)
    cluster.ask(removing(d))
    work(cluster.script, a, 6)
    d.start()
    cluster.add(d)
    t.same([countLogLines(cluster.script, /installed a snapshot/), d.isUp], [0, true])
  },
)

t.test('B96 a learner that lags, or keeps disconnecting, is not promoted until it keeps up', async (t) => {
  // The outages delay health reports, which must not pass for a long round trip, whichever of them they hit.
  for (const phaseMs of [0, 100, 200, 300, 400]) {
    const cluster = new TestCluster(3)
    const { script } = cluster
    const [a, , , d] = cluster.machines
    cluster.ask(adding(d))
    script.until(() => d.node?.replica?.fitness.canStartRequests === true, 'it has caught up')
    d.disk.stall('log')
    work(script, a, 1)
    script.advance(5000 + phaseMs)
    t.equal(cluster.voters.length, 3, 'it answers, but stores nothing')
    for (let count = 0; count < 15; count++) {
      script.advance(300)
      script.isolate(d)
      script.advance(800)
      if (count === 0) d.disk.resume()
      script.heal()
    }
    t.equal(cluster.voters.length, 3)
    script.advance(1500)
    t.equal(cluster.voters.length, 4)
  }
})

t.test('H90 a member is added and promoted with round trips of 600 ms', async (t) => {
  const cluster = new TestCluster(3)
  const { script, machines } = cluster
  for (const from of machines) for (const to of machines) script.world.network.slow(from.id, to.id, 300)
  script.advance(3000)
  cluster.ask(adding(machines[3]))
  script.advance(15_000)
  t.equal(cluster.voters.length, 4)
})

t.test('H71 B92 a member that has moved is found, even by one that was down during the move', async (t) => {
  const cluster = new TestCluster(5)
  const { script } = cluster
  const [a, b, c] = cluster.machines
  const move: MemberRequest = { kind: 'move', member: c.id, address: addressOf(c.id, 2), isForced: false }
  t.match(cluster.ask(move), { kind: 'unfit', why: /nothing listens there/ })
  for (const machine of [b, c]) machine.crash(false)
  script.world.memberChanges.configureJoin(c, move.address)
  c.start()
  t.same(cluster.ask(move), done)
  script.advance(2500)
  script.replicaOf(a).operators.transfer({ to: c.id, done: () => {} })
  script.until(() => script.world.leader === c, 'it leads')
  b.start()
  script.until(
    () => b.node?.replica?.fitness.canStartRequests === true && script.isSettled,
    'the one that was away follows it',
  )
  t.ok(script.hold(b))
})

t.test('H71 a new member is found by one that joined before it and has no log entries yet', async (t) => {
  const cluster = new TestCluster(5)
  const { script } = cluster
  const [a, b, c, d, e] = cluster.machines
  // They reuse the names of initial members, so they dial each other before any entry has given them an address.
  for (const machine of [d, e]) {
    cluster.ask(removing(machine))
    cluster.exitCodeOf(machine)
    cluster.startEmpty(machine)
  }
  cluster.ask(adding(d))
  script.until(() => (d.node?.replica ?? null) !== null, 'the first has joined')
  script.isolate(d, [a, b, c])
  cluster.add(e, true)
  script.replicaOf(a).operators.transfer({ to: e.id, done: () => {} })
  script.until(() => script.world.leader === e, 'the second leads')
  t.equal(d.disk.durable().lastIndex, 0)
  script.heal()
  script.until(() => cluster.voters.includes(d.id), 'the first votes', 10_000)
})

t.test('a member whose move is uncommitted is still found at its old address, even after a restart', async (t) => {
  const cluster = new TestCluster(1)
  const { script } = cluster
  const [a, b] = cluster.machines
  cluster.add(b)
  const address = addressOf(b.id, 2)
  script.world.memberChanges.ask(a, { kind: 'move', member: b.id, address, isForced: true })
  const hasMove = () => script.replicaOf(b).core.raft.configuration.some((member) => member.address === address)
  script.until(hasMove, 'both have the entry')
  script.isolate(a)
  script.advance(100)
  for (const machine of [a, b]) machine.crash(false)
  script.heal()
  a.flags = { ...a.flags, join: [a.address] }
  for (const machine of [a, b]) machine.start()
  script.until(() => script.isSettled, 'one of them leads')
  t.ok(script.hold(b))
})

t.test('when all addresses change at once, flags bring the members together again', async (t) => {
  const cluster = new TestCluster(2)
  const [a, b, c] = cluster.machines
  cluster.add(c)
  const addresses = new Map([a, b, c].map(({ id }) => [id, addressOf(id, 2)]))
  for (const machine of [a, b, c]) {
    machine.crash(false)
    machine.flags = { members: [], addresses, join: [...addresses.values()] }
    machine.start()
  }
  cluster.script.advance(3000)
  for (const [member, address] of addresses)
    t.same(cluster.ask({ kind: 'move', member, address, isForced: false }), done)
})

t.test(
  'a member that joined later and lost its disk waits until it is replaced, as an initial member does',
  async (t) => {
    const cluster = new TestCluster(2)
    const [a, , c] = cluster.machines
    cluster.add(c)
    cluster.startEmpty(c)
    t.match(cluster.ask(adding(c)), { kind: 'alreadyMember' })
    cluster.script.advance(500)
    t.equal(
      countLogLines(cluster.script, /is already a member with a different disk.*holdfast replace-disk n3 [0-9a-f]{32}/),
      1,
    )
    acceptDisk(cluster.script, c, a)
    t.ok(cluster.script.hold(c))
  },
)

t.test('a node that is added twice, under a wrong name or at a wrong address changes nothing', async (t) => {
  const cluster = new TestCluster(3)
  const [, b, , d, e] = cluster.machines
  t.match(cluster.ask(adding(d, { address: addressOf(d.id, 9) })), { why: /no node responds at n4:9: nothing listens/ })
  t.match(cluster.ask(adding(d, { address: e.address })), { why: /is n5, not n4/ })
  t.same(cluster.ask(adding(d, { address: b.address })), { kind: 'addressTaken', by: b.id })
  cluster.startEmpty(e, { members: cluster.machines.map(({ id }) => id), join: [] })
  t.match(cluster.ask(adding(e)), { why: /is waiting to bootstrap its own cluster/ })
  cluster.startEmpty(e, { join: [addressOf(b.id, 9)] })
  t.match(cluster.ask(adding(e)), { why: /cannot reach a member/ })
  e.crash(true)
  t.match(cluster.ask(adding(e)), { why: /no node responds/ })
  t.same(cluster.ask(removing(e)), { kind: 'unknownMember' })
  cluster.add(d)
  t.same(cluster.ask(adding(d)), { kind: 'done', isChanged: false })
  t.same(cluster.ask(adding(d, { address: e.address })), { kind: 'alreadyMember' })
  d.crash(false)
  t.match(cluster.ask(adding(d)), { why: /no node responds at n4:1/ })
  t.equal(cluster.script.entries.filter(({ note }) => note?.kind === 'membersChanged').length, 2)
})

t.test(
  'B94 concurrent membership requests are served in turn, each checked against the result of the previous one',
  async (t) => {
    const cluster = new TestCluster(3)
    const [a, b, c, d, e] = cluster.machines
    t.match(cluster.askAll([b, adding(d)], [c, adding(e)], [a, adding(e)]), [
      { kind: 'done' },
      { kind: 'done' },
      { kind: 'done' },
    ])
    cluster.script.until(() => cluster.voters.length === 5, 'both vote')
    t.same(
      cluster.askAll([b, removing(e)], [c, removing(e)]).map(({ kind }) => kind),
      ['done', 'done'],
    )
    d.crash(false)
    t.match(cluster.askAll([a, removing(b)], [a, removing(c)]), [done, { kind: 'noMajority' }])
  },
)

t.test(
  'a removal that leaves no quorum is rejected; if forced, nothing is granted until the missing member is back',
  async (t) => {
    const cluster = new TestCluster(3)
    const { script } = cluster
    const [a, b, c] = cluster.machines
    c.crash(true)
    t.same(
      cluster.ask(removing(b)),
      { kind: 'noMajority', silent: [c.id] },
      'even in the moment after its power has failed',
    )
    t.same(cluster.ask(removing(b, true)), { kind: 'unknown' })
    const call = script.acquire(a, { requestId: script.requestId(), waitMs: 0 })
    script.advance(5000)
    t.equal(outcomeOf(call), 'no_leader')
    c.start()
    script.advance(4000)
    t.ok(script.hold(a))
  },
)

t.test('a node with too little memory for the lock table is not added', async (t) => {
  const cluster = new TestCluster(3)
  const [a, , , d] = cluster.machines
  work(cluster.script, a, 10)
  d.memory = { ...d.memory, tableBytes: 1000 }
  t.match(cluster.ask(adding(d)), { kind: 'unfit', why: /would block all new grants: give it more memory/ })
  d.memory = { ...d.memory, tableBytes: 1e9 }
  t.same(cluster.ask(adding(d)), done)
})
