// Tests when the leader may upgrade the cluster version, given the members' releases and the operator's overrides.
import t from 'tap'
import { firstProgram } from '../../../src/codec/introduction.ts'
import type { Program } from '../../../src/codec/introduction.ts'
import { asClusterVersion, asNodeId, firstClusterVersion } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Programs } from '../../../src/node/membership/programs.ts'
import { introduce } from './introduce.ts'

const [n1, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const newer: Program = { release: '2.0.0', knows: asClusterVersion(2) }
const waitMs = 600_000

/** The view of n1, which runs the newer release, on n2 and n3. */
class Bench {
  now = 0
  readonly cutOff = new Set<NodeId>()
  readonly programs = new Programs(
    { self: n1, program: newer, finalizeAfterMs: waitMs },
    { now: () => this.now, members: () => [n1, n2, n3], isConnected: (member) => !this.cutOff.has(member) },
  )

  meet(member: NodeId, program: Program): void {
    this.programs.met({ ...introduce(member), program })
  }

  get due(): number | null {
    return this.programs.due(firstClusterVersion)
  }
}

t.test(
  'the upgrade is due when all members, including the last, have supported the version for some time',
  async (t) => {
    const bench = new Bench()
    bench.meet(n2, firstProgram)
    bench.meet(n3, newer)
    bench.now = 2 * waitMs
    t.equal(bench.due, null, 'n2 runs 0.1.0')
    bench.meet(n2, newer)
    bench.now += waitMs - 1
    t.equal(bench.due, null)
    t.equal(bench.programs.dueInMs(firstClusterVersion), 1)
    bench.now += 1
    t.equal(bench.due, 2)
    t.equal(bench.programs.due(asClusterVersion(2)), null, 'there is nothing newer')
  },
)

t.test('a member that rolls back blocks the upgrade, and upgrading it again restarts the waiting period', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  bench.meet(n3, firstProgram)
  t.equal(bench.due, null)
  bench.now += waitMs
  bench.meet(n3, newer)
  t.equal(bench.due, null)
  bench.now += waitMs
  t.equal(bench.due, 2)
})

t.test('a member that only restarts does not restart the waiting period', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  bench.meet(n3, newer)
  t.equal(bench.due, 2)
})

t.test('H40 an unreachable member blocks the upgrade, because it may return with the older release', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  bench.cutOff.add(n3)
  t.equal(bench.due, null)
  t.equal(bench.programs.dueInMs(firstClusterVersion), null)
  bench.cutOff.clear()
  t.equal(bench.due, 2)
})

t.test('a new cluster of newer releases is upgraded immediately, unless a member was seen with 0.1.0', async (t) => {
  const [fresh, mixed] = [new Bench(), new Bench()]
  for (const bench of [fresh, mixed]) bench.programs.founded()
  mixed.meet(n3, firstProgram)
  for (const bench of [fresh, mixed]) for (const member of [n2, n3]) bench.meet(member, newer)
  t.equal(fresh.due, 2)
  t.equal(mixed.due, null)
})

t.test('a handshake from before the bootstrap does not report a release', async (t) => {
  const bench = new Bench()
  const unfounded = introduce(n2)
  bench.programs.met({ ...unfounded, founding: { ...unfounded.founding, founded: false } })
  t.equal(bench.programs.of(n2), null)
})

t.test('a member with a new disk must report its release again before the version is upgraded', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  const late = introduce(n3)
  bench.programs.met({ ...late, founding: { ...late.founding, founded: false } })
  t.equal(bench.due, 2, 'an introduction of the same disk that arrives late takes nothing back')
  const joining = introduce(n3, { diskId: 'new' })
  bench.programs.met({ ...joining, founding: { ...joining.founding, founded: false } })
  t.equal(bench.programs.of(n3), null)
  t.equal(bench.due, null)
  bench.programs.met({ ...joining, program: newer })
  bench.now += waitMs
  t.equal(bench.due, 2)
})

t.test('an operator can exclude a member that is gone, but not one that is connected', async (t) => {
  const bench = new Bench()
  bench.meet(n2, newer)
  bench.meet(n3, firstProgram)
  const missing = (without: readonly NodeId[]) => bench.programs.missing(firstClusterVersion, without)
  t.same(missing([]), { member: n3, program: firstProgram, isConnected: true })
  t.same(missing([n3]), { member: n3, program: firstProgram, isConnected: true }, 'n3 still runs')
  bench.cutOff.add(n3)
  t.equal(missing([n3]), null)
  t.equal(bench.programs.common([n3]), 2)
  t.equal(bench.programs.common(), 1)
})

t.test('a newly bootstrapped cluster has an upgrade pending, unless a member runs an older release', async (t) => {
  const bench = new Bench()
  t.notOk(bench.programs.isFirstRaiseAhead(firstClusterVersion), 'one that is upgraded waits for minutes')
  bench.programs.founded()
  t.ok(bench.programs.isFirstRaiseAhead(firstClusterVersion))
  t.notOk(bench.programs.isFirstRaiseAhead(newer.knows))
  bench.meet(n2, firstProgram)
  t.notOk(bench.programs.isFirstRaiseAhead(firstClusterVersion))
})
