// Tests liveness property L3 under random one-way partitions: if some majority stays fully connected, one stable leader
// emerges and commits. The scripts `cloudflare-2020`, `full-omission` and `star` show specific cases and the limit.
import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { asNodeId, asTerm } from '../../../src/base/ids.ts'
import { cutLink } from '../../support/raft/network.ts'
import { run } from '../../support/raft/run.ts'
import { createRandom } from '../../support/random.ts'
import { createWorld, give, newestLeader } from '../../support/raft/world.ts'
import type { World } from '../../support/raft/world.ts'
import { runCount } from '../../support/run-count.ts'

const count = Number(process.env['SCHEDULES'] ?? runCount(40))
// A long run exceeds tap's time limit for a test.
if (process.env['SCHEDULES'] !== undefined) t.setTimeout(0)

/** In the worst case every election timer expires in turn, and an isolated leader needs a second to step down. */
const settleMs = 8000

function proposeToLeader(world: World): void {
  const leader = newestLeader(world)
  if (leader !== null) give(world, leader, { kind: 'propose', payload: new Uint8Array(1), note: null, exempt: true })
}

t.test('L3 one stable leader emerges wherever every pair in some majority can talk both ways', async (t) => {
  const memberCount = fc.constantFrom(3, 5)
  const isCut = fc.array(fc.boolean(), { minLength: 20, maxLength: 20 })
  await fc.assert(
    fc.property(memberCount, isCut, fc.nat(), fc.nat(3000), (members, cuts, seed, before) => {
      const timeouts = createRandom(seed)
      const random = () => timeouts.next()
      const ids = Array.from({ length: members }, (_, position) => asNodeId(`n${position + 1}`))
      const stored = { term: asTerm(0), votedFor: null, entries: [] }
      const world = createWorld({ members: ids.map((id) => ({ id, random, stored })), networkMs: 1, diskMs: 1 })
      world.timer = { everyMs: 100, dueAt: 0, act: () => proposeToLeader(world) }
      run(world, before)
      // n1 and n2 (of five nodes also n3) can always talk; every other link may be cut, each direction by itself.
      const pairs = ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => ({ from, to })))
      const core = ids.slice(0, Math.floor(members / 2) + 1)
      const loose = pairs.filter(({ from, to }) => !(core.includes(from) && core.includes(to)))
      for (const [position, link] of loose.entries()) if (cuts[position] === true) cutLink(world.network, link)
      run(world, world.now + settleMs)
      const leader = newestLeader(world)
      const term = leader?.state.currentTerm
      const committed = world.history.committed.length
      run(world, world.now + 5000)
      const still = newestLeader(world)
      assert(leader !== null && still === leader && still.state.currentTerm === term, 'one leader stays')
      // One entry is proposed every 100 ms, and the last few may still be under way.
      assert(world.history.committed.length >= committed + 45, 'and it commits what is proposed')
    }),
    { numRuns: count },
  )
  t.pass()
})
