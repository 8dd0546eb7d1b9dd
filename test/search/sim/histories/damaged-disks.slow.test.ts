// Tests disks that corrupt or lose synced data (H31). A node detects corruption on its own disk. Peers detect the
// silent loss of data that the node had acknowledged. Losing unacknowledged or truncated entries is no error. Members
// whose lock tables diverge must stop (S7).
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asClusterTime, asIndex, asLockName, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { Index } from '../../../../src/base/ids.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { FlippedBit } from '../../../../src/testing/memory-disk.ts'
import { DiskFaults } from '../faults/disk-faults.ts'
import type { Machine } from '../machines/machine.ts'
import type { Script } from '../world/script.ts'
import { isServingVoter, eagerCompaction, isLeader, countLogLines, fixture, acceptDisk, wipe, work } from './fixture.ts'

const bitsOfLog: readonly FlippedBit[] = [
  { kind: 'hardState' },
  { kind: 'meta' },
  { kind: 'founding' },
  { kind: 'entry', index: asIndex(1) },
  { kind: 'entry', index: asIndex(8) },
]

for (const bit of bitsOfLog) {
  const what = bit.kind === 'entry' ? `entry ${bit.index}` : bit.kind
  t.test(
    `a flipped bit in the log, ${what}: the node exits before it sends anything, and rejoins with a new disk`,
    async (t) => {
      const { script, a, b } = fixture()
      const grant = script.hold(a, { ttlMs: 600_000 })
      work(script, a, 3)
      b.crash(true)
      t.ok(b.disk.flipBit(bit))
      const sent = script.world.network.sent
      b.start()
      t.equal(script.world.failures.get(b.id)?.code, 'damaged')
      t.equal(script.world.network.sent, sent)
      script.world.failures.delete(b.id)
      wipe(script, b)
      acceptDisk(script, b, a)
      script.until(() => script.isSettled, 'it has caught up')
      t.equal(script.read(b), grant.token)
    },
  )
}

t.test('a flipped bit in the journal: the node exits at every start', async (t) => {
  const { script, a, b } = fixture()
  work(script, a, 3)
  b.crash(true)
  b.journal.rot()
  for (const attempt of ['first', 'second']) {
    b.start()
    t.match(script.world.failures.get(b.id), { code: 'damaged', message: /journal .* wrong checksum/ }, attempt)
    script.world.failures.delete(b.id)
  }
})

const bitsOfState: readonly FlippedBit[] = [{ kind: 'checkpoint' }, { kind: 'record', place: 0 }]

for (const bit of bitsOfState) {
  t.test(
    `a flipped bit in the state, ${bit.kind}: the node keeps voting, serves no clients, and gets a snapshot`,
    async (t) => {
      const { script, a, b, c } = fixture({ compaction: eagerCompaction })
      const grant = script.hold(a, { ttlMs: 600_000 })
      work(script, a)
      b.crash(true)
      t.ok(b.disk.flipBit(bit))
      // With c down, the quorum needs b's acknowledgments, and the leader has no checkpoint to send it yet.
      c.crash(true)
      b.start()
      script.until(() => b.node?.replica !== null && b.node?.replica !== undefined, 'it is a member')
      t.equal(script.replicaOf(b).fitness.canStartRequests, false)
      t.equal(script.read(b), 'failed', 'it shows nothing that never was')
      t.equal(countLogLines(script, new RegExp(`${b.id} the state on disk is damaged`)), 1)
      script.until(() => isServingVoter(b), 'it has a state again')
      script.until(() => script.isSettled, 'and has caught up')
      t.equal(script.read(b), grant.token)
      t.equal(script.world.failures.size, 0, 'nobody ended')
    },
  )
}

t.test('when a minority has lost its state, the others continue, and members without a state never lead', async (t) => {
  const { script, a, b, c } = fixture({ members: 5, compaction: eagerCompaction })
  const grant = script.hold(a, { ttlMs: 600_000 })
  work(script, a)
  for (const machine of [b, c]) {
    machine.crash(true)
    t.ok(machine.disk.flipBit({ kind: 'checkpoint' }))
    script.world.network.cut(a.id, machine.id)
    machine.start()
  }
  a.crash(true)
  for (let looks = 0; looks < 60; looks++) {
    script.advance(50)
    for (const machine of [b, c])
      assert(!isLeader(machine) || script.replicaOf(machine).hasState, 'it has no state to lead with')
  }
  script.heal()
  script.until(() => [b, c].every(isServingVoter), 'both have a state again')
  script.until(() => script.isSettled, 'and have caught up')
  t.equal(script.read(c), grant.token)
})

t.test(
  'a lost state is restored even in an idle cluster whose leader skipped the last checkpoint marker',
  async (t) => {
    const { script, a, b, c } = fixture({ compaction: eagerCompaction })
    work(script, a)
    script.until(() => script.isSettled, 'all have it')
    // The leader is still writing one checkpoint when it applies the marker for the next.
    a.disk.stall()
    work(script, b)
    script.advance(500)
    a.disk.resume()
    script.until(() => script.isSettled, 'it has caught up')
    const { checkpoint } = a.disk.durable().state
    t.ok(isLeader(a) && checkpoint !== null && checkpoint.index < c.disk.durable().start.index, 'c needs a later one')
    c.crash(true)
    t.ok(c.disk.flipBit({ kind: 'checkpoint' }))
    c.start()
    script.until(() => isServingVoter(c), 'it has a state again')
    t.ok(script.hold(c))
  },
)

t.test(
  'the leader detects that a node lost acknowledged entries before any other member hears from that node',
  async (t) => {
    const { script, a, b } = fixture()
    work(script, a, 3)
    script.until(() => script.isSettled, 'all is acknowledged')
    b.crash(true)
    const before = b.disk.durable().lastIndex
    t.ok(b.disk.loseTail('log', 2) > 0)
    t.ok(b.disk.durable().lastIndex < before)
    b.start()
    script.until(() => script.world.failures.has(b.id), 'it ends')
    const failure = script.world.failures.get(b.id)
    t.equal(failure?.code, 'damaged')
    t.match(failure?.message, /has lost log entries that it had acknowledged/)
  },
)

t.test('lost entries are noticed even if the leader and the witness restart meanwhile', async (t) => {
  const { script, a, b } = fixture()
  work(script, a, 3)
  // The leader persists what it knows of b's progress with its own next write.
  script.until(() => script.isSettled, 'all is acknowledged')
  work(script, a, 1)
  b.crash(true)
  b.disk.loseTail('log', 12)
  script.world.raftChecks.promises.excuse(b.disk.durable())
  script.advance(100)
  a.crash(true)
  a.start()
  b.start()
  script.until(() => script.world.failures.has(b.id), 'it ends')
  t.match(script.world.failures.get(b.id)?.code, /damaged|old_run/)
})

t.test('lost entries are detected even if the disk also lost its latest process epoch', async (t) => {
  const { script, a, b, c } = fixture()
  b.crash(true)
  const { epoch } = b.disk.durable().meta ?? { epoch: 0 }
  b.start()
  script.until(() => script.isSettled && b.node?.peers.isConnected(c.id) === true, 'it is back')
  work(script, a, 3)
  script.until(() => script.isSettled, 'all is acknowledged')
  b.crash(true)
  while (b.disk.durable().meta?.epoch !== epoch) t.ok(b.disk.loseTail('log', 1) > 0)
  // c cannot tell this process from a legitimate restart, but a has acknowledgments for the lost entries.
  script.isolate(b, [c])
  b.start()
  script.until(() => script.world.failures.has(b.id), 'it ends')
  t.match(script.world.failures.get(b.id)?.code, /damaged|old_run/)
})

t.test('losing a write whose acknowledgment no peer received is not an error', async (t) => {
  const { script, a, b } = fixture()
  work(script, a, 3)
  script.until(() => script.isSettled, 'all is acknowledged')
  // b stores the next entry, but its acknowledgment is lost.
  const others = script.world.machines.filter((machine) => machine !== b)
  for (const other of others) script.world.network.cut(b.id, other.id)
  work(script, a, 1)
  script.advance(50)
  b.crash(true)
  for (const other of others) script.world.network.reset(b.id, other.id)
  const before = b.disk.durable().lastIndex
  t.ok(b.disk.loseTail('log', 1) > 0)
  t.ok(b.disk.durable().lastIndex < before)
  script.heal()
  b.start()
  script.until(() => b.isUp && script.isSettled, 'it goes on')
  t.equal(script.world.failures.size, 0)
})

t.test(
  'H31 a member that correctly truncated its log is not reported as damaged, though the old leader has its acknowledgment',
  async (t) => {
    const { script, a, b, c } = fixture({ members: 5 })
    const others = script.followers.filter((machine) => machine !== b && machine !== c)
    script.until(() => script.isSettled, 'all agree')
    // Only b receives what a appends now, and acknowledges it.
    for (const other of [c, ...others]) script.world.network.cut(a.id, other.id)
    for (let count = 0; count < 5; count++) {
      script.acquire(a, { requestId: script.requestId(), lock: asLockName(`lost ${count}`) })
      script.advance(5)
    }
    const acknowledged = b.disk.durable().lastIndex
    t.ok(acknowledged > c.disk.durable().lastIndex)
    a.process?.pauseUntil(script.now + 20_000)
    b.process?.pauseUntil(script.now + 3000)
    script.until(() => [c, ...others].some(isLeader), 'another leads')
    script.until(
      () => b.disk.durable().lastIndex < acknowledged || b.disk.durable().hardState.currentTerm > 1,
      'b follows it',
    )
    script.until(() => b.disk.durable().entryAt(acknowledged)?.term !== asTerm(1), 'b is truncated')
    b.crash(true)
    script.heal()
    a.process?.resume()
    b.start()
    script.until(() => script.isSettled && b.isUp, 'a and b are back')
    t.equal(script.world.failures.size, 0)
  },
)

t.test('H31 a node stops if a lost write brings back entries that contradict its checkpoint', async (t) => {
  const { script, a, b, c } = fixture({ compaction: { ...eagerCompaction, tailBytes: 1_000_000 } })
  const { world } = script
  const termAt = (index: Index) => a.disk.durable().entryAt(index)?.term
  // The isolated leader appends more entries than its successor will.
  script.isolate(a)
  for (let count = 0; count < 30; count++) {
    script.acquire(a, { requestId: script.requestId(), lock: asLockName(`lost ${count}`) })
    script.advance(5)
  }
  const { lastIndex, hardState } = a.disk.durable()
  script.until(() => [b, c].some(isLeader), 'another member leads')
  const { leader } = script
  work(script, leader, 3)
  // It learns the new term from the other follower, so the term is stored before its log changes.
  const follower = leader === b ? c : b
  world.network.heal(a.id, follower.id)
  world.network.heal(follower.id, a.id)
  script.until(() => a.disk.durable().hardState.currentTerm > hardState.currentTerm, 'a has the new term')
  script.advance(50)
  let writes = 0
  const write = world.trace.write.bind(world.trace)
  world.trace.write = (machine, batch) => (write(machine, batch), machine === a.id && writes++)
  script.heal()
  script.until(() => (a.checkpoints.at(-1) ?? 0) >= (leader.checkpoints.at(-1) ?? Infinity), 'a has caught up')
  script.until(() => script.isSettled, 'its writes are complete')
  const { checkpoint } = a.disk.durable().state
  assert(checkpoint !== null, 'a has a checkpoint')
  t.ok(termAt(checkpoint.index) === checkpoint.term && checkpoint.term > hardState.currentTerm)

  // The simulator's own fault discards every write since then, and must expect the exit.
  const random = { ...world.random, chance: () => false, whole: () => writes }
  new DiskFaults(world, random, () => 0).inject('loseTail', a)
  t.same(
    [a.disk.durable().lastIndex, termAt(checkpoint.index)],
    [lastIndex, hardState.currentTerm],
    'the old log is back',
  )
  t.equal(world.dataLosses.of(a), 'lostTail')
  a.start()
  script.until(() => world.failures.has(a.id), 'a stops')
  t.match(world.failures.get(a.id), { code: 'damaged', message: /has term \d+ in the log, but \d+ in the checkpoint/ })
})

// ---- diverging lock tables

/** Makes one member diverge by renewing a session in its lock table without a log entry. */
function tamper(script: Script, machine: Machine, ttlMs: number): void {
  const { table } = script.replicaOf(machine)
  script.world.tampered.add(machine.id)
  const [session] = table.sessions.keys()
  assert(session !== undefined, 'there is a session')
  const renewals = [{ session, ttlMs }]
  const commandId = { node: machine.id, epoch: asProcessEpoch(2 ** 50), number: 1 }
  apply(table, {
    time: asClusterTime(table.time),
    commands: [{ commandId, command: { kind: 'renewSessions', renewals } }],
  })
}

t.test("S7 a member whose lock table differs from the majority's stops, and the others continue", async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  script.openSession(a, 600_000)
  script.until(() => script.isSettled, 'all have it')
  tamper(script, b, 700_000)
  const since = script.now
  work(script, a)
  script.until(() => script.world.failures.has(b.id), 'it stops')
  t.equal(script.world.failures.get(b.id)?.code, 'diverged')
  t.match(script.world.failures.get(b.id)?.message, /differs from the state of the majority/)
  t.match(script.world.failures.get(b.id)?.advice, /delete its subdirectory `state`/)
  t.ok(script.now - since < 3000, `after ${script.now - since} ms`)
  t.equal(script.world.failures.size, 1)
  t.ok(script.hold(a))
})

t.test('S7 a member that restarts with a different lock table stops as soon as it meets the others', async (t) => {
  const { script, a, b } = fixture({ compaction: eagerCompaction })
  const { failures } = script.world
  script.openSession(a, 600_000)
  script.until(() => script.isSettled, 'all have it')
  tamper(script, b, 700_000)
  work(script, a)
  script.until(() => failures.has(b.id), 'it stops')
  failures.delete(b.id)
  b.start()
  const since = script.now
  script.until(() => failures.has(b.id), 'it stops')
  t.equal(failures.get(b.id)?.code, 'diverged')
  t.ok(script.now - since < 3000, `after ${script.now - since} ms, and without another checkpoint`)
})

t.test('S7 when no two lock tables agree, all members stop 10 s later', async (t) => {
  const { script, a, b, c } = fixture({ compaction: eagerCompaction })
  script.openSession(a, 600_000)
  script.until(() => script.isSettled, 'all have it')
  tamper(script, b, 700_000)
  tamper(script, c, 800_000)
  work(script, a)
  const since = script.now
  script.until(() => script.world.failures.size === 3, 'all stop')
  t.ok(script.now - since > 9000, `after ${script.now - since} ms`)
  for (const { id } of [a, b, c]) t.match(script.world.failures.get(id)?.message, /no majority agrees on one/)
  // Any of these states may be the correct one, so no operator must be told to delete one.
  for (const { id } of [a, b, c]) t.match(script.world.failures.get(id)?.advice, /^(?!.*delete).*restore a backup/)
})
