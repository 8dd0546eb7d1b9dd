// Provides the cluster's members and their addresses to code outside the Raft core. The log is authoritative
// (raft/configuration.ts). Flags and `--join` responses fill in only where it has no information: before the bootstrap,
// while this node has no state, and for addresses until the first membership change.
import type { Handshake } from '../../codec/handshake.ts'
import type { DiskId, Index, NodeId } from '../../base/ids.ts'
import { committedConfiguration, isChanging, memberIn, outgoingConfiguration } from '../../raft/configuration.ts'
import type { Configuration, Member } from '../../raft/entry.ts'
import { diskAt } from '../../raft/voter-disks.ts'
import type { RaftState } from '../../raft/state.ts'
import type { PeerRoster } from '../links/peers.ts'

export interface RosterOptions {
  readonly self: NodeId
  /** The initial members, including this node. Empty if this node joins an existing cluster. */
  readonly members: readonly NodeId[]
  /** Peer addresses from the flags, including that of this node. */
  readonly addresses: ReadonlyMap<NodeId, string>
}

export interface ListedMember extends Omit<Member, 'diskId'> {
  /** The member's disk id as of the local commit index, or null if unknown. */
  readonly diskId: DiskId | null
}

/** The cached result of `linked`, with the inputs from which it was computed. */
interface LinkedPeersCache {
  readonly configuration: Configuration
  readonly isChanging: boolean
  readonly leader: NodeId | null
  readonly peers: readonly NodeId[]
}

export class Roster implements PeerRoster {
  readonly #options: RosterOptions
  readonly #raft: () => RaftState | null
  #reportedMembers: Configuration = []
  #linked: LinkedPeersCache | null = null

  /** `raft` returns null until this node is a replica. */
  constructor(options: RosterOptions, raft: () => RaftState | null) {
    this.#options = options
    this.#raft = raft
  }

  /** Stores the configuration that a member reported in response to `--join`. */
  setReportedMembers(configuration: Configuration): void {
    this.#reportedMembers = configuration
  }

  /** Takes only missing addresses from a later response, because the responding node may be lagging. */
  fillInAddresses(configuration: Configuration): void {
    this.#reportedMembers = this.#reportedMembers.map((member) => ({
      ...member,
      address: member.address ?? memberIn(configuration, member.id)?.address ?? null,
    }))
  }

  /** The peer address with which this process was started. */
  get givenAddress(): string | null {
    return this.#options.addresses.get(this.#options.self) ?? null
  }

  /** The members for which no address is known. */
  withoutAddress(): readonly NodeId[] {
    return this.ids().filter((id) => this.addressesOf(id).length === 0)
  }

  /** The ids of all members, in ascending order. */
  ids(): readonly NodeId[] {
    const raft = this.#raft()
    if (raft?.hasState === true) return raft.members
    const { self, members } = this.#options
    return [
      ...new Set([self, ...members, ...this.#reportedMembers.map(({ id }) => id), ...(raft?.members ?? [])]),
    ].sort()
  }

  list(): readonly ListedMember[] {
    const raft = this.#raft()
    return this.ids().map((id) => ({
      id,
      diskId: raft === null ? null : diskAt(raft, id, raft.commitIndex),
      address: this.addressesOf(id)[0] ?? null,
      isLearner: memberIn(raft?.configuration ?? [], id)?.isLearner ?? false,
    }))
  }

  /** The members as of the local commit index, with their addresses. Empty if this node has no state yet. */
  committed(): Configuration {
    const raft = this.#raft()
    if (raft?.hasState !== true) return []
    return committedConfiguration(raft).map((member) => ({
      ...member,
      address: member.address ?? this.addressesOf(member.id)[0] ?? null,
    }))
  }

  addressesOf(id: NodeId): readonly string[] {
    const logged = memberIn(this.#raft()?.configuration ?? [], id)?.address
    const known = [logged, this.#options.addresses.get(id), memberIn(this.#reportedMembers, id)?.address]
    return known.filter((address) => typeof address === 'string')
  }

  /** The address for handshakes. Null until the first membership change, because peers know the initial addresses. */
  ownAddress(): string | null {
    const raft = this.#raft()
    if (raft === null || raft.configuration.every(({ address }) => address === null)) return null
    const own = memberIn(raft.configuration, raft.self)
    const actual = this.givenAddress
    // While this node's own move is uncommitted, advertise the old address. The commit may need this node, and it is
    // restarted at the new address only afterwards.
    const isYetToMove = memberIn(outgoingConfiguration(raft), raft.self)?.address === actual
    return own?.diskId === raft.diskId && !isYetToMove ? own.address : actual
  }

  /**
   * The peers to link to: other members, one whose removal is uncommitted, and the leader. The leader may have been
   * removed, or may be missing from the local log until it has sent this node entries or a snapshot (H65).
   */
  linked(): readonly NodeId[] {
    const raft = this.#raft()
    const leader = raft?.role.kind === 'follower' ? raft.role.leader : null
    if (raft?.hasState !== true) return this.#others([...this.ids(), leader ?? this.#options.self])
    const { configuration } = raft
    const last = this.#linked
    if (last?.configuration === configuration && last.isChanging === isChanging(raft) && last.leader === leader)
      return last.peers
    const peers = this.#others([
      ...raft.members,
      ...committedConfiguration(raft).map(({ id }) => id),
      leader ?? raft.self,
    ])
    this.#linked = { configuration, isChanging: isChanging(raft), leader, peers }
    return peers
  }

  /** An unknown node was removed if the local commit index has reached the entry that added it. Otherwise it is new. */
  absentAt({ node, memberSince }: Handshake): Index | null {
    const raft = this.#raft()
    if (raft?.hasState !== true || raft.commitIndex < memberSince || this.linked().includes(node)) return null
    return diskAt(raft, node, raft.commitIndex) === null ? raft.commitIndex : null
  }

  #others(ids: readonly NodeId[]): readonly NodeId[] {
    return [...new Set(ids)].filter((id) => id !== this.#options.self)
  }
}
