// Scripted histories in which a Redis client abandons a command. Its close never reaches the node unless a test says so.
import t from 'tap'
import type { Test } from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { stallDisk } from './cluster.ts'
import { acquire, release, start } from './fixture.ts'

/** From this timeout on, a client is protected even if its close is lost. */
const shortestTimeoutMs = 1500

for (const role of ['leader', 'follower'] as const)
  t.test(`H82 a release that waited at a paused ${role} spares the next grant`, async (t) => {
    const world = await start(t)
    const { other, call, callAt, open, settledValue } = world
    const wire = await open(world[role])
    await call(wire, acquire)
    world[role].party.pause()
    t.equal(await call(wire, release, shortestTimeoutMs), 'timeout')
    t.same([await callAt(other, release), await callAt(other, acquire)], [':1', '+OK'])
    world[role].party.resume()
    t.equal(await settledValue(), 'alice')
  })

t.test('H83 an acquire that is delayed on its way to the leader has no effect', async (t) => {
  const { cluster, leader, follower, call, callAt, open, settledValue } = await start(t)
  const wire = await open(follower)
  const deliver = cluster.hold(follower, leader)
  t.equal(await call(wire, acquire, shortestTimeoutMs), 'timeout')
  t.equal(await callAt(leader, release), ':0')
  deliver()
  t.equal(await settledValue(), null)
})

t.test('H83 an acquire is not carried into the next term', async (t) => {
  const { cluster, leader, other, call, callAt, open, settledValue } = await start(t)
  const wire = await open(leader)
  const deliver = [cluster.hold(leader, null), cluster.hold(null, leader)]
  void wire.call(acquire)
  // Cluster time stands still until the next leader commits, so only the term shows that the command is old.
  await cluster.time.until(() => cluster.leader !== leader && cluster.leader !== null, 'there is a new leader')
  t.equal(await callAt(other, release), ':0')
  for (const each of deliver) each()
  t.equal(await settledValue(), null)
  t.equal(await call(wire, ['PING']), 'closed')
})

t.test('H82 a command that waited in the backlog of a paused node has no effect', async (t) => {
  const { cluster, leader, follower, call, callAt, settledValue } = await start(t)
  follower.party.pause()
  t.equal(await call(cluster.connect(follower), acquire, 1100), 'timeout')
  t.equal(await callAt(leader, release), ':0')
  follower.party.resume()
  t.equal(await settledValue(), null)
})

t.test('H82 the window of a write begins before the pause that delayed its reading', async (t) => {
  const { leader, follower, call, callAt, open, time, settledValue } = await start(t)
  const wire = await open(follower)
  await time.advance(200)
  follower.party.pause()
  t.equal(await call(wire, acquire, 1100), 'timeout')
  t.equal(await callAt(leader, release), ':0')
  follower.party.resume()
  t.equal(await settledValue(), null)
})

t.test('H82 a client with a short timeout is safe from a pause if its close arrives', async (t) => {
  const { leader, follower, call, callAt, open, settledValue } = await start(t)
  const wire = await open(follower)
  follower.party.pause()
  t.equal(await call(wire, acquire, 200), 'timeout')
  wire.close('sent')
  t.equal(await callAt(leader, release), ':0')
  follower.party.resume()
  t.equal(await settledValue(), null)
})

for (const role of ['leader', 'follower'] as const)
  t.test(`H84 a release that TCP delivers after a partition of the ${role} spares the next grant`, async (t) => {
    const world = await start(t)
    const { cluster, other, call, callAt, open, settledValue } = world
    const wire = await open(world[role])
    await call(wire, acquire)
    const heal = cluster.isolate(world[role])
    t.equal(await call(wire, release, 2000), 'timeout')
    t.same([await callAt(other, release), await callAt(other, acquire)], [':1', '+OK'])
    heal(() => 2000)
    t.equal(await settledValue(), 'alice')
  })

t.test('H84 a command that TCP delivers after a frozen machine has resumed has no effect', async (t) => {
  const { time, leader, follower, call, callAt, open, settledValue } = await start(t)
  const wire = await open(follower)
  follower.party.pause()
  follower.isReachable = false
  t.equal(await call(wire, acquire, shortestTimeoutMs), 'timeout')
  t.equal(await callAt(leader, release), ':0')
  follower.party.resume()
  await time.advance(500)
  follower.isReachable = true
  wire.retransmitIn(1)
  t.equal(await settledValue(), null)
})

for (const [later, reply] of [
  [release, ':1'],
  [['WATCH', 'x'], '+OK'],
] as const)
  t.test(`H85 ${later[0]} waits for an abandoned acquire that is in the log but not committed`, async (t) => {
    const { cluster, time, leader, follower, other, call, open } = await start(t)
    const wire = await open(leader)
    const finishWrites = [follower, other].map((node) => stallDisk(node))
    t.equal(await call(wire, acquire, shortestTimeoutMs), 'timeout')
    const replies: string[] = []
    void cluster
      .connect(leader)
      .call(later)
      .then((text) => replies.push(text))
    await time.advance(200)
    t.same(replies, [])
    for (const finish of finishWrites) finish()
    await time.advance(500)
    t.same(replies, [reply])
  })

t.test('a short pause, an idle connection and a close right after the last command lose no write', async (t) => {
  const { time, follower, call, open, settledValue } = await start(t)
  const wire = await open(follower)
  await time.advance(5000)
  follower.party.pause()
  time.setTimer(400, () => follower.party.resume())
  t.equal(await call(wire, acquire), '+OK')
  void wire.call(release)
  wire.close('sent')
  t.equal(await settledValue(), null)
})

/** Sends pairs of an acquire and a release, which each take `stepMs` between the nodes. Returns how many took effect. */
async function pipeline(t: Test, { pairs, stepMs }: { pairs: number; stepMs: number }) {
  const { cluster, time, leader, follower, open } = await start(t)
  const wire = await open(follower)
  const { replica } = follower.member.node ?? {}
  assert(replica !== null && replica !== undefined, 'the follower runs')
  const call = replica.call.bind(replica)
  replica.call = (request) => (time.setTimer(stepMs, cluster.hold(follower, leader)), call(request))
  const commands = Array.from({ length: pairs }, () => [acquire, release]).flat()
  const replies = Promise.all(commands.map((words) => wire.call(words)))
  await time.advance(2 * pairs * stepMs + 1000)
  return (await replies).filter((reply) => reply === '+OK' || reply === ':1').length
}

t.test('a pipeline may take longer than the window while it makes steady progress', async (t) => {
  t.equal(await pipeline(t, { pairs: 10, stepMs: 100 }), 20)
})

t.test('H82 slow commands use up the window of those that wait behind them', async (t) => {
  t.equal(await pipeline(t, { pairs: 3, stepMs: 350 }), 2)
})

t.test('H82 a client that times out after a silence also abandons its newest command', async (t) => {
  const { cluster, time, leader, follower, callAt, open, settledValue } = await start(t)
  const wire = await open(follower)
  const deliver = cluster.hold(follower, leader)
  void wire.call(['SET', 'earlier', 'alice', 'NX'])
  await time.advance(shortestTimeoutMs - 50)
  void wire.call(acquire)
  await time.advance(50)
  t.equal(await callAt(leader, release), ':0')
  deliver()
  t.equal(await settledValue(), null)
})

t.test('H83 an acquire is not stamped while a new leader has yet to commit', async (t) => {
  const { cluster, time, leader: old, follower, other, call, callAt, open, settledValue } = await start(t)
  old.member.node?.replica?.operators.transfer({ to: other.member.id, done: () => {} })
  // Each node needs its disk to vote, so the disks stall when their nodes have a new leader.
  const finishWrites = cluster.nodes.map((node) =>
    stallDisk(node, () => node.member.node?.replica?.leader === other.member.id),
  )
  await time.until(() => follower.member.node?.replica?.leader === other.member.id, 'there is a new leader')
  time.setTimer(1300, () => finishWrites.forEach((finish) => finish()))
  const wire = await open(follower)
  const deliver = cluster.hold(follower, other)
  t.match(await call(wire, acquire, shortestTimeoutMs), /^(closed|timeout)$/)
  t.equal(await callAt(other, release), ':0')
  deliver()
  t.equal(await settledValue(), null)
})

t.test('H84 a connection that was accepted without a leader cannot write under the next one', async (t) => {
  const { cluster, time, leader, other, call, callAt, open, settledValue } = await start(t)
  await callAt(leader, acquire)
  const deliver = [cluster.hold(leader, null), cluster.hold(null, leader)]
  const cutoffs = () => leader.member.node?.replica?.redis?.cutoffs.count
  const before = cutoffs()
  await time.until(() => cutoffs() !== before, 'the leader has stepped down and noticed the cutoff')
  const wire = await open(leader)
  const heal = cluster.isolate(leader)
  t.equal(await call(wire, release, 5000), 'timeout')
  t.same([await callAt(other, release), await callAt(other, acquire)], [':1', '+OK'])
  for (const each of deliver) each()
  heal(() => 2000)
  t.equal(await settledValue(), 'alice')
})

t.test('a follower that is low on disk sends its clients away, so that they ask Sentinel again', async (t) => {
  const { follower, call, open } = await start(t)
  const wire = await open(follower)
  Object.defineProperty(follower.member.node?.space, 'shortage', { value: 'disk' })
  t.match([await call(wire, acquire), await call(wire, ['PING'])], [/^-TRYAGAIN .*disk_low/, 'closed'])
})

for (const [what, abandoned, later] of [
  ['a release spares the next grant', release, [release, acquire]],
  ['a release spares a key that was taken again in place', release, [['SET', 'x', 'alice', 'IFEQ', 'alice']]],
  ['an extension does not shorten a later one', ['PEXPIRE', 'x', 500], [['PEXPIRE', 'x', 60_000]]],
] as const)
  t.test(`H82 after a timeout of 100 ms and a close, ${what}`, async (t) => {
    const { leader, follower, call, callAt, open, settledValue } = await start(t)
    const wire = await open(follower)
    await call(wire, acquire)
    follower.party.pause()
    t.equal(await call(wire, abandoned, 100), 'timeout')
    wire.close('sent')
    for (const words of later) t.match(await callAt(leader, words), /^(:1|\+OK)$/)
    follower.party.resume()
    t.equal(await settledValue(), 'alice')
  })

t.test('H82 a late write with a new value is dropped like an acquire, although its key is older', async (t) => {
  const { follower, call, open, settledValue } = await start(t)
  const wire = await open(follower)
  await call(wire, acquire)
  follower.party.pause()
  t.equal(await call(wire, ['SET', 'x', 'bob', 'IFEQ', 'alice'], shortestTimeoutMs), 'timeout')
  follower.party.resume()
  t.equal(await settledValue(), 'alice')
})

t.test('H82 an abandoned release spares a key that a waiting client took again during the same pause', async (t) => {
  const { cluster, follower, call, open, settledValue } = await start(t)
  const waiting = await open(follower)
  await call(waiting, acquire)
  follower.party.pause()
  // The kernel does not order the input of different connections, so the later command may be read first.
  const reply = waiting.call(['SET', 'x', 'alice', 'IFEQ', 'alice'])
  const abandoned = cluster.connect(follower)
  await call(abandoned, release, 1200)
  abandoned.close('sent')
  follower.party.resume()
  t.equal(await settledValue(), 'alice')
  t.equal(await reply, '+OK')
})

for (const [where, timeoutMs] of [
  ['follower', 5],
  ['other', 100],
] as const)
  t.test(`H85 a cleanup does not overtake an acquire that was abandoned after ${timeoutMs} ms`, async (t) => {
    const world = await start(t)
    const { cluster, time, follower, call, open } = world
    const first = await open(follower)
    const second = await open(world[where])
    await call(second, ['GET', 'another key'])
    for (const node of cluster.nodes) time.setTimer(300, stallDisk(node))
    t.equal(await call(first, acquire, timeoutMs), 'timeout')
    first.close('sent')
    t.equal(await call(second, release), ':1')
  })

t.test('a follower does not flood a leader that has stepped down with retries of a read', async (t) => {
  const { cluster, time, leader, follower } = await start(t)
  // The leader hears no one and steps down. Its followers heard its heartbeats until then, and still rely on it.
  const deliver = cluster.hold(null, leader)
  await time.until(() => cluster.leader === null, 'the leader has stepped down')
  deliver()
  const { replica } = follower.member.node ?? {}
  assert(replica?.leader === leader.member.id, 'the follower does not know yet')
  const step = replica.core.step.bind(replica.core)
  let rounds = 0
  // A flood would stop virtual time, so it is cut off.
  replica.core.step = (input) => void ((input.kind === 'read' && ++rounds > 100) || step(input))
  let result = 'waiting'
  replica.read({ ready: () => (result = 'ready'), noLeader: () => (result = 'no leader') })
  await time.advance(100)
  t.equal(rounds, 1)
  await time.until(() => result !== 'waiting', 'the read has ended')
  t.equal(result, 'ready', 'the next leader confirms it')
})
