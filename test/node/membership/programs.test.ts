// When the leader may raise the cluster version: the members' programs, and what an operator can say about them.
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

/** What n1, which runs the newer program, knows of n2 and n3. */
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

t.test('the version is due when all members, the last one included, have known it for some time', async (t) => {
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
})

t.test(
  'a member that goes back to the program before stops the raise, and coming again starts the time anew',
  async (t) => {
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
  },
)

t.test('a member that only restarts does not start the time anew', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  bench.meet(n3, newer)
  t.equal(bench.due, 2)
})

t.test('H40 nothing is raised while a member is out of reach: it may come back with the program before', async (t) => {
  const bench = new Bench()
  for (const member of [n2, n3]) bench.meet(member, newer)
  bench.now = waitMs
  bench.cutOff.add(n3)
  t.equal(bench.due, null)
  t.equal(bench.programs.dueInMs(firstClusterVersion), null)
  bench.cutOff.clear()
  t.equal(bench.due, 2)
})

t.test('a new cluster of newer programs is raised at once, but not after a member was seen with 0.1.0', async (t) => {
  const [fresh, mixed] = [new Bench(), new Bench()]
  for (const bench of [fresh, mixed]) bench.programs.founded()
  mixed.meet(n3, firstProgram)
  for (const bench of [fresh, mixed]) for (const member of [n2, n3]) bench.meet(member, newer)
  t.equal(fresh.due, 2)
  t.equal(mixed.due, null)
})

t.test('an introduction from before the founding says nothing about the program', async (t) => {
  const bench = new Bench()
  const unfounded = introduce(n2)
  bench.programs.met({ ...unfounded, founding: { ...unfounded.founding, founded: false } })
  t.equal(bench.programs.of(n2), null)
})

t.test('a member with a new disk must tell its program again before the version is raised', async (t) => {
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

t.test('an operator can leave out a member that is gone, but none that is there', async (t) => {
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

t.test('a cluster that was just founded is about to be raised, unless a member runs an older program', async (t) => {
  const bench = new Bench()
  t.notOk(bench.programs.isFirstRaiseAhead(firstClusterVersion), 'one that is upgraded waits for minutes')
  bench.programs.founded()
  t.ok(bench.programs.isFirstRaiseAhead(firstClusterVersion))
  t.notOk(bench.programs.isFirstRaiseAhead(newer.knows))
  bench.meet(n2, firstProgram)
  t.notOk(bench.programs.isFirstRaiseAhead(firstClusterVersion))
})
