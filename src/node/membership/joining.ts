// Implements `--join`: polls members for the cluster configuration until a committed entry lists this node's disk.
// Until then the node stores nothing about the cluster, so a wrong address has no lasting effect. A node that is
// already a member polls only to learn the addresses of the others, until it knows them all.
import type { Description } from '../../codec/member-frame.ts'
import type { ClusterId, DiskId, Index, NodeId } from '../../base/ids.ts'
import { memberIn } from '../../raft/configuration.ts'
import type { FoundingRecord } from '../../storage/founding-store.ts'
import type { Host, Report } from '../host/host.ts'
import type { InquiryResult } from '../links/inquiry.ts'
import type { Destination } from '../links/wire.ts'
import type { Roster } from './roster.ts'

const askAgainMs = { waiting: 200, member: 2000 }

export interface JoiningParts {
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
  found(record: FoundingRecord, since: Index | null): void
}

export class Joining {
  readonly #parts: JoiningParts
  /** The addresses being polled: those from `--join`, and those of the members that they list. */
  readonly #contacts = new Set<string>()
  readonly #reported = new Set<string>()
  #clusterId: ClusterId | null
  /** The highest commit index in any response. Responses with a lower one are stale and are ignored. */
  #newestIndex = 0
  #isDone = false

  constructor(parts: JoiningParts) {
    this.#parts = parts
    this.#clusterId = parts.clusterId
  }

  /** The first cluster that responded, or null. No other cluster can add this node. */
  get clusterId(): ClusterId | null {
    return this.#clusterId
  }

  start(): void {
    const { join, isVoter, roster } = this.#parts
    for (const address of join) this.#contact(address)
    const unknown = isVoter ? roster.withoutAddress() : []
    if (unknown.length === 0) return
    this.#report(
      'warn',
      `the log has addresses only from the first change of members on, so this node finds ${unknown.join(', ')} only while a member in --join answers. Give it --members, too`,
    )
  }

  #contact(address: string): void {
    if (this.#contacts.has(address) || address === this.#parts.address) return
    this.#contacts.add(address)
    this.#ask(address)
  }

  #ask(address: string): void {
    const { host, clusterId, roster } = this.#parts
    const lacksAddresses = clusterId !== null && roster.withoutAddress().length > 0
    if ((this.#isDone || this.#parts.hasLeader()) && !lacksAddresses) return
    this.#parts.inquire({ node: null, address }, (result) => {
      if (result.kind === 'description') this.#onDescription(address, result)
      else if (!this.#isDone) this.#report('warn', `--join: no member answers at ${address}: ${result.why}`)
      host.setTimer(clusterId === null ? askAgainMs.waiting : askAgainMs.member, () => this.#ask(address))
    })
  }

  #onDescription(from: string, { record, configuration, index }: Description): void {
    const { self, diskId, address, clusterId, roster } = this.#parts
    if (record === null) return this.#report('warn', `--join: the node at ${from} belongs to no cluster yet`)
    this.#clusterId ??= record.clusterId
    if (record.clusterId !== this.#clusterId) return this.#reportOtherCluster(from, record.clusterId)
    if (this.#isDone) return roster.fillInAddresses(configuration)
    if (configuration.length === 0 || index < this.#newestIndex) return
    this.#newestIndex = index
    const own = memberIn(configuration, self)
    if (own?.diskId === diskId || clusterId !== null) {
      this.#isDone = true
      roster.setReportedMembers(configuration)
      return this.#parts.found(record, own?.diskId === diskId ? index : null)
    }
    for (const member of configuration) if (member.id !== self && member.address !== null) this.#contact(member.address)
    const add = `holdfast members add ${self} ${address}`
    if (own === null) return this.#report('info', `waiting to be added to cluster ${record.clusterId}: ${add}`)
    this.#report(
      'warn',
      `${self} is a member with another disk than this one, ${diskId}. If that is lost for good: holdfast replace ${self} ${diskId}`,
    )
  }

  #reportOtherCluster(from: string, other: ClusterId): void {
    const consequence =
      this.#parts.clusterId === null
        ? `another address leads to cluster ${this.#clusterId}, for which this node waits. Give addresses of one cluster only`
        : `this node stays in cluster ${this.#clusterId}, whose data it has. Only a node with an empty data folder can join another`
    this.#report('error', `--join: ${from} belongs to cluster ${other}, but ${consequence}`)
  }

  #report(level: Report['level'], message: string): void {
    if (this.#reported.has(message)) return
    this.#reported.add(message)
    this.#parts.host.report({ level, message })
  }
}
