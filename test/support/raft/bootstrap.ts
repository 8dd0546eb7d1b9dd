// A newly bootstrapped cluster for tests of the core: every member has its first disk, which is a voter, and no
// checkpoint.
import { asDiskId, asIndex } from '../../../src/base/ids.ts'
import type { DiskId, NodeId } from '../../../src/base/ids.ts'
import { initialConfiguration } from '../../../src/raft/configuration.ts'
import type { Configuration } from '../../../src/raft/entry.ts'
import type { RaftStartOptions } from '../../../src/raft/start.ts'

/** The disk that `member` had at bootstrap. */
export function firstDiskOf(member: NodeId): DiskId {
  return asDiskId(`${member}.1`)
}

/** Builds a configuration of voters. `disks` overrides the initial disks of some members. */
export function bootstrappedWith(
  members: readonly NodeId[],
  disks: Readonly<Record<string, string>> = {},
): Configuration {
  return initialConfiguration(members.map((id) => ({ id, diskId: asDiskId(disks[id] ?? firstDiskOf(id)) })))
}

/** The startup options of `self` when it restarts with its original disk. */
export function bootstrappedOptions(
  self: NodeId,
  members: readonly NodeId[],
): Pick<RaftStartOptions, 'applied' | 'diskId' | 'configuration' | 'voterSince' | 'hasState'> {
  return {
    applied: asIndex(0),
    diskId: firstDiskOf(self),
    configuration: bootstrappedWith(members),
    voterSince: asIndex(0),
    hasState: true,
  }
}
