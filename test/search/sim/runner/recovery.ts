// Checks that a healed cluster recovers (C29-C32). It must become idle with one leader, no pending calls and no held
// locks. All members must have the same log, accept new work, and retain nothing that is no longer needed.
import type { LockName, NodeId } from '../../../../src/base/ids.ts'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import type { ApiRequest, ApiResponse, OperationName } from '../machines/api.ts'
import { start, wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import { assert } from '../../../../src/base/assert.ts'
import { checkLogLength } from '../checks/bounds.ts'
import type { Machine } from '../machines/machine.ts'
import type { World } from '../world/world.ts'

/** Stops the workload and checks the recovery. `members` must be a healed and connected majority. */
export function checkRecovery(world: World, members: readonly Machine[]): void {
  const { timeline, clients, clientState: facts, lockChecks } = world
  facts.closing = true
  const idle = () => clients.every((client) => !client.busy)
  // A node that is shutting down serves no clients until it has exited and restarted.
  const haveStopped = () => world.machines.every(({ isStopping }) => !isStopping)
  assert(
    world.run(timeline.now + 240_000, () => idle() && world.leader !== null && haveStopped()),
    'L3: the world did not come to rest',
  )
  assert(
    world.run(timeline.now + 120_000, () => world.dataLosses.unrecovered.length === 0),
    () => `H28: ${world.dataLosses.unrecovered.join(', ')} did not become members again`,
  )
  checkNoOrphanedGrants(world)
  for (const client of clients) client.closeSession()
  facts.dismissed = true
  const free = () => idle() && lockChecks.state.locks.size === 0
  assert(world.run(timeline.now + 40_000, free), 'L1: locks are still held after all clients have left')
  // A node polls its free space once a second, and rejects new work until it sees that a shortage has ended.
  const haveSpace = () => members.every(({ node }) => node?.space.shortage === null)
  assert(world.run(timeline.now + 10_000, haveSpace), '30: a member still reports a shortage')
  // A new cluster rejects all calls until its first leader has committed a version.
  const isServed = () => lockChecks.state.version >= oldestServedVersion
  assert(world.run(timeline.now + 10_000, isServed), '30: the cluster has not set its version')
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
  // Every node has sent a command by now, so the log has skipped any that the node had abandoned or lost.
  const isSettled = ({ node }: Machine) => node?.replica?.pendingCommands === 0 && node.replica.calls.open === 0
  assert(
    world.run(timeline.now + 10_000, () => members.every(isSettled)),
    '32: a member keeps commands whose fate is unknown',
  )
  for (const machine of members) checkLogLength(machine, world.scenario.compaction)
  // The probe has added entries, and members can be compared only at the same index (S7).
  converge(world, members)
}

/** Lets time pass until every member has applied everything that is committed. */
function converge(world: World, members: readonly Machine[]): void {
  const { timeline, raftChecks } = world
  const haveConverged = () => members.every(({ node }) => node?.replica?.appliedIndex === raftChecks.lastCommitted)
  assert(world.run(timeline.now + 60_000, haveConverged), '29: the members did not converge')
}

/**
 * With all calls finished and sessions still open, no attempt may keep a grant that its client never received (H13,
 * H14).
 */
function checkNoOrphanedGrants(world: World): void {
  const { frontend, lockChecks, timeline } = world
  const epochOf = (id: NodeId) => (world.machine(id).isUp ? (lockChecks.state.epochs.get(id)?.epoch ?? null) : null)
  const orphans = () => lockChecks.orphanedGrants({ epochOf, grantsSent: frontend.grantsSent })
  const settled = world.run(timeline.now + 40_000, () => lockChecks.state.waiting === 0 && orphans().length === 0)
  assert(settled, () => `H13: attempts keep grants of which no client knows: ${orphans().join(', ')}`)
}

/**
 * Acquires and releases every lock through each of `nodes`, then calls `finished` (C30, C31). Sometimes the node's
 * links to the leader are reset during a call. The node must then resend its commands, and no outcome may be unknown
 * (H20), unless a snapshot has skipped the command (H19).
 */
export function probe(world: World, nodes: readonly NodeId[], finished: () => void): void {
  start(takeAll(world, nodes), finished)
}

function* takeAll(world: World, nodes: readonly NodeId[]): Task {
  for (const node of nodes) for (const lock of world.locks) yield* takeOne(world, node, lock)
}

function* takeOne(world: World, node: NodeId, lock: LockName): Task {
  const requestId = `probe-${node}-${world.locks.indexOf(lock)}-0000000000`
  const body = { requestId, ttlMs: 30_000, waitMs: 20_000 }
  const granted = yield* call(world, node, { operation: 'acquireLock', params: { lock }, body })
  assert(granted.kind === 'ok', () => `30: ${lock} is not granted through ${node}`)
  const { token } = granted.body
  const released = yield* call(world, node, { operation: 'releaseLock', params: { lock }, body: { token } })
  const isReleased = released.kind === 'ok' || (released.isRetry && released.kind === 'rejected')
  assert(isReleased, () => `30: ${lock} is not released through ${node}`)
}

function* call<Name extends OperationName>(
  world: World,
  node: NodeId,
  request: ApiRequest<Name>,
): Task<ApiResponse<Name> & { readonly isRetry: boolean }> {
  const machine = world.machine(node)
  for (let isRetry = false; ; isRetry = true) {
    const { snapshotsInstalled } = machine
    const response = yield* callOnce(world, node, request)
    if (response.kind !== 'unknown' || machine.snapshotsInstalled === snapshotsInstalled)
      return { ...response, isRetry }
  }
}

function* callOnce<Name extends OperationName>(
  world: World,
  node: NodeId,
  request: ApiRequest<Name>,
): Task<ApiResponse<Name>> {
  const { network, timeline, leader } = world
  const random = world.random.fork(`reset at ${timeline.now}`)
  if (leader !== null && leader.id !== node && random.chance(0.3)) {
    timeline.after(random.between(0, 2 + 4 * network.faults.delayMeanMs), () => network.reset(node, leader.id))
  }
  return yield* wait<ApiResponse<Name>>((reply) => world.frontend.call(node, request, { reply }))
}
