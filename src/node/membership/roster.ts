// Who the members are and where, for everybody outside the core. The log says it (raft/configuration.ts). Flags, and
// what a member answered to `--join`, stand in only where it does not: before the founding, without a state, and for
// addresses until the members first change.
import type { Introduction } from '../../codec/introduction.ts'
import type { DiskId, Index, NodeId } from '../../base/ids.ts'
import { committedConfiguration, isChanging, memberIn, outgoingConfiguration } from '../../raft/configuration.ts'
import type { Configuration, Member } from '../../raft/entry.ts'
import { diskAt } from '../../raft/members.ts'
import type { RaftState } from '../../raft/state.ts'
import type { PeerRoster } from '../links/peers.ts'

export interface RosterSetup {
  readonly self: NodeId
  /** Those who found the cluster, including this node; none if it joins one. */
  readonly members: readonly NodeId[]
  /** Peer addresses from the flags, including that of this node. */
  readonly addresses: ReadonlyMap<NodeId, string>
}

export interface ListedMember extends Omit<Member, 'diskId'> {
  /** Its current disk as far as this node knows the commits; null if it does not know. */
  readonly diskId: DiskId | null
}

/** What the links were last derived from. */
interface Linked {
  readonly configuration: Configuration
  readonly isChanging: boolean
  readonly leader: NodeId | null
  readonly peers: readonly NodeId[]
}

export class Roster implements PeerRoster {
  readonly #setup: RosterSetup
  readonly #raft: () => RaftState | null
  #hearsay: Configuration = []
  #linked: Linked | null = null

  /** `raft`: null until this node is a replica. */
  constructor(setup: RosterSetup, raft: () => RaftState | null) {
    this.#setup = setup
    this.#raft = raft
  }

  /** To be called with the members as another node of this cluster has described them. */
  heardOf(configuration: Configuration): void {
    this.#hearsay = configuration
  }

  /** Takes from a later description only the addresses that were missing: its node may lag behind. */
  fillIn(configuration: Configuration): void {
    this.#hearsay = this.#hearsay.map((member) => ({
      ...member,
      address: member.address ?? memberIn(configuration, member.id)?.address ?? null,
    }))
  }

  /** The peer address with which this process was started. */
  get givenAddress(): string | null {
    return this.#setup.addresses.get(this.#setup.self) ?? null
  }

  /** The members that this node cannot dial. */
  withoutAddress(): readonly NodeId[] {
    return this.ids().filter((id) => this.addressesOf(id).length === 0)
  }

  /** Of all members, ascending. */
  ids(): readonly NodeId[] {
    const raft = this.#raft()
    if (raft?.hasState === true) return raft.members
    const { self, members } = this.#setup
    return [...new Set([self, ...members, ...this.#hearsay.map(({ id }) => id), ...(raft?.members ?? [])])].sort()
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

  /** The members as of our commit index, with their addresses; none if we do not know them. */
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
    const known = [logged, this.#setup.addresses.get(id), memberIn(this.#hearsay, id)?.address]
    return known.filter((address) => typeof address === 'string')
  }

  /** For our introduction. Null until the members first change: so long all know it, and may run Holdfast 0.1.0. */
  ownAddress(): string | null {
    const raft = this.#raft()
    if (raft === null || raft.configuration.every(({ address }) => address === null)) return null
    const own = memberIn(raft.configuration, raft.self)
    const actual = this.givenAddress
    // We may be needed to commit our own move, and nobody starts us at the new address before that.
    const isYetToMove = memberIn(outgoingConfiguration(raft), raft.self)?.address === actual
    return own?.diskId === raft.diskId && !isYetToMove ? own.address : actual
  }

  /** The other members, one whose removal may still be taken back, and a removed leader until it has handed over. */
  linked(): readonly NodeId[] {
    const raft = this.#raft()
    if (raft?.hasState !== true) return this.#others(this.ids())
    const { configuration, role } = raft
    const leader = role.kind === 'follower' ? role.leader : null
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

  /** A node that we do not know was removed if we have come further than the entry that added it. Otherwise it is new. */
  absentAt({ node, memberSince }: Introduction): Index | null {
    const raft = this.#raft()
    if (raft?.hasState !== true || raft.commitIndex < memberSince || this.linked().includes(node)) return null
    return diskAt(raft, node, raft.commitIndex) === null ? raft.commitIndex : null
  }

  #others(ids: readonly NodeId[]): readonly NodeId[] {
    return [...new Set(ids)].filter((id) => id !== this.#setup.self)
  }
}
