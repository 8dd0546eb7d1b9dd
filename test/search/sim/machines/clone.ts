// Clones a machine, as when a hypervisor resumes a VM snapshot while the original still runs. Both have the same disk
// and memory, so both act as the same process of the same member. The clone has its own address: it can dial the other
// members, but they never dial it. The checks observe only the original.
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import type { Failure } from '../../../../src/node/host/host.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { Machine } from './machine.ts'

export interface Clone {
  readonly machine: Machine
  /** Why the clone's process exited; null while it runs. */
  failure: Failure | null
}

/** Starts a clone of a machine whose log is untrimmed. Virtual time advances while the disk is copied. */
export function startClone(original: Machine, timeline: Timeline): Clone {
  const clone = copyDisk(original, timeline)
  clone.machine.resume()
  return clone
}

/** Returns a stopped machine with a copy of the disk, like a backup of a VM. */
export function copyDisk(original: Machine, timeline: Timeline): Clone {
  const clone: Clone = {
    machine: original.clone((failure) => (clone.failure = failure)),
    failure: null,
  }
  copy(original.disk, clone.machine.disk, timeline)
  return clone
}

function copy(from: MemoryDisk, to: MemoryDisk, timeline: Timeline): void {
  const { meta, hardState, bootstrap: founding, firstIndex, lastIndex, entryAt } = from.durable()
  assert(meta !== null && founding !== null && firstIndex === 1, 'a founded member with all of its log')
  const entries: Entry[] = []
  for (let index = firstIndex; index <= lastIndex; index = asIndex(index + 1)) {
    const entry = entryAt(index)
    assert(entry !== null, () => `entry ${index}`)
    entries.push(entry)
  }
  let writing = 2
  const done = (error: Error | null): void => {
    assert(error === null, 'a sound disk')
    writing--
  }
  const log = to.openLog()
  const nothing = { truncateFrom: null, trimTo: null, installed: null, peers: null }
  log.write({ meta, hardState, entries, ...nothing }, done)
  to.openBootstrap().write(founding, done)
  while (writing > 0) timeline.step(Infinity)
  to.crash()
}
