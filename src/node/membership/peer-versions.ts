// Tracks the release that each member runs, and decides when the cluster version can be upgraded (DESIGN 9). An upgrade
// prevents rollback, because older releases cannot store the new version. So the leader waits until every member has
// run a newer release for some time, or until an operator finalizes the upgrade.
//
// An unreachable member may return with the older release, so it blocks the automatic upgrade. Only an operator can
// declare it permanently gone.
//
// The upgrade to the oldest served version waits for nothing, because the cluster serves no commands below it. Every
// accepted peer supports that version, so a quorum suffices, and a member that was down must be upgraded to return.
import type { Handshake, ReleaseInfo } from '../../codec/handshake.ts'
import type { ClusterVersion, DiskId, NodeId } from '../../base/ids.ts'
import { asClusterVersion } from '../../base/ids.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'

export interface PeerVersionsOptions {
  readonly self: NodeId
  readonly releaseInfo: ReleaseInfo
  /** How long after the last member starts a newer release the leader upgrades the cluster version. */
  readonly finalizeAfterMs: number
}

export interface PeerVersionsDeps {
  now(): number
  /** All current members, including learners. */
  members(): readonly NodeId[]
  isConnected(member: NodeId): boolean
}

/** A member that blocks a version upgrade, and its release if known. */
export interface UpgradeBlocker {
  readonly member: NodeId
  readonly releaseInfo: ReleaseInfo | null
  readonly isConnected: boolean
}

export class PeerVersions {
  readonly #options: PeerVersionsOptions
  readonly #deps: PeerVersionsDeps
  readonly #releases = new Map<NodeId, ReleaseInfo>()
  /** The disk id that each peer had when it reported its release. */
  readonly #disks = new Map<NodeId, DiskId>()
  /** Why each peer with too old a release was rejected, until it is accepted. */
  readonly #tooOld = new Map<NodeId, string>()
  /** When a member last reported a different release, or reported one for the first time. */
  #changedAt: number
  /** Whether this process took part in the bootstrap, and so has seen every release that the cluster has run. */
  #isNewCluster = false
  /** The newest version that every release seen so far supports. */
  #lowestSeen: ClusterVersion

  constructor(options: PeerVersionsOptions, deps: PeerVersionsDeps) {
    this.#options = options
    this.#deps = deps
    this.#changedAt = deps.now()
    this.#lowestSeen = options.releaseInfo.maxVersion
    this.#releases.set(options.self, options.releaseInfo)
  }

  /** Call when this process has taken part in bootstrapping the cluster. */
  bootstrapped(): void {
    this.#isNewCluster = true
  }

  /**
   * Records the release in a peer's handshake. A peer that is not bootstrapped yet reports none. If it has a new disk,
   * its previous release is forgotten, because the replacement may run an older one.
   */
  peerAccepted({ node, diskId, bootstrap, releaseInfo }: Handshake): void {
    if (!bootstrap.bootstrapped) {
      if (this.#disks.get(node) !== diskId) this.#releases.delete(node)
      return
    }
    this.#tooOld.delete(node)
    this.#disks.set(node, diskId)
    const before = this.#releases.get(node)
    if (before?.release === releaseInfo.release && before.maxVersion === releaseInfo.maxVersion) return
    this.#releases.set(node, releaseInfo)
    this.#changedAt = this.#deps.now()
    if (releaseInfo.maxVersion < this.#lowestSeen) this.#lowestSeen = releaseInfo.maxVersion
  }

  /** Call when a peer is rejected because its release is too old. */
  peerTooOld(peer: NodeId, explanation: string): void {
    this.#tooOld.set(peer, explanation)
  }

  /** Explains the rejection of a member whose release is too old, or returns null if there is none. */
  whyMemberIsTooOld(): string | null {
    const explanations = this.#deps.members().flatMap((member) => this.#tooOld.get(member) ?? [])
    return explanations[0] ?? null
  }

  /** Explains why the cluster is still at `current`, which is below the oldest served version. */
  whyNotServed(current: ClusterVersion, leader: NodeId | null): string {
    const ours = this.#options.releaseInfo
    const theirs = leader === null ? null : this.releaseOf(leader)
    if (this.#isNewCluster || theirs === null || theirs.maxVersion >= ours.maxVersion)
      return 'the cluster is setting its version'
    return (
      `the leader, ${leader}, runs Holdfast ${theirs.release} at cluster version ${current}, but Holdfast ` +
      `${ours.release} needs version ${oldestServedVersion}: run \`holdfast finalize-upgrade\``
    )
  }

  /** A member's release, or null if it has sent no handshake since this process started. */
  releaseOf(member: NodeId): ReleaseInfo | null {
    return this.#releases.get(member) ?? null
  }

  /** The highest cluster version that all members support, ignoring those in `without`. */
  commonVersion(without: readonly NodeId[] = []): ClusterVersion {
    const members = this.#deps.members().filter((member) => !without.includes(member))
    return asClusterVersion(Math.min(...members.map((member) => this.releaseOf(member)?.maxVersion ?? 1)))
  }

  /**
   * Returns the first member that blocks an upgrade beyond `current`, or null. Members in `without` are declared gone,
   * so they block it only if they are connected.
   */
  upgradeBlocker(current: ClusterVersion, without: readonly NodeId[]): UpgradeBlocker | null {
    for (const member of this.#deps.members()) {
      const releaseInfo = this.releaseOf(member)
      const isConnected = this.#isConnected(member)
      const isReady = without.includes(member) ? !isConnected : isConnected && (releaseInfo?.maxVersion ?? 1) > current
      if (!isReady) return { member, releaseInfo, isConnected }
    }
    return null
  }

  /** The version that the leader should upgrade to now, or null if it must wait or there is no newer one. */
  due(current: ClusterVersion): ClusterVersion | null {
    // The leader asks in every turn.
    if (current >= this.#options.releaseInfo.maxVersion) return null
    return this.#dueForAll(current) ?? (current < oldestServedVersion ? oldestServedVersion : null)
  }

  #dueForAll(current: ClusterVersion): ClusterVersion | null {
    const version = this.commonVersion()
    if (version <= current || this.upgradeBlocker(current, []) !== null) return null
    if (this.#deps.now() - this.#changedAt >= this.#options.finalizeAfterMs) return version
    // A new cluster skips the waiting period for a version that all releases it has run support.
    return this.isFirstUpgradePending(current) ? this.#lowestSeen : null
  }

  /** Whether a new cluster still waits for its members' releases, which decide its first version. */
  isFirstUpgradePending(current: ClusterVersion): boolean {
    return this.#isNewCluster && this.#lowestSeen > current
  }

  /** Time until the automatic upgrade ends the rollback window. Null if no upgrade is pending or it is blocked. */
  dueInMs(current: ClusterVersion): number | null {
    if (this.commonVersion() <= current || this.upgradeBlocker(current, []) !== null) return null
    return Math.max(0, Math.ceil(this.#changedAt + this.#options.finalizeAfterMs - this.#deps.now()))
  }

  #isConnected(member: NodeId): boolean {
    return member === this.#options.self || this.#deps.isConnected(member)
  }
}
