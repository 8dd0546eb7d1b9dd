// Chooses the release that each process runs. In some simulations the members start with the previous release and are
// upgraded and rolled back one by one during the faults, until the leader finalizes the upgrade. In the end all run the
// newest. The previous release is simulated by the current code, limited to the cluster version of that release.
import type { ReleaseInfo } from '../../../../src/codec/handshake.ts'
import type { ClusterVersion } from '../../../../src/base/ids.ts'
import { newestClusterVersion, oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'

export const previousRelease: ReleaseInfo = { release: '2.0.0', maxVersion: oldestServedVersion }
export const newestRelease: ReleaseInfo = { release: '3.0.0', maxVersion: newestClusterVersion }

export class ReleasePicker {
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #isMixed: boolean
  /** The virtual time by which every process is upgraded. */
  readonly #until: number
  readonly finalizeAfterMs: number

  /** `faultsMs` is the period in which processes may be stopped; 0 without faults. */
  constructor(deps: { timeline: Timeline; random: Random; faultsMs: number }) {
    this.#timeline = deps.timeline
    this.#random = deps.random
    this.#isMixed = deps.random.chance(0.4)
    this.#until = deps.faultsMs * deps.random.between(0.2, 1)
    this.finalizeAfterMs = deps.random.pick([0, 1000, 5000])
  }

  /** Picks a release that can open a log of `version`. A process with the previous release is stopped again soon. */
  next(machine: { readonly starts: number; stop(): void }, version: ClusterVersion): ReleaseInfo {
    const isUsable = this.#isMixed && previousRelease.maxVersion >= version
    if (!isUsable || this.#timeline.now >= this.#until || this.#random.chance(0.4)) return newestRelease
    const { starts } = machine
    this.#timeline.at(this.#random.between(this.#timeline.now, this.#until), () => {
      if (machine.starts === starts) machine.stop()
    })
    return previousRelease
  }
}
