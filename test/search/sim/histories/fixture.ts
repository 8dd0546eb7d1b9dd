// The fixture of most scripted histories: a bootstrapped three-node cluster whose nodes are named as in
// test/HISTORIES.md, and helpers that replace its disks.
import { assert } from '../../../../src/base/assert.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import type { DiskId } from '../../../../src/base/ids.ts'
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import type { Machine } from '../machines/machine.ts'
import type { Scenario } from '../scenario/parameters.ts'
import { Script } from '../world/script.ts'

export interface Fixture {
  readonly script: Script
  /** The leader and the two others. */
  readonly a: Machine
  readonly b: Machine
  readonly c: Machine
}

export function fixture(change: Partial<Scenario> = {}): Fixture {
  const script = new Script(change).bootstrap()
  const [b, c] = script.followers
  assert(b !== undefined && c !== undefined, 'two followers')
  return { script, a: script.leader, b, c }
}

/** Checkpoints every few entries and retains no log, so that a member needs a snapshot after a short absence. */
export const eagerCompaction: CompactionOptions = {
  entries: 6,
  logBytes: 1_000_000,
  records: 1_000_000,
  tailBytes: 0,
  heldBytesMax: 1_000_000,
}

/**
 * Acquires and releases a lock at `node`, by default often enough for the running members to trim all earlier entries.
 */
export function work(script: Script, node: Machine, times = 12): void {
  const lock = asLockName('work')
  for (let count = 0; count < times; count++) script.release(node, script.hold(node, { lock }))
}

/** Counts the simulation's log lines that match `pattern`. */
export function countLogLines(script: Script, pattern: RegExp): number {
  return script.lines.filter((line) => pattern.test(line)).length
}

/** Replaces the machine's disk with an empty one, and waits until the cluster rejects it. Returns the new disk's ID. */
export function wipe(script: Script, machine: Machine): DiskId {
  const { failures } = script.world
  machine.wipe()
  machine.start()
  script.until(() => failures.has(machine.id), `${machine.id} is refused`)
  assert(failures.get(machine.id)?.code === 'stranger', () => `${machine.id} is a stranger`)
  failures.delete(machine.id)
  return diskIdOf(machine)
}

/** Replaces the machine's disk with one that it had before. */
export function remount(machine: Machine, disk: MemoryDisk): void {
  machine.mount(disk)
}

/** Asks `member` to accept the current disk of `machine`, as an operator does. Returns the result. */
export function requestDiskReplacement(script: Script, machine: Machine, member: Machine): string {
  // Wait until the others have noticed that the machine is down, or they would report that it still has its old disk.
  if (!machine.isUp) script.advance(5)
  const diskId = diskIdOf(machine)
  let answer: string | null = null
  script.world.operator.submittedDisks.add(diskId)
  const done = (result: string): void => void (answer = result)
  script.replicaOf(member).operators.replace({ member: machine.id, diskId, done })
  script.until(() => answer !== null, 'an answer')
  return answer ?? ''
}

/** Has the cluster accept a wiped machine's disk through `member`, and waits until the machine is a voter. */
export function acceptDisk(script: Script, machine: Machine, member: Machine): void {
  const answer = requestDiskReplacement(script, machine, member)
  assert(answer === 'done', () => `${machine.id} is taken in, not ${answer}`)
  machine.start()
  script.until(() => isServingVoter(machine), `${machine.id} counts`)
}

export function isServingVoter({ isUp, node, disk }: Machine): boolean {
  return isUp && node?.replica?.hasState === true && (disk.durable().meta?.voterSince ?? null) !== null
}

export function isLeader({ isUp, node }: Machine): boolean {
  return isUp && node?.replica?.core.raft.role.kind === 'leader'
}

function diskIdOf({ id, disk }: Machine): DiskId {
  const { meta } = disk.durable()
  assert(meta !== null, () => `${id} has a name`)
  return meta.diskId
}
