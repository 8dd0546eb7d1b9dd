// Tests a node that is cloned with its disk and memory, as when a hypervisor resumes a VM snapshot while the original
// still runs.
import t from 'tap'
import { asLockName } from '../../../src/base/ids.ts'
import type { CommandResult } from '../../../src/node/commands/submission.ts'
import { createRandom } from '../../support/random.ts'
import { startClone } from '../machines/clone.ts'
import { Script } from '../world/script.ts'
import { isLeader, fixture, work } from './fixture.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'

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
