// The bootstrap protocol (DESIGN 6, Identity). It runs once and needs every initial member. Each stores the same
// bootstrap record (cluster id, members with their disk ids, limits), and none votes or serves until it knows that all
// have stored it. From then on, a known node id with an empty disk is rejected and never votes. Otherwise two wiped
// nodes out of three could bootstrap a second cluster, which would grant the same locks (H27).
//
// There is no coordinator. The record is computed from the members' handshakes, so every member that has heard from all
// the others computes the same one. This file makes the decisions; membership.ts does the I/O.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { RejectReason } from '../../codec/frame.ts'
import type { BootstrapView, Handshake } from '../../codec/handshake.ts'
import { asClusterId } from '../../base/ids.ts'
import type { DiskId, NodeId } from '../../base/ids.ts'
import type { BootstrapRecord, InitialMember, RestoreOrigin } from '../../codec/bootstrap-record.ts'
import { hasClockOffer, withFirstCounter } from './first-counters.ts'
import { withInitialCounters } from './restore.ts'
import type { Restorable } from './restore.ts'

export interface BootstrapOptions {
  readonly self: NodeId
  readonly diskId: DiskId
  /** The initial members in ascending order. Empty if this node joins an existing cluster. */
  readonly members: readonly NodeId[]
  readonly limits: Readonly<Record<string, number>>
  /** The backup that this node was started with (`--restore`), or null. */
  readonly restored: Restorable | null
  /** If true, this node never bootstraps a cluster from an empty disk. */
  readonly noBootstrap?: boolean
  /** The bootstrap record on disk, if any. */
  readonly record: BootstrapRecord | null
  readonly bootstrapped: boolean
}

/** What the node must store next: the bootstrap record, or the fact that every member has stored it. */
export type BootstrapStep =
  /** This disk is new to an existing cluster. Store that it is not a voter yet, and then the record. */
  | { readonly kind: 'join'; readonly record: BootstrapRecord }
  | { readonly kind: 'storeRecord'; readonly record: BootstrapRecord }
  | { readonly kind: 'storeFounded' }

/** The part of a member's handshake that changes during the bootstrap. */
export type BootstrapStage = Pick<BootstrapView, 'clusterId' | 'bootstrapped'>

export class Bootstrap {
  readonly #options: BootstrapOptions
  readonly #peers = new Map<NodeId, { diskId: DiskId; view: BootstrapView }>()
  /** The bootstrap record. Null until this node has stored it. */
  #record: BootstrapRecord | null
  #bootstrapped: boolean
  #busy = false
  /** The bootstrap record of an existing cluster that has accepted this node's new disk, or null. */
  #joining: BootstrapRecord | null = null

  #diskId: DiskId

  constructor(options: BootstrapOptions) {
    this.#options = options
    this.#diskId = options.diskId
    this.#record = options.record
    this.#bootstrapped = options.bootstrapped
  }

  /** Replaces the disk id. Allowed only before the id has been sent to any peer. */
  setDiskId(diskId: DiskId): void {
    this.#diskId = diskId
  }

  get record(): BootstrapRecord | null {
    return this.#record
  }

  /** Whether this disk, and not just this node id, took part in the bootstrap. */
  get isInitialMember(): boolean {
    const { self } = this.#options
    return this.#record?.members.some((member) => member.id === self && member.diskId === this.#diskId) === true
  }

  /** Whether an existing cluster has accepted this node's new disk. */
  get isJoining(): boolean {
    return this.#joining !== null
  }

  get bootstrapped(): boolean {
    return this.#bootstrapped
  }

  get #initialMembers(): readonly NodeId[] {
    return this.#record?.members.map(({ id }) => id) ?? this.#options.members
  }

  /** This node's bootstrap state, as sent in its handshake. */
  view(): BootstrapView {
    const { limits } = this.#options
    return {
      members: this.#initialMembers.join(','),
      limits,
      backup: this.#restored?.sha256 ?? null,
      clusterId: this.#record?.clusterId ?? null,
      record: this.#record,
      bootstrapped: this.#bootstrapped,
    }
  }

  /**
   * Returns the reason to reject a peer's handshake, or null if the peer belongs to this cluster. `currentDisk` is the
   * peer's disk according to the local log, which may be stale. Any disk with the bootstrap record was accepted by the
   * cluster; each member determines from its own log whether that disk is a voter (H28).
   */
  validatePeer({ node, diskId, bootstrap }: Handshake, currentDisk: DiskId | null): RejectReason | null {
    const mayBeMember = bootstrap.bootstrapped || this.#initialMembers.includes(node)
    if (node === this.#options.self || !mayBeMember) return 'not_a_member'
    if (bootstrap.members !== this.#initialMembers.join(',')) return 'other_members'
    if (this.#hasOtherBackup(bootstrap)) return 'other_backup'
    const record = this.#record
    if (record === null) return null
    if (bootstrap.clusterId !== null && bootstrap.clusterId !== record.clusterId) return 'foreign_cluster'
    return bootstrap.clusterId !== null || currentDisk === diskId ? null : 'stranger'
  }

  /** The backup that this cluster is bootstrapped from. Once the record is stored, it overrides `--restore`. */
  get #restored(): RestoreOrigin | null {
    return this.#record === null ? this.#options.restored : this.#record.restored
  }

  /**
   * Whether the peer restores a different backup. Members whose counters start at different values must not bootstrap
   * together. A disk that joins later needs no backup.
   */
  #hasOtherBackup({ backup, bootstrapped }: BootstrapView): boolean {
    const own = this.#restored?.sha256 ?? null
    const needsNone = (this.#bootstrapped && backup === null) || (bootstrapped && own === null)
    return backup !== own && !needsNone
  }

  /** Call when a peer accepts this node. A new disk that a bootstrapped peer accepts replaces a lost one. */
  welcomedBy({ bootstrap }: Handshake): void {
    if (this.#record === null && bootstrap.bootstrapped) this.#joining ??= bootstrap.record
  }

  /** Call when a committed entry of the cluster lists this node's disk. */
  admitted(record: BootstrapRecord): void {
    this.#joining ??= record
  }

  /**
   * Whether this disk has lost its bootstrap record. In a bootstrapped cluster, every initial member has stored it. If
   * the peer's record lists this disk but the disk has no record, it has lost data and must not rejoin as a new disk
   * (H28).
   */
  hasLostRecord({
    bootstrap: { record, bootstrapped },
  }: {
    readonly bootstrap: Pick<BootstrapView, 'record' | 'bootstrapped'>
  }): boolean {
    const { self } = this.#options
    if (this.#record !== null || !bootstrapped || record === null) return false
    return record.members.some((member) => member.id === self && member.diskId === this.#diskId)
  }

  /** Call when a peer's handshake has been accepted. */
  peerAccepted({ node, diskId, bootstrap }: Handshake): void {
    const known = this.#peers.get(node)
    // An older handshake may arrive late over the other link. Bootstrap never regresses, so keep the later stage.
    const before = known?.diskId === diskId ? known.view : null
    this.#peers.set(node, { diskId, view: before === null ? bootstrap : laterStage(before, bootstrap) })
  }

  /** Call when a peer reports bootstrap progress after its handshake. */
  peerAdvanced(node: NodeId, update: BootstrapStage): void {
    const peer = this.#peers.get(node)
    if (peer !== undefined) peer.view = laterStage(peer.view, update)
  }

  /** Returns the next step, or null if there is none yet. Returns null while the previous step is in progress. */
  nextStep(): BootstrapStep | null {
    if (this.#busy || this.#bootstrapped) return null
    const step = this.#findStep()
    this.#busy = step !== null
    return step
  }

  recordStored(record: BootstrapRecord): void {
    this.#busy = false
    this.#record = record
  }

  bootstrappedStored(): void {
    this.#busy = false
    this.#bootstrapped = true
  }

  #findStep(): BootstrapStep | null {
    const others = this.#options.members.filter((member) => member !== this.#options.self)
    const record = this.#record
    if (record === null && this.#joining !== null) return { kind: 'join', record: this.#joining }
    // A disk that joins later got its record from a cluster that is already bootstrapped.
    if (record !== null && (this.#joining !== null || !this.isInitialMember)) return { kind: 'storeFounded' }
    if (this.#options.members.length === 0) return null
    // A peer is already bootstrapped, but this node has no record. So this disk is not an initial member's, and must
    // not bootstrap a second cluster (H27).
    if (record === null && [...this.#peers.values()].some(({ view }) => view.bootstrapped)) return null
    if (record === null && this.#options.noBootstrap === true) return null
    if (record === null) {
      return others.every((member) => this.#peers.has(member))
        ? { kind: 'storeRecord', record: this.#composeRecord() }
        : null
    }
    const views = others.map((member) => this.#peers.get(member)?.view)
    const stored = views.map((view) => view?.clusterId === record.clusterId)
    const isPeerBootstrapped = views.some((view, position) => view?.bootstrapped === true && stored[position] === true)
    return isPeerBootstrapped || stored.every(Boolean) ? { kind: 'storeFounded' } : null
  }

  #composeRecord(): BootstrapRecord {
    const { self, members, limits, restored } = this.#options
    const identified = members.map((id) => ({
      id,
      diskId: id === self ? this.#diskId : (this.#peers.get(id)?.diskId ?? this.#diskId),
    }))
    const views = [...this.#peers.values()].map(({ view }) => view)
    // A member may have changed its release, and with it its offer, since a peer stored the record of these disks.
    const stored = views.find(({ record }) => isDeepStrictEqual(record?.members, identified))?.record
    if (stored !== undefined && stored !== null) return stored
    // The configured limits may differ; those of the first member apply to all.
    const [first] = members
    const firstLimits = first === undefined || first === self ? limits : (this.#peers.get(first)?.view.limits ?? limits)
    const usesClock = restored === null && hasClockOffer(limits) && views.every((view) => hasClockOffer(view.limits))
    return composeRecord(identified, usesClock ? withFirstCounter(firstLimits, identified) : firstLimits, restored)
  }
}

/** Builds the bootstrap record of a new cluster. `members` must be in ascending order. */
export function composeRecord(
  members: readonly InitialMember[],
  limits: BootstrapRecord['limits'],
  restored: Restorable | null,
): BootstrapRecord {
  const sorted = Object.fromEntries(Object.entries(limits).sort(([a], [b]) => (a < b ? -1 : 1)))
  // Members on different releases must compute the same cluster id, so the hashed format must never change.
  const hashed = members.map(({ id, diskId }) => ({ id, incarnation: diskId }))
  const digest = createHash('sha256')
    .update(JSON.stringify([hashed, sorted, restored?.sha256 ?? null]))
    .digest('hex')
  return {
    clusterId: asClusterId(digest.slice(0, 32)),
    members,
    limits: sorted,
    restored: restored === null ? null : withInitialCounters(restored, members),
  }
}

function laterStage(view: BootstrapView, { clusterId, bootstrapped }: BootstrapStage): BootstrapView {
  return { ...view, clusterId: clusterId ?? view.clusterId, bootstrapped: bootstrapped || view.bootstrapped }
}
