// The messages between the user's thread and the thread that renews leases. Each lease has a number that is never
// reused, so a message about a lease that was forgotten meanwhile matches nothing and does no harm.
import type { TakenGrant } from '../calls/answers.ts'
import type { RenewalHint } from '../calls/calls-connection.ts'
import type { Instant, Period } from '../shared/clock.ts'
import type { EndedBy } from '../../base/enums.ts'
import type { OnLost } from '../shared/types.ts'

/** The lock or session that is kept alive, as its renewal names it. */
export type LeaseName =
  | { readonly kind: 'lock'; readonly lock: string; readonly token: number }
  | { readonly kind: 'session'; readonly session: string }

export interface LeaseToRenew {
  readonly id: number
  readonly what: LeaseName
  readonly ttlMs: number
  /** Counts from the sending of the request whose answer granted it. */
  readonly valid: Period
  readonly onLost: OnLost
}

export type ToRenewer =
  | { readonly kind: 'hold'; readonly lease: LeaseToRenew }
  /** Nothing more is sent for this lease, and nothing happens at its deadline. */
  | { readonly kind: 'forget'; readonly id: number }
  /** Nothing more is sent for this lease, but it is lost at its deadline, with what its `onLost` asks for. */
  | { readonly kind: 'runOut'; readonly id: number }
  /** The user was told that this lease is lost. It is not renewed any more, but what its `onLost` asks for still happens. */
  | { readonly kind: 'givenUp'; readonly id: number }
  /** A node suggests renewing these leases now, because something was taken from them. */
  | { readonly kind: 'hint'; readonly hint: RenewalHint }
  /** The endpoints belong to another cluster now. All leases so far have ended. */
  | { readonly kind: 'moved'; readonly cluster: string }

export type FromRenewer =
  | { readonly kind: 'renewed'; readonly sentAt: Instant; readonly leases: readonly Renewed[] }
  /** The lease is still held, but its renewals fail. */
  | { readonly kind: 'late'; readonly id: number; readonly why: string | null }
  /** The lease is held until its deadline, which no renewal moves any more. */
  | { readonly kind: 'revoked'; readonly id: number; readonly reason: string | undefined }
  | { readonly kind: 'lost'; readonly id: number; readonly why: WhyLost }

export interface Renewed {
  readonly id: number
  /** Counts from `sentAt`. */
  readonly validForMs: number
  /** How many locks a session holds or waits for; null for a lock. */
  readonly requests: number | null
  /** How many locks were taken from a session so far. */
  readonly lost: number
  /** The recent ones, to which `validForMs` does not apply; absent if there are none. */
  readonly taken?: readonly TakenGrant[]
}

export type WhyLost =
  /** The deadline is near and no renewal was answered. `lastFailure` says why the last one failed. */
  | { readonly kind: 'deadline'; readonly lastFailure: string | null }
  /** Most endpoints belong to another cluster than the one that granted it. */
  | { readonly kind: 'moved' }
  | ReportedEnd

/** A node said that the lease is over. */
export interface ReportedEnd {
  readonly kind: 'ended'
  /** An error code of the API. */
  readonly code: string
  readonly endedBy: EndedBy | null
  readonly reason?: string
}
