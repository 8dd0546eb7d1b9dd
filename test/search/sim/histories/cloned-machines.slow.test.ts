// Tests a node that is cloned with its disk and memory, as when a hypervisor resumes a VM snapshot while the original
// still runs, and a copy of a disk that is started beside the original.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import type { CommandResult } from '../../../../src/node/commands/submission.ts'
import { createRandom } from '../../../support/random.ts'
import { copyDisk, startClone } from '../machines/clone.ts'
import { Script } from '../world/script.ts'
import { isLeader, fixture, work } from './fixture.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const acquire = {
  kind: 'acquire',
  isMultiplexed: false,
  ...defaultLockOptions,
  lock: asLockName('cloned'),
  session: null,
  ttlMs: 30_000,
  waitMs: 100,
  pollMs: 100,
  owner: 'asks the clone',
  metadata: null,
} as const

t.test('H38 the clone of a follower exits once its peers have seen the original get ahead of it', async (t) => {
  const { script, a, b, c } = fixture()
  work(script, a, 3)
  script.until(() => script.isSettled, 'all is acknowledged')
  const clone = startClone(b, script.world.timeline)
  script.until(() => {
    work(script, a, 1)
    return clone.failure !== null
  }, 'the clone ends')
  t.match(clone.failure, { code: 'damaged', message: /rolled back without a restart/ })
  script.until(() => script.isSettled, 'the original goes on')
  t.same(
    [a, b, c].map(({ isUp }) => isUp),
    [true, true, true],
  )
  c.crash(false)
  t.ok(script.hold(a), 'with the original there is a majority')
})

t.test('H38 the clone of a leader exits, and the original or another member leads', async (t) => {
  const { script, a, b, c } = fixture()
  work(script, a, 3)
  script.until(() => script.isSettled, 'all is acknowledged')
  const clone = startClone(a, script.world.timeline)
  script.until(() => {
    const leader = [a, b, c].find(isLeader)
    if (leader !== undefined) work(script, leader, 1)
    return clone.failure !== null
  }, 'the clone ends')
  t.match(clone.failure, { code: 'damaged' })
  script.until(() => script.isSettled, 'the others go on')
  t.ok(script.hold(b))
})

t.test(
  'H38 whichever member is cloned and whichever crashes, the clone grants nothing and the original survives',
  async (t) => {
    for (let seed = 0; seed < 12; seed++) {
      const random = createRandom(`clone ${seed}`)
      const script = new Script({}, `clone ${seed}`).bootstrap()
      const { machines, timeline, failures } = script.world
      work(script, script.leader, random.whole(0, 3))
      const original = random.pick(machines)
      const clone = startClone(original, timeline)
      let granted = 0
      const askClone = (): void => {
        const command = { ...acquire, requestId: script.requestId() }
        const answer = (result: CommandResult): boolean => {
          if (result.kind === 'outcome' && result.result.kind === 'granted') granted++
          return true
        }
        clone.machine.node?.replica?.call({ command, waitMs: 100, respond: answer })
      }
      const victim = random.pick(machines)
      timeline.after(random.between(0, 3000), () => victim.crash(random.chance(0.5)))
      while (script.now < 8000) {
        if (clone.failure === null) askClone()
        const node = random.pick(machines)
        if (node.isUp) script.acquire(node, { requestId: script.requestId(), waitMs: 100, ttlMs: 1000 })
        script.advance(random.exponential(100))
      }
      victim.start()
      script.until(() => script.isSettled, 'all goes on')
      // If the original crashed, the clone could take its place until it restarted.
      script.until(() => clone.failure !== null, `the clone of ${original.id} ends`)
      t.match(clone.failure?.code, /^(damaged|old_run)$/)
      t.equal(failures.size, 0)
      t.equal(granted, 0, 'by the clone')
    }
  },
)

for (const copied of [['a'], ['b'], ['a', 'b', 'c']] as const) {
  for (const grants of [0, 5]) {
    t.test(
      `H94 a copy of the disk of ${copied.join(', ')}, ${grants} grants old, exits and ends no original`,
      async (t) => {
        const cluster = fixture()
        const { script, a } = cluster
        const { machines, timeline, failures } = script.world
        const grant = script.hold(a, { ttlMs: 600_000 })
        script.until(() => script.isSettled, 'all is acknowledged')
        const copies = copied.map((name) => copyDisk(cluster[name], timeline))
        work(script, a, grants)
        for (const { machine } of copies) machine.start()
        script.advance(5000)
        t.same([...failures.keys()], [])
        for (const { failure } of copies) t.match(failure, { code: /^(old_run|damaged)$/ })
        t.ok(isLeader(a) && machines.every(({ isUp }) => isUp))
        t.equal(script.read(cluster.c), grant.token)
      },
    )
  }
}

t.test('H94 a copy that starts while the original is paused waits, and exits when the original responds', async (t) => {
  const { script, a } = fixture()
  const copy = copyDisk(a, script.world.timeline)
  work(script, a, 3)
  a.process?.pauseUntil(script.now + 20_000)
  copy.machine.start()
  script.advance(19_000)
  t.equal(copy.failure, null)
  script.until(() => copy.failure !== null || !a.isUp, 'one of the two exits')
  t.match(copy.failure, { code: 'old_run', message: /is still running/ })
  script.until(() => script.isSettled, 'the original goes on')
  t.equal(script.world.failures.size, 0)
})

t.test('H94 a leader that restarts without entries that it had sent but not stored is no copy', async (t) => {
  const { script, a, b, c } = fixture()
  a.disk.stall('log')
  work(script, b, 3)
  a.crash(true)
  a.disk.resume()
  t.ok(a.disk.durable().lastIndex < b.disk.durable().lastIndex)
  a.start()
  const since = script.now
  script.until(() => [b, c].every(({ id }) => a.node?.peers.isConnected(id)), 'both accept it')
  t.ok(script.now - since < 200, `after ${script.now - since} ms, without waiting for its old links to time out`)
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(script.world.failures.size, 0)
})
