import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { LockName, NodeId } from '../../../src/base/ids.ts'
import type { Reply } from '../machines/frontend.ts'
import { start, wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { World } from '../world/world.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/terms.ts'

/**
 * Acquires and releases every lock through each of `nodes`, then calls `finished` (C30, C31). Sometimes the node's
 * links to the leader are reset during a call. The node must then resend its commands, and no outcome may be unknown
 * (H20).
 */
export function probe(world: World, nodes: readonly NodeId[], finished: () => void): void {
  start(takeAll(world, nodes), finished)
}

function* takeAll(world: World, nodes: readonly NodeId[]): Task {
  for (const node of nodes) for (const lock of world.locks) yield* takeOne(world, node, lock)
}

function* takeOne(world: World, node: NodeId, lock: LockName): Task {
  const requestId = asRequestId(`probe-${node}-${world.locks.indexOf(lock)}-0000000000`)
  const times = { ttlMs: 30_000, waitMs: 20_000, pollMs: 20_000 }
  const granted = yield* ask(world, node, (submittedAt) => {
    const shown = { owner: null, metadata: null, submittedAt }
    return { kind: 'acquire', ...defaultLockOptions, lock, session: null, requestId, ...times, ...shown }
  })
  assert(
    granted.kind === 'outcome' && granted.result.kind === 'granted',
    () => `30: ${lock} is not granted through ${node}`,
  )
  const { token } = granted.result
  const released = yield* ask(world, node, () => ({ kind: 'release', lock, token, session: null }), 0)
  assert(
    released.kind === 'outcome' && released.result.kind === 'released',
    () => `30: ${lock} is not released through ${node}`,
  )
}

function* ask(
  world: World,
  node: NodeId,
  build: Parameters<World['frontend']['send']>[1]['build'],
  waitMs = 20_000,
): Task<Reply> {
  const { network, timeline, leader } = world
  const random = world.random.fork(`reset at ${timeline.now}`)
  if (leader !== null && leader.id !== node && random.chance(0.3)) {
    timeline.after(random.between(0, 2 + 4 * network.faults.delayMeanMs), () => network.reset(node, leader.id))
  }
  return yield* wait<Reply>((reply) => world.frontend.send(node, { build, waitMs, reply }))
}
