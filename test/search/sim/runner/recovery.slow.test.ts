// Tests the recovery checks with one healthy cluster and several that each fail to recover in one way.
import t from 'tap'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import { fixture } from '../histories/fixture.ts'
import { Script } from '../world/script.ts'
import { checkRecovery, probe } from './recovery.ts'

t.test('29-32 a healthy cluster passes the recovery checks', async (t) => {
  const { script, a } = fixture()
  script.release(a, script.hold(a))
  checkRecovery(script.world, script.world.machines)
  t.ok(script.committed('acquire').length > 3, 'and the lock was taken through every node')
})

t.test('S7 after recovery all members have applied the same entries, so that all can be compared', async (t) => {
  const { script, b } = fixture()
  // This follower lags a little behind the others.
  const { world, leader } = script
  world.network.slow(leader.id, b.id, 300)
  checkRecovery(world, world.machines)
  for (const { id } of world.machines)
    t.equal(script.replicaOf(world.machine(id)).appliedIndex, world.lockChecks.index, id)
})

t.test('29 a cluster without a leader is detected', async (t) => {
  const { script, a, b } = fixture()
  for (const machine of [a, b]) machine.crash(true)
  t.throws(() => checkRecovery(script.world, script.world.machines), /^L3: the world did not come to rest/)
})

t.test('29 a member that does not catch up is detected', async (t) => {
  const { script, a, b } = fixture()
  script.isolate(b)
  script.release(a, script.hold(a))
  t.throws(() => checkRecovery(script.world, script.world.machines), /^29: the members did not converge/)
})

t.test('29 a lock that is never released is detected', async (t) => {
  const { script, a } = fixture()
  script.hold(a, { ttlMs: 600_000 })
  t.throws(
    () => checkRecovery(script.world, script.world.machines),
    /^L1: locks are still held after all clients have left/,
  )
})

t.test('30 a lock that is not granted is detected', async (t) => {
  const { script, a } = fixture()
  script.hold(a, { ttlMs: 600_000 })
  probe(script.world, [a.id], () => {})
  t.throws(() => script.advance(60_000), new RegExp(`^30: lock 0 is not granted through ${a.id}`))
})

t.test('30 an unknown outcome is detected, unless the node has installed a snapshot during the call', async (t) => {
  const run = (installs: number) => () => {
    const { script, a } = fixture()
    const { frontend } = script.world
    const call = frontend.call.bind(frontend)
    const loseOutcome: typeof call = (node, request, options) => {
      if (request.operation !== 'releaseLock') return call(node, request, options)
      frontend.call = call
      a.snapshotsInstalled += installs
      return call(node, request, { reply: () => options?.reply?.({ kind: 'unknown' }) })
    }
    frontend.call = loseOutcome
    probe(script.world, [a.id], () => {})
    script.advance(60_000)
  }
  t.throws(run(0), /^30: lock 0 is not released/)
  t.doesNotThrow(run(1))
})

t.test('31 a call that never gets a response is detected', async (t) => {
  const { script } = fixture()
  Object.assign(script.world.frontend, { call: () => ({ hangUp: () => {} }) })
  t.throws(() => checkRecovery(script.world, script.world.machines), /^31: a call was never answered/)
})

t.test('32 commands that are kept forever are detected', async (t) => {
  const { script, b } = fixture()
  Object.defineProperty(script.replicaOf(b), 'pendingCommands', { value: 1 })
  t.throws(
    () => checkRecovery(script.world, script.world.machines),
    /^32: a member keeps commands whose fate is unknown/,
  )
})

t.test('a member that has not polled its free space since a shortage ended is given the time', async (t) => {
  const { script, b } = fixture()
  b.freeBytes = 0
  script.until(() => b.node?.space.shortage === 'disk', 'it has noticed the shortage')
  b.endShortage()
  t.doesNotThrow(() => checkRecovery(script.world, script.world.machines))
})

t.test('30 a new cluster is probed only after it has set its version', async (t) => {
  const script = new Script({ members: 1 })
  const { world } = script
  for (const machine of world.machines) machine.start()
  script.until(() => world.leader !== null, 'a leader is elected')
  t.ok(world.lockChecks.state.version < oldestServedVersion)
  t.doesNotThrow(() => checkRecovery(world, world.machines))
})
