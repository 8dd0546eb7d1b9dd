// The messages between the user's thread and the renewer, and the events and actions of the renewer's state machine.
// Lease IDs are never reused, so a message about a lease that has since been forgotten is harmless.
import type { ExchangeResponse } from '../../connections/exchange.ts'
import type { TakenGrant } from '../../calls/responses.ts'
import type { RenewalHint } from '../../connections/mux-connection.ts'
import type { Instant, Period } from '../../runtime/clock.ts'
import type { EndedBy } from '../../../base/enums.ts'
import type { OnLost } from '../../types/locks.ts'

/** Identifies the lock or session in a renewal request. */
export type LeaseName =
  | { readonly kind: 'lock'; readonly lock: string; readonly token: number }
  | { readonly kind: 'session'; readonly session: string }

export interface LeaseToRenew {
  readonly id: number
  readonly what: LeaseName
  readonly ttlMs: number
  /** The validity period, counted from when the granting request was sent. */
  readonly valid: Period
  readonly onLost: OnLost
  /** The lease is never renewed. A separate `runOut` could arrive after the renewer has already sent a renewal. */
  readonly isFixed?: true
}

/** Either thread may be idle while the members change, so each tells the other what it has learned. */
interface MembersChanged {
  readonly kind: 'members'
  readonly members: string
}

export type ToRenewer =
  | MembersChanged
  | { readonly kind: 'hold'; readonly lease: LeaseToRenew }
  /** Stop renewing this lease, and take no action at its deadline. */
  | { readonly kind: 'forget'; readonly id: number }
  /** Stop renewing this lease, but lose it at its deadline and apply its `onLost`. */
  | { readonly kind: 'runOut'; readonly id: number }
  /** The holder has been told that this lease is lost. Stop renewing it, but still apply its `onLost`. */
  | { readonly kind: 'givenUp'; readonly id: number }
  /** A node suggests renewing these leases now, because a lock was taken from them. */
  | { readonly kind: 'hint'; readonly hint: RenewalHint }
  /** The endpoints now belong to another cluster, so all existing leases have ended. */
  | { readonly kind: 'moved'; readonly cluster: string }
  /** Has no effect. The user's thread only checks that it is read. */
  | { readonly kind: 'ping' }

export type FromRenewer =
  | MembersChanged
  | { readonly kind: 'renewed'; readonly sentAt: Instant; readonly leases: readonly LeaseRenewal[] }
  /** Renewals find no usable node, and `failure` says why; or with null, they have found one again. */
  | { readonly kind: 'reachability'; readonly failure: string | null }
  /** The lease is still held, but its renewals are failing. */
  | { readonly kind: 'late'; readonly id: number; readonly why: string | null }
  /** The lease was revoked. It is held until its current deadline, which no renewal extends. */
  | { readonly kind: 'revoked'; readonly id: number; readonly reason: string | undefined }
  | { readonly kind: 'lost'; readonly id: number; readonly why: LossReason }

export interface LeaseRenewal {
  readonly id: number
  /** How long the lease is valid, counted from `sentAt`. */
  readonly validForMs: number
  /** The number of locks that a session holds or waits for; null for a lock. */
  readonly requests: number | null
  /** The total number of locks that have been taken from a session. */
  readonly lost: number
  /** The recently taken locks, to which `validForMs` does not apply; absent if there are none. */
  readonly taken?: readonly TakenGrant[]
}

export type LossReason =
  /** No renewal succeeded before the safety margin. `lastFailure` says why the last one failed. */
  | { readonly kind: 'deadline'; readonly lastFailure: string | null }
  /** Most endpoints now belong to a different cluster than the one that granted the lease. */
  | { readonly kind: 'moved' }
  | ReportedEnd

/** A node's report that the lease has ended. */
export interface ReportedEnd {
  readonly kind: 'ended'
  /** An error code of the API. */
  readonly code: string
  readonly endedBy: EndedBy | null
  readonly reason?: string
}

/** An output of the renewal state machine, which the renewer performs. */
export type Action =
  | {
      readonly kind: 'send'
      readonly renewal: number
      readonly endpoint: string
      readonly path: string
      readonly body: unknown
      readonly cluster: string | null
      readonly timeoutMs: number
      readonly overdueMs: number
    }
  /** Abort this renewal request: send no more of it, and ignore its response. */
  | { readonly kind: 'cancel'; readonly renewal: number }
  | { readonly kind: 'tell'; readonly message: FromRenewer }
  /** Kill this process with SIGKILL. */
  | { readonly kind: 'kill' }
  | { readonly kind: 'sleep'; readonly forMs: number }

/** An input of the renewal state machine. */
export type RenewalEvent =
  | ToRenewer
  | { readonly kind: 'answered'; readonly renewal: number; readonly response: NodeResponse }
  | { readonly kind: 'failed'; readonly renewal: number; readonly failure: RenewalFailure }

/** A response with the headers that name the cluster and its leader. */
export type NodeResponse = Omit<ExchangeResponse, 'retryAfterMs'>

export interface RenewalFailure {
  readonly why: string
  /** Whether an idle keep-alive connection turned out to be closed, which does not mean that the endpoint is down. */
  readonly wasStale: boolean
}
