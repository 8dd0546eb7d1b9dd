// Implements `--join`: polls members for the cluster configuration until a committed entry lists this node's disk.
// Until then the node stores nothing about the cluster, so a wrong address has no lasting effect. A node that is
// already a member polls only to learn the addresses of the others, until it knows them all.
import type { Handshake } from '../../codec/handshake.ts'
import type { Description } from '../../codec/member-frame.ts'
import type { ClusterId, DiskId, Index, NodeId } from '../../base/ids.ts'
import { memberIn } from '../../raft/configuration.ts'
import type { BootstrapRecord } from '../../codec/bootstrap-record.ts'
import type { Host, Report } from '../host/host.ts'
import type { InquiryResult } from '../links/inquiry.ts'
import type { Destination } from '../links/wire.ts'
import type { Roster } from './roster.ts'

const pollMs = { waiting: 200, member: 2000 }

export interface JoiningDeps {
  readonly self: NodeId
  readonly diskId: DiskId
  /** This node's peer address, and the addresses given to `--join`. */
  readonly address: string
  readonly join: readonly string[]
  /** The cluster that this disk belongs to; null if it is new. */
  readonly clusterId: ClusterId | null
  /** Whether this disk has ever been a voter. */
  readonly isVoter: boolean
  readonly host: Host
  readonly roster: Pick<Roster, 'setReportedMembers' | 'fillInAddresses' | 'withoutAddress'>
  inquire(to: Destination, done: (result: InquiryResult) => void): void
  /** Whether a leader has contacted this node. */
  hasLeader(): boolean
  /** Called once. `since` is a committed index at which this disk is a member, or null if it is not listed. */
  clusterFound(record: BootstrapRecord, since: Index | null): void
}

export class Joining {
  readonly #deps: JoiningDeps
  /** The addresses being polled: those from `--join`, and those of the members that they list. */
  readonly #contacts = new Set<string>()
  readonly #reported = new Set<string>()
  /** The addresses at which an inquiry has failed. */
  readonly #silent = new Set<string>()
  #hasSuggestedAddress = false
  #clusterId: ClusterId | null
  /** The highest commit index in any response. Responses with a lower one are stale and are ignored. */
  #newestIndex = 0
  #isDone = false

  constructor(deps: JoiningDeps) {
    this.#deps = deps
    this.#clusterId = deps.clusterId
  }

  /** The first cluster that responded, or null. No other cluster can add this node. */
  get clusterId(): ClusterId | null {
    return this.#clusterId
  }

  start(): void {
    const { join, isVoter, roster } = this.#deps
    for (const address of join) this.#contact(address)
    const unknown = isVoter ? roster.withoutAddress() : []
    if (unknown.length === 0) return
    this.#report(
      'warn',
      'the log contains peer addresses only after the first membership change, so this node can find ' +
        `${unknown.join(', ')} only while a member listed in --join responds. Set --members as well`,
    )
  }

  /**
   * Call when another node dials this one. The members do that after this node has lost its disk, even if all addresses
   * in `--join` are those of former members. The dialer may belong to any cluster, so the operator has to confirm it.
   */
  dialedBy({ node, address }: Pick<Handshake, 'node' | 'address'>): void {
    const isStranded = this.#clusterId === null && this.#silent.size > 0 && this.#silent.size === this.#contacts.size
    if (!isStranded || address === null || this.#contacts.has(address) || this.#hasSuggestedAddress) return
    this.#hasSuggestedAddress = true
    this.#report(
      'warn',
      `no address in --join responds, but ${node} treats this node as a member. If ${node} belongs to the right ` +
        `cluster, restart this node with --join ${address}`,
    )
  }

  #contact(address: string): void {
    if (this.#contacts.has(address) || address === this.#deps.address) return
    this.#contacts.add(address)
    this.#poll(address)
  }

  #poll(address: string): void {
    const { host, clusterId, roster } = this.#deps
    const lacksAddresses = clusterId !== null && roster.withoutAddress().length > 0
    if ((this.#isDone || this.#deps.hasLeader()) && !lacksAddresses) return
    this.#deps.inquire({ node: null, address }, (result) => {
      if (result.kind === 'description') this.#onDescription(address, result)
      else this.#onSilence(address, result.why)
      host.setTimer(clusterId === null ? pollMs.waiting : pollMs.member, () => this.#poll(address))
    })
  }

  #onSilence(address: string, why: string): void {
    this.#silent.add(address)
    if (!this.#isDone) this.#report('warn', `--join: no member responds at ${address}: ${why}`)
  }

  #onDescription(from: string, { record, configuration, index }: Description): void {
    const { self, diskId, address, clusterId, roster } = this.#deps
    if (record === null) return this.#report('warn', `--join: the node at ${from} does not belong to a cluster yet`)
    this.#clusterId ??= record.clusterId
    if (record.clusterId !== this.#clusterId) return this.#reportOtherCluster(from, record.clusterId)
    if (this.#isDone) return roster.fillInAddresses(configuration)
    if (configuration.length === 0 || index < this.#newestIndex) return
    this.#newestIndex = index
    const own = memberIn(configuration, self)
    if (own?.diskId === diskId || clusterId !== null) {
      this.#isDone = true
      roster.setReportedMembers(configuration)
      return this.#deps.clusterFound(record, own?.diskId === diskId ? index : null)
    }
    for (const member of configuration) if (member.id !== self && member.address !== null) this.#contact(member.address)
    const add = `holdfast members add ${self} ${address}`
    if (own === null) return this.#report('info', `waiting to be added to cluster ${record.clusterId}: ${add}`)
    this.#report(
      'warn',
      `${self} is already a member with a different disk; this node has disk ${diskId}. If the old disk is ` +
        `permanently lost, run: holdfast replace-disk ${self} ${diskId}`,
    )
  }

  #reportOtherCluster(from: string, other: ClusterId): void {
    const consequence =
      this.#deps.clusterId === null
        ? `another address belongs to cluster ${this.#clusterId}, which this node is waiting to join. List ` +
          'addresses of one cluster only'
        : `this node stays in cluster ${this.#clusterId}, whose data it has. Only a node with an empty data ` +
          'directory can join another cluster'
    this.#report('error', `--join: ${from} belongs to cluster ${other}, but ${consequence}`)
  }

  #report(level: Report['level'], message: string): void {
    if (this.#reported.has(message)) return
    this.#reported.add(message)
    this.#deps.host.report({ level, message })
  }
}
