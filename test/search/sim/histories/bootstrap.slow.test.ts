// Tests the cluster bootstrap (H27, H32) with crashes at every step, members that start late, and empty disks.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { Script } from '../world/script.ts'

t.test('H27 two members of three do not bootstrap a cluster, however long they wait', async (t) => {
  const script = new Script()
  const [first, second, third] = script.world.machines
  assert(first !== undefined && second !== undefined && third !== undefined, 'three machines')
  second.start()
  third.start()
  script.advance(120_000)
  t.same([second.node?.replica, third.node?.replica], [null, null])
  // One of the two gets a new disk meanwhile. Once the last member starts, they bootstrap with that disk.
  third.wipe()
  third.start()
  script.advance(10_000)
  t.same([second.node?.replica, third.node?.replica], [null, null])
  first.start()
  script.until(() => script.world.leader !== null && script.isSettled, 'all are there')
  t.equal(second.node?.bootstrapRecord?.clusterId, first.node?.bootstrapRecord?.clusterId)
})

t.test(
  'H27 two empty disks of three bootstrap no second cluster, and their nodes exit when they reach the first',
  async (t) => {
    const script = new Script().bootstrap()
    const granted = script.hold(script.leader)
    const [survivor, ...others] = script.world.machines
    assert(survivor !== undefined, 'there are machines')
    for (const machine of script.world.machines) machine.crash(true)
    for (const machine of others) {
      script.world.wiped.add(machine.id)
      machine.wipe()
      machine.start()
    }
    script.advance(60_000)
    t.same(
      others.map(({ node }) => node?.replica),
      [null, null],
    )
    survivor.start()
    script.advance(10_000)
    t.same(
      others.map(({ id }) => script.world.failures.get(id)?.code),
      ['stranger', 'stranger'],
    )
    t.equal(survivor.node?.replica?.leader, null, 'and the survivor waits')
    t.equal(script.holder(), granted.token)
  },
)

t.test('H27 one empty disk of three is rejected, and the other two members continue', async (t) => {
  const script = new Script().bootstrap()
  const { follower } = script
  follower.wipe()
  script.world.wiped.add(follower.id)
  follower.start()
  script.advance(5000)
  t.equal(script.world.failures.get(follower.id)?.code, 'stranger')
  t.match(script.world.failures.get(follower.id)?.message, /rejected this disk/)
  t.ok(script.hold(script.leader))
})

t.test(
  'H32 after a crash of one or all members at any step of the bootstrap, the disks can still bootstrap a cluster',
  async (t) => {
    let steps = 0
    for (let crashCountdown = 0; crashCountdown <= 60; crashCountdown++) {
      for (const crashing of [1, 3]) {
        const script = new Script()
        const { machines } = script.world
        for (const [position, machine] of machines.entries())
          machine.start(position < crashing ? crashCountdown + position : null)
        script.advance(3000)
        const crashed = machines.filter(({ isUp }) => !isUp)
        if (crashed.length > 0) steps++
        for (const machine of machines) {
          if (machine.process !== null) machine.process.crashCountdown = null
          machine.start()
        }
        script.until(() => script.world.leader !== null && script.isSettled, `with a crash at step ${crashCountdown}`)
        assert(script.world.failures.size === 0, 'nobody is damaged')
      }
    }
    t.ok(steps > 80, `${steps} foundings were interrupted`)
  },
)

t.test('H32 members that restart one after the other during the bootstrap still form a cluster', async (t) => {
  for (let pauseMs = 0; pauseMs < 30; pauseMs++) {
    const script = new Script()
    for (const machine of script.world.machines) {
      machine.start()
      script.advance(pauseMs)
    }
    for (const machine of script.world.machines) {
      machine.crash(pauseMs % 2 === 0)
      script.advance(pauseMs)
      machine.start()
    }
    script.until(() => script.world.leader !== null && script.isSettled, `with pauses of ${pauseMs} ms`)
  }
  t.pass()
})

t.test(
  'H32 a member that stores the bootstrap record during its own handshakes notifies the others afterwards',
  async (t) => {
    const script = new Script()
    const { machines, network } = script.world
    // Each member receives the others' handshakes long before the responses to its own.
    for (const from of machines) for (const to of machines) network.slow(from.id, to.id, 100)
    for (const machine of machines) machine.start()
    script.advance(3000)
    t.same(
      machines.map(({ disk }) => disk.durable().meta?.bootstrapped),
      [true, true, true],
    )
  },
)
