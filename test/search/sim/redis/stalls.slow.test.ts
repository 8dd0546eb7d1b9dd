// Scripted histories in which a Redis client sends each command once, so that a lost release leaves its key stuck.
import t from 'tap'
import type { Test } from 'tap'
import type { Word } from '../../../modules/redis/resp.ts'
import { stallDisk } from './cluster.ts'
import { acquire, release, start } from './fixture.ts'

const extend = ['PEXPIRE', 'x', 60_000]
const acquireOther = ['SET', 'y', 'alice', 'NX']

/** Starts with a connection that holds the key `x`. */
async function startHolding(t: Test, role: 'leader' | 'follower' = 'follower') {
  const world = await start(t)
  const { time, call, open } = world
  const node = world[role]
  const wire = await open(node)
  await call(wire, acquire)
  const pause = (ms: number): void => {
    node.party.pause()
    time.setTimer(ms, () => node.party.resume())
  }
  const callAll = async (...commands: (readonly Word[])[]): Promise<string[]> => {
    const replies: string[] = []
    for (const words of commands) void wire.call(words).then((reply) => replies.push(reply))
    await time.until(() => replies.length === commands.length, 'the calls have ended')
    return replies
  }
  return { node, wire, pause, callAll, ...world }
}

for (const role of ['leader', 'follower'] as const) {
  for (const pauseMs of [1300, 6000])
    t.test(`H86 an extension and a release succeed after the ${role} has paused for ${pauseMs} ms`, async (t) => {
      const { pause, callAll } = await startHolding(t, role)
      pause(pauseMs)
      t.same(await callAll(extend, release), [':1', ':1'])
    })

  t.test(`H86 a release takes effect at a paused ${role} after its client has timed out twice`, async (t) => {
    const { cluster, node, wire, pause, call, settledValue } = await startHolding(t, role)
    pause(1300)
    t.equal(await call(wire, extend, 100), 'timeout')
    wire.close('sent')
    const second = cluster.connect(node)
    t.equal(await call(second, release, 100), 'timeout')
    second.close('sent')
    t.equal(await settledValue(), null)
  })

  t.test(`H87 a leadership transfer only delays the commands at the ${role}`, async (t) => {
    const { cluster, time, leader, other, wire, callAll } = await startHolding(t, role)
    time.setTimer(100, stallDisk(other))
    leader.member.node?.replica?.operators.transfer({ to: other.member.id, done: () => {} })
    t.same(await callAll(release, acquireOther), [':1', '+OK'])
    await time.advance(500)
    t.ok(cluster.leader === other && wire.isOpen)
  })

  t.test(`H87 an election during a short pause of the leader only delays the commands at the ${role}`, async (t) => {
    const { cluster, time, leader, callAll } = await startHolding(t, role)
    leader.party.pause()
    time.setTimer(900, () => leader.party.resume())
    t.same(await callAll(release, acquireOther), [':1', '+OK'])
    t.ok(cluster.leader !== leader)
  })
}

t.test('H86 a long pause does not time out the commands that were in progress', async (t) => {
  const { cluster, time, leader, follower, pause, callAll } = await startHolding(t)
  time.setTimer(6100, cluster.hold(leader, follower))
  time.setTimer(10, () => pause(6000))
  t.same(await callAll(acquireOther, release, ['EXISTS', 'z']), ['+OK', ':1', ':0'])
})

t.test('H86 a release outlasts its connection', async (t) => {
  const { cluster, time, leader, follower, wire, call, settledValue } = await startHolding(t)
  time.setTimer(1500, cluster.hold(follower, leader))
  void wire.call(extend)
  t.equal(await call(wire, release, 100), 'timeout')
  wire.close('sent')
  t.equal(await settledValue(), null)
})

t.test('H86 a waiting client releases a key that it took at another node during a short pause', async (t) => {
  const { leader, pause, callAt, callAll } = await startHolding(t)
  pause(300)
  t.same([await callAt(leader, release), await callAt(leader, acquire)], [':1', '+OK'])
  t.same(await callAll(release), [':1'])
})

t.test('H86 an abandoned cleanup deletes a key that another node granted before its client gave up', async (t) => {
  const { cluster, time, leader, follower, call, open, settledValue } = await start(t)
  const first = await open(leader)
  const second = await open(follower)
  for (const node of cluster.nodes) time.setTimer(150, stallDisk(node))
  time.setTimer(600, cluster.hold(follower, leader))
  t.same([await call(first, acquire, 100), await call(second, release, 400)], ['timeout', 'timeout'])
  second.close('sent')
  t.equal(cluster.read('x').value, 'alice')
  t.equal(await settledValue(), null)
})

t.test('H86 a stall of all disks for less than five seconds loses neither a release nor a cleanup', async (t) => {
  const { cluster, time, node, wire, call, settledValue } = await startHolding(t)
  for (const each of cluster.nodes) time.setTimer(4800, stallDisk(each))
  t.equal(await call(wire, release, 100), 'timeout')
  wire.close('sent')
  for (const words of [acquireOther, ['DELEX', 'y', 'IFEQ', 'alice']]) {
    const next = cluster.connect(node)
    t.equal(await call(next, words, 100), 'timeout')
    next.close('sent')
  }
  await time.advance(4500)
  t.same([await settledValue(), cluster.read('y').value], [null, null])
})

t.test('a pause of all nodes at once loses no release', async (t) => {
  const { cluster, time, callAll } = await startHolding(t)
  for (const { party } of cluster.nodes) {
    party.pause()
    time.setTimer(6000, () => party.resume())
  }
  t.same(await callAll(extend, release), [':1', ':1'])
})

t.test('short pauses do not add up on a connection that always has commands waiting', async (t) => {
  const { time, wire, pause } = await startHolding(t)
  const replies = new Set<string>()
  const contend = async (): Promise<void> => {
    while (wire.isOpen) for (const words of [acquire, release]) replies.add(await wire.call(words))
  }
  for (let count = 0; count < 10; count++) void contend()
  for (let count = 0; count < 6; count++) {
    pause(250)
    await time.advance(350)
  }
  t.same([...replies].sort(), ['$-1', '+OK', ':0', ':1'])
})

t.test('H88 a dropped acquire gets an error only if a later reply has to follow it', async (t) => {
  const { pause, callAll } = await startHolding(t)
  pause(1300)
  t.match(await callAll(acquireOther, ['DEL', 'x'], acquireOther), [/^-TRYAGAIN .*too long/, ':1', 'closed'])
})

t.test('H88 a client has time to load its release script before its connection is closed', async (t) => {
  const { time, wire, pause, callAll } = await startHolding(t)
  pause(2000)
  t.match(await callAll(['EVALSHA', '0'.repeat(40), 1, 'x']), [/^-NOSCRIPT/])
  await time.advance(200)
  t.same(await callAll(['EVAL', 'return redis.call("del", KEYS[1])', 1, 'x']), [':1'])
  await time.advance(100)
  t.notOk(wire.isOpen)
})

t.test('H88 node-redis keeps its connection after a dropped acquire, because it would resend nothing', async (t) => {
  const { pause, callAll } = await startHolding(t)
  await callAll(['CLIENT', 'SETINFO', 'LIB-NAME', 'node-redis'])
  pause(1300)
  t.match(await callAll(acquireOther), [/^-TRYAGAIN/])
  t.same(await callAll(acquireOther, release), ['+OK', ':1'])
})

t.test('H88 ioredis gets no error for a dropped acquire, and the release that it resends succeeds', async (t) => {
  const { time, follower, pause, callAt, callAll } = await startHolding(t)
  await callAll(['CLIENT', 'SETINFO', 'LIB-NAME', 'ioredis'])
  pause(1300)
  t.same(await callAll(acquireOther, release), ['closed', 'closed'])
  await time.advance(1000)
  t.equal(await callAt(follower, release), ':1')
})

for (const [what, words, value] of [
  ['a release takes effect', release, null],
  ['DEL has no effect, because its client may send it again', ['DEL', 'x'], 'alice'],
] as const)
  t.test(`H88 when a command crosses the close of its connection, ${what}`, async (t) => {
    const { time, follower, wire, pause, settledValue } = await startHolding(t)
    pause(2000)
    follower.isReachable = false
    const reply = wire.call(words)
    await time.advance(2100)
    follower.isReachable = true
    wire.retransmitIn(1)
    t.same([await settledValue(), await reply], [value, 'closed'])
  })

for (const role of ['leader', 'follower'] as const)
  t.test(`H88 a ${role} that stops responds to the commands that it has received`, async (t) => {
    const { cluster, time, node, wire, callAll } = await startHolding(t, role)
    for (const each of cluster.nodes) time.setTimer(100, stallDisk(each))
    time.setTimer(10, () => node.stop())
    t.same(await callAll(acquireOther, extend, release), ['+OK', ':1', ':1'])
    await time.until(() => !wire.isOpen, 'the connection is closed')
    t.ok(cluster.leader !== null && cluster.leader !== node, 'Sentinel names another node by then')
  })

t.test('a node without a quorum stops although its commands cannot finish', async (t) => {
  const { cluster, time, leader, wire } = await startHolding(t, 'leader')
  cluster.hold(leader, null)
  void wire.call(release)
  leader.stop()
  await time.advance(1300)
  t.equal(leader.member.node, null)
})
