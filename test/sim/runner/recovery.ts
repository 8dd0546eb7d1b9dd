// The checks of a healed world (C29-C32): it must come to rest with one leader, every call settled and every lock free.
// All members must have the same log and accept new work, and none may keep anything that is no longer needed.
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { checkLogLength } from '../checks/bounds.ts'
import type { Machine } from '../machines/machine.ts'
import { probe } from './probe.ts'
import type { World } from '../world/world.ts'

/** Lets the world come to rest and checks all of this. `members` must be a majority, healed and connected. */
export function checkRecovery(world: World, members: readonly Machine[]): void {
  const { timeline, clients, facts, lockChecks } = world
  facts.closing = true
  const idle = () => clients.every((client) => !client.busy)
  // A node that was asked to stop serves nobody until it has ended and started again.
  const haveStopped = () => world.machines.every(({ isStopping }) => !isStopping)
  assert(
    world.run(timeline.now + 240_000, () => idle() && world.leader !== null && haveStopped()),
    'L3: the world did not come to rest',
  )
  assert(
    world.run(timeline.now + 120_000, () => world.dataLosses.left.length === 0),
    () => `H28: ${world.dataLosses.left.join(', ')} did not become members again`,
  )
  attendNothing(world)
  for (const client of clients) client.dismiss()
  facts.dismissed = true
  const free = () => idle() && lockChecks.state.locks.size === 0
  assert(world.run(timeline.now + 40_000, free), 'L1: locks are still held after all clients have left')
  converge(world, members)
  let probed = false
  probe(
    world,
    members.map(({ id }) => id),
    () => {
      probed = true
    },
  )
  assert(
    world.run(timeline.now + 120_000, () => probed),
    '31: a call was never answered',
  )
  // Every node has sent a command by now, so the log has passed over those that it had given up or lost.
  const isSettled = ({ node }: Machine) => node?.replica?.unanswered === 0 && node.replica.calls.open === 0
  assert(
    world.run(timeline.now + 10_000, () => members.every(isSettled)),
    '32: a member keeps commands whose fate is unknown',
  )
  for (const machine of members) checkLogLength(machine, world.scenario.compaction)
  // The probe has added entries, and members can be compared only after the same one (S7).
  converge(world, members)
}

/** Lets time pass until every member has applied everything that is committed. */
function converge(world: World, members: readonly Machine[]): void {
  const { timeline, raftChecks } = world
  const haveConverged = () => members.every(({ node }) => node?.replica?.appliedIndex === raftChecks.lastCommitted)
  assert(world.run(timeline.now + 60_000, haveConverged), '29: the members did not converge')
}

/** All calls are settled, but sessions live on: no unanswered attempt may keep a grant (H13, H14). */
function attendNothing(world: World): void {
  const { frontend, lockChecks, timeline } = world
  const epochOf = (id: NodeId) => (world.machine(id).isUp ? (lockChecks.state.epochs.get(id)?.epoch ?? null) : null)
  const ghosts = () => lockChecks.ghosts({ epochOf, grantsBegun: frontend.grantsBegun })
  const settled = world.run(timeline.now + 40_000, () => lockChecks.state.waiting === 0 && ghosts().length === 0)
  assert(settled, () => `H13: attempts keep grants of which no client knows: ${ghosts().join(', ')}`)
}
