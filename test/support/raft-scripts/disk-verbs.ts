// The verbs of golden scripts for processes and their disks.
//
//   write n1 [count]              completes writes of a hanging disk
//   crash n1 [completed writes]; restart n1 [frames]: with `frames`, frames of its earlier process still arrive
//   forget n1 2                   its disk loses the last two entries, which no disk should do; only while it is down
//   stall n1; resume n1; gone n2 n1; connected n2 n1 [restarted]
//   checkpoint n1 [tail]          makes a checkpoint and trims the log up to it, except for `tail` entries
//   snapshots 50; snapshots hold  how long a transfer takes; with `hold`, until `arrive n1 n2` or `fail n1 n2`
//   donate n1 n2                  sends n2 the checkpoint of n1, although no core asked for it
//   wipe n1 [frames]; damage n1   replaces its disk by an empty one; loses its checkpoint; only while it is down
//   remount n1                    puts back the first disk that it had, as it was; only while it is down
//   replace n1 n2                 asks n1 to propose that the present disk of n2 is its replacement
import { assert } from '../../../src/base/assert.ts'
import { asIndex } from '../../../src/base/ids.ts'
import { writeImage } from '../raft/log-image.ts'
import { membersOf, one, worldOf } from './scene.ts'
import type { Verb } from './scene.ts'
import { beginTransfer, changeDisk, completeWrite, crash, endTransfer, give, restart, resume } from '../raft/world.ts'
import { completeTransfer, makeCheckpoint, trim } from '../raft/snapshots.ts'

export const diskVerbs: Readonly<Record<string, Verb>> = {
  // ---- processes and disks
  write(scene, [name, count]) {
    const world = worldOf(scene)
    for (const member of membersOf(world, name)) {
      completeWrite(world, member, count === undefined ? member.disk.queue.length : Number(count))
      give(world, member, { kind: 'tick' })
    }
  },
  crash(scene, [name, durable]) {
    for (const member of membersOf(worldOf(scene), name)) crash(worldOf(scene), member, Number(durable ?? 0))
  },
  restart(scene, [name, frames]) {
    for (const member of membersOf(worldOf(scene), name)) {
      restart(worldOf(scene), member, { dropOldFrames: frames !== 'frames' })
    }
  },
  forget(scene, [name, count]) {
    const { isUp, disk } = one(worldOf(scene), name)
    assert(!isUp, 'a running process would notice')
    const truncateFrom = asIndex(disk.log.entries.length + 1 - Number(count))
    writeImage(disk.log, worldOf(scene).history.names, { truncateFrom, entries: [], trimTo: null })
  },
  stall(scene, [name]) {
    for (const member of membersOf(worldOf(scene), name)) member.isStalled = true
  },
  resume(scene, [name]) {
    for (const member of membersOf(worldOf(scene), name)) resume(worldOf(scene), member)
  },
  gone(scene, [name, peer]) {
    const world = worldOf(scene)
    give(world, one(world, name), { kind: 'peerGone', peer: one(world, peer).id })
  },
  connected(scene, [name, peer, restarted]) {
    const world = worldOf(scene)
    give(world, one(world, name), {
      kind: 'peerConnected',
      peer: one(world, peer).id,
      restarted: restarted === 'restarted',
    })
  },

  // ---- checkpoints, snapshots, other disks
  checkpoint(scene, [name, tail]) {
    const world = worldOf(scene)
    for (const member of membersOf(world, name)) {
      assert(makeCheckpoint(world, member), `${member.id} can make a checkpoint`)
      trim(world, member, Number(tail ?? 0))
    }
  },
  snapshots(scene, [latency]) {
    worldOf(scene).snapshotMs = latency === 'hold' ? null : Number(latency)
  },
  donate(scene, [name, to]) {
    const world = worldOf(scene)
    beginTransfer(world, one(world, name), one(world, to).id, world.snapshotMs ?? Infinity)
  },
  arrive(scene, [name, to]) {
    const world = worldOf(scene)
    for (const transfer of one(world, name).transfers.filter((each) => each.to === to)) {
      completeTransfer(world, one(world, name), transfer)
      give(world, one(world, to), { kind: 'tick' })
    }
  },
  fail(scene, [name, to]) {
    const world = worldOf(scene)
    for (const transfer of one(world, name).transfers.filter((each) => each.to === to))
      endTransfer(world, transfer, null)
  },
  wipe(scene, [name, frames]) {
    for (const member of membersOf(worldOf(scene), name)) {
      changeDisk(worldOf(scene), member, { to: 'empty', dropOldFrames: frames !== 'frames' })
    }
  },
  remount(scene, [name]) {
    for (const member of membersOf(worldOf(scene), name)) {
      changeDisk(worldOf(scene), member, { to: 'former', dropOldFrames: true })
    }
  },
  damage(scene, [name]) {
    const { isUp, disk } = one(worldOf(scene), name)
    assert(!isUp, 'a running process would notice')
    disk.checkpoint = null
  },
  replace(scene, [name, other]) {
    const world = worldOf(scene)
    const { id: member, disk } = one(world, other)
    give(world, one(world, name), { kind: 'replaceMember', member, diskId: disk.diskId })
    give(world, one(world, name), { kind: 'tick' })
  },
}
