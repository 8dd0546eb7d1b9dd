// Frames with which a node asks a peer for its status on behalf of an operator. They have no effect on consensus.
import type { Address } from '../base/address.ts'
import { configErrorLimits, sharedSettingsMax } from '../base/config-source.ts'
import type { ConfigSourceError, SharedSetting } from '../base/config-source.ts'
import type { NodeId } from '../base/ids.ts'
import { count, flag, node, nodes, text } from './fields.ts'
import { layoutOf, listOf, noneOrOne, rowsOf } from './layout.ts'
import type { Field, Kinds } from './layout.ts'

export type StatusFrame = StatusRequest | StatusDetails

export interface StatusRequest {
  readonly kind: 'statusRequest'
  readonly id: number
}

export interface StatusDetails extends DetailedStatus {
  readonly kind: 'statusDetails'
  /** The ID of the request. */
  readonly id: number
}

export const preferredLeadersMax = 32

/** The statuses of a node and of the members that have responded to it. */
export type Statuses = ReadonlyMap<NodeId, DetailedStatus>

export interface DetailedStatus extends MemberStatus {
  /** Whether the sender is ready, as `/readyz` reports it. */
  readonly servesClients: boolean
  /** Whether the sender can help to commit entries: it is caught up, its disk works, and it is not about to stop. */
  readonly canVote: boolean
  /** Whether the sender was told to stop, and waits until that is safe. */
  readonly isStopPending: boolean
  readonly sharedSettings: readonly SharedSetting[]
  /** The configuration sources of which the sender has no usable content. */
  readonly missingSources: readonly string[]
  /** The sender's `--preferred-leaders`. */
  readonly preferredLeaders: readonly PreferredLeader[]
  /** The members to which the sender's round trip is very long or unknown. */
  readonly slowLinks: readonly NodeId[]
}

export interface PreferredLeader {
  readonly member: NodeId
  /** How long the member must be fit before the sender transfers leadership to it. */
  readonly waitMs: number
}

export interface MemberStatus {
  /** One entry for each port that uses TLS. */
  readonly certificates: readonly CertificateExpiry[]
  readonly configErrors: readonly ConfigSourceError[]
  /** Empty unless the sender is the leader. */
  readonly lags: readonly ReplicationLag[]
  /** Whether the sender both serves clients and can help to commit entries. */
  readonly isReady: boolean
  /** The members to which the sender's outbound link is established. */
  readonly linked: readonly NodeId[]
  readonly redisAddresses: RedisAddresses
}

/** The addresses that a node advertises for its Redis and Sentinel ports. Null if the port is off. */
export interface RedisAddresses {
  readonly redis: Address | null
  readonly sentinel: Address | null
}

export const noRedisAddresses: RedisAddresses = { redis: null, sentinel: null }

export interface CertificateExpiry {
  readonly port: string
  /** Milliseconds since 1970. */
  readonly expiresAt: number
}

export interface ReplicationLag {
  readonly member: NodeId
  /** The number of committed entries that the member has not acknowledged. */
  readonly entries: number
}

/** Clamped to the range of `Date`, so that a peer's value can always be formatted. */
const date: Field<number> = { take: (reader) => Math.min(reader.count(), 8.64e15) }

const advertised = noneOrOne(layoutOf<Address>({ host: text(1100), port: count }))

const sharedSettings = rowsOf(layoutOf<SharedSetting>({ setting: text(100), value: text(64) }), sharedSettingsMax)

const preferredLeader = layoutOf<PreferredLeader>({ member: node, waitMs: count })

export const statusFrames: Kinds<StatusFrame> = {
  statusRequest: [34, { id: count }],
  // The tag 35 is retired.
  statusDetails: [
    36,
    {
      id: count,
      certificates: rowsOf(layoutOf<CertificateExpiry>({ port: text(32), expiresAt: date }), 8),
      configErrors: rowsOf(
        layoutOf<ConfigSourceError>({ source: text(100), detail: text(configErrorLimits.detailLength) }),
        configErrorLimits.count,
      ),
      lags: rowsOf(layoutOf<ReplicationLag>({ member: node, entries: count }), 100),
      isReady: flag,
      linked: nodes,
      redisAddresses: layoutOf<RedisAddresses>({ redis: advertised, sentinel: advertised }),
      servesClients: flag,
      canVote: flag,
      isStopPending: flag,
      sharedSettings,
      missingSources: listOf(text(100)),
      preferredLeaders: rowsOf(preferredLeader, preferredLeadersMax),
      slowLinks: nodes,
    },
  ],
}
