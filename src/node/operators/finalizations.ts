// Operator requests to finalize an upgrade: to move the cluster to the newest version that all members support, before
// the leader does so automatically. The request completes when this node applies the new version.
import type { ClusterVersion, NodeId } from '../../base/ids.ts'
import type { UpgradeRequest } from '../../codec/frame.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import { majority } from '../../raft/quorum.ts'
import type { UpgradeBlocker } from '../membership/peer-versions.ts'
import { OperatorRequests } from './requests.ts'
import type { PendingRequest, RequestPolicy } from './requests.ts'

const floorRequestEveryMs = 1000

export type FinalizeResult =
  | { readonly kind: 'done'; readonly version: ClusterVersion }
  /** A member is not known to support the version, so nothing was changed. */
  | ({ readonly kind: 'missing' } & UpgradeBlocker)
  | { readonly kind: 'unknownMember'; readonly member: NodeId }
  | { readonly kind: 'noLeader' }
  | { readonly kind: 'unknown' }

export interface FinalizeCall {
  /** Members that are permanently gone, and need not support the version. */
  readonly without: readonly NodeId[]
  done(result: FinalizeResult): void
}

/** A request's `sent` is the version that it asked the leader for. */
export class Finalizations extends OperatorRequests<FinalizeResult, FinalizeCall, ClusterVersion> {
  protected readonly policy: RequestPolicy<FinalizeResult> = {
    timeoutMs: 5000,
    noLeader: { kind: 'noLeader' },
    unknown: { kind: 'unknown' },
  }

  #nextFloorRequestAt = -Infinity

  override turn(now: number): void {
    super.turn(now)
    if (this.deps.table.version >= oldestServedVersion || now < this.#nextFloorRequestAt) return
    this.#nextFloorRequestAt = now + floorRequestEveryMs
    this.#requestFloor()
  }

  /** A leader with an older release does not know the oldest served version, so a quorum with this release asks for it. */
  #requestFloor(): void {
    const { self, core, peerVersions, isConnected, send } = this.deps
    const { members, voters } = core.raft
    const leader = this.deps.leader()
    const isUpgraded = (member: NodeId): boolean =>
      (peerVersions.releaseOf(member)?.maxVersion ?? 0) > oldestServedVersion
    if (leader === null || isUpgraded(leader)) return
    const without = members.filter((member) => member !== self && !isConnected(member))
    const upgraded = voters.filter((voter) => isUpgraded(voter) && !without.includes(voter))
    if (upgraded.length >= majority(voters.length))
      send(leader, { kind: 'raiseRequest', version: oldestServedVersion, without })
  }

  protected attempt(request: PendingRequest<FinalizeCall, ClusterVersion>): FinalizeResult | null {
    const { core, self, send, peerVersions, table } = this.deps
    const { without } = request.call
    const nonMember = without.find((member) => !core.raft.members.includes(member))
    if (nonMember !== undefined) return { kind: 'unknownMember', member: nonMember }
    if (table.version >= (peerVersions.releaseOf(self)?.maxVersion ?? table.version))
      return { kind: 'done', version: table.version }
    const missing = peerVersions.upgradeBlocker(table.version, without)
    if (missing !== null) return { kind: 'missing', ...missing }
    const leader = this.deps.leader()
    if (leader === null) return this.policy.noLeader
    request.sent = peerVersions.commonVersion(without)
    send(leader, { kind: 'raiseRequest', version: request.sent, without })
    return null
  }

  protected override poll(requested: ClusterVersion): FinalizeResult | null {
    const { version } = this.deps.table
    return version >= requested ? { kind: 'done', version } : null
  }

  /** Checks a request again on the leader: the sender may not know that a member with an older release is back. */
  receive({ version, without }: UpgradeRequest): void {
    const { self, core, peerVersions, table, leader } = this.deps
    if (leader() !== self || peerVersions.upgradeBlocker(table.version, without) !== null) return
    if (version <= table.version || version > peerVersions.commonVersion(without)) return
    const note = { kind: 'versionRaised', version } as const
    core.receive({ kind: 'propose', payload: new Uint8Array(0), note, exempt: true })
  }
}
