// Chooses the release that each process runs. In some simulations the members start with earlier releases and are
// upgraded and rolled back one by one during the faults, until the leader finalizes the upgrade. In the end all run the
// newest. An earlier release is simulated by the current code, limited to the cluster versions of that release.
import type { ReleaseInfo } from '../../../src/codec/handshake.ts'
import { firstRelease } from '../../../src/codec/handshake.ts'
import type { ClusterVersion } from '../../../src/base/ids.ts'
import { asClusterVersion } from '../../../src/base/ids.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import type { Random } from '../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'

export const previousRelease: ReleaseInfo = { release: '0.2.0', maxVersion: asClusterVersion(4) }
const release030: ReleaseInfo = { release: '0.3.0', maxVersion: asClusterVersion(5) }
const release040: ReleaseInfo = { release: '0.4.0', maxVersion: asClusterVersion(6) }
/** It also stands for 0.6.0, which has the same cluster versions. */
const release050: ReleaseInfo = { release: '0.5.0', maxVersion: asClusterVersion(7) }
const release070: ReleaseInfo = { release: '0.7.0', maxVersion: asClusterVersion(8) }
/** It also stands for 0.9.0 and 1.0.0, which have the same cluster versions. */
const release080: ReleaseInfo = { release: '0.8.0', maxVersion: asClusterVersion(9) }
/** It also stands for 1.2.0 and 1.3.0, which have the same cluster versions. */
const release110: ReleaseInfo = { release: '1.1.0', maxVersion: asClusterVersion(10) }
export const newestRelease: ReleaseInfo = { release: '2.0.0', maxVersion: newestClusterVersion }

/** A release that supports the newest cluster version would be simulated exactly like the newest release. */
const earlierReleases = [
  firstRelease,
  previousRelease,
  release030,
  release040,
  release050,
  release070,
  release080,
  release110,
].filter(({ maxVersion }) => maxVersion < newestClusterVersion)

/** A simulation with mixed releases uses one of these sets besides the newest release. */
const earlierSets = [...earlierReleases.map((release) => [release]), earlierReleases]

export class ReleasePicker {
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #earlier: readonly ReleaseInfo[]
  /** The virtual time by which every process is upgraded. */
  readonly #until: number
  readonly finalizeAfterMs: number

  /**
   * `faultsMs` is the period in which processes may be stopped; 0 without faults. `isTcp` is false if the network
   * reorders frames. Releases are then not mixed, because a delayed response from 0.1.0 looks like one from a reverted
   * machine.
   */
  constructor(deps: { timeline: Timeline; random: Random; faultsMs: number; isTcp: boolean }) {
    this.#timeline = deps.timeline
    this.#random = deps.random
    const isMixed = deps.random.chance(0.4) && deps.isTcp
    this.#until = deps.faultsMs * deps.random.between(0.2, 1)
    this.finalizeAfterMs = deps.random.pick([0, 1000, 5000])
    this.#earlier = isMixed ? deps.random.pick(earlierSets) : []
  }

  /** Picks a release that can open a log of `version`. A process with an earlier release is stopped again soon. */
  next(machine: { readonly starts: number; stop(): void }, version: ClusterVersion): ReleaseInfo {
    const usable = this.#earlier.filter(({ maxVersion: knows }) => knows >= version)
    if (usable.length === 0 || this.#timeline.now >= this.#until || this.#random.chance(0.4)) return newestRelease
    const { starts } = machine
    this.#timeline.at(this.#random.between(this.#timeline.now, this.#until), () => {
      if (machine.starts === starts) machine.stop()
    })
    return this.#random.pick(usable)
  }
}
