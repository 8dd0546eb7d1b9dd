// Ends the waits, event streams and downloads that would now be denied, because the identities have changed, a credential
// has lapsed or the node has closed. Grants are not ended, because no lock ends before the deadline that its holder was
// promised. They expire when renewals are denied.
import type { ProblemDetails } from '../../api/problem.ts'
import { TransientMap } from '../../base/transient.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { AuthContext, Authorizer } from './authorizer.ts'
import { closedProblem } from './enforcement.ts'
import type { Enforcement } from './enforcement.ts'
import type { IdentitySync } from './identity-sync.ts'

/** A client with another key for its identity retries within this time, and keeps its queue position. */
const retryGraceMs = 400
/** Keys and tokens expire, and issuers withdraw signing keys, without a change of the access file. */
const checkEveryMs = 1000

/** Calls `fire` once, `delayMs` from now. */
export type After = (delayMs: number, fire: () => void) => void

export const afterRealTime: After = (delayMs, fire) => void setTimeout(fire, delayMs).unref()

type End = (problem: ProblemDetails) => void

export class Reauthorizer {
  readonly #node: ServedNode
  readonly #enforcement: Enforcement
  readonly #identities: IdentitySync | null
  readonly #isEnforced: boolean
  readonly #waits = new TransientMap<AuthContext, End>()
  readonly #streams = new Map<AuthContext, End>()
  readonly #noticeStreams = new WeakSet<AuthContext>()
  readonly #stopListening: (() => void) | undefined
  readonly #after: After
  #isClosed = false

  constructor({ node, access, enforcement, identities, isEnforced }: Authorizer, after = afterRealTime) {
    this.#node = node
    this.#enforcement = enforcement
    this.#identities = identities
    this.#isEnforced = isEnforced
    this.#after = after
    this.#checkPeriodically()
    this.#stopListening = access?.onChange(({ before, after, cause }) => {
      for (const [auth, end] of this.#waits) this.#endIf(auth.denial(auth.reauthenticate()), auth, end)
      this.#checkStreams()
      // The other nodes have ended the waits for an earlier change. Doing so again would end those that began since.
      // After a loss of quorum, however, all nodes learn of a change late.
      if (cause === 'startup' || (cause === 'catchUp' && node.replica?.leader !== node.setup.self)) return
      for (const identity of before.identitiesReducedBy(after)) this.#endWaitsSoon(identity)
    })
  }

  /** Until `forget`, `end` is called as soon as the call would be denied. */
  watchWait(auth: AuthContext, end: End): void {
    this.#waits.set(auth, end)
  }

  /** Like `watchWait`. A stream also ends when its caller's identity, or the set of locks that it may read, changes. */
  watchStream(auth: AuthContext, end: End): void {
    this.#streams.set(auth, end)
  }

  /**
   * Like `watchStream`, but the open stream is no use of its key, and its end is no denial. A client keeps this stream after
   * it has switched to a new key or token, and the old one would otherwise seem to be still needed.
   */
  watchNotices(auth: AuthContext, end: End): void {
    this.#noticeStreams.add(auth)
    this.watchStream(auth, end)
  }

  forget(auth: AuthContext): void {
    this.#waits.delete(auth)
    this.#streams.delete(auth)
  }

  close(): void {
    this.#isClosed = true
    this.#stopListening?.()
  }

  #checkPeriodically(): void {
    if (this.#isClosed) return
    this.#enforcement.check()
    if (this.#enforcement.isClosed) {
      for (const [auth, end] of [...this.#waits, ...this.#streams]) this.#endIf(closedProblem, auth, end)
    } else if (this.#isEnforced) {
      this.#endCallsOfOverdueChange()
      this.#checkCredentialsOfWaits()
      this.#checkStreams()
    }
    this.#after(checkEveryMs, () => this.#checkPeriodically())
  }

  /** The change may be a revocation, which a hung disk must not hold up. Other callers retry at another node. */
  #endCallsOfOverdueChange(): void {
    if (this.#identities?.isOverdue !== true) return
    for (const [auth, end] of [...this.#waits, ...this.#streams])
      if (this.#identities.isChanging(auth)) this.#endIf(changeOverdue, auth, end)
  }

  /** Skips the permissions, which cost more to check and change only with the policy. */
  #checkCredentialsOfWaits(): void {
    for (const [auth, end] of this.#waits) {
      const now = auth.reauthenticate()
      if (now.kind !== 'proven') this.#endIf(auth.denial(now), auth, end)
    }
  }

  #checkStreams(): void {
    for (const [auth, end] of this.#streams) {
      const now = this.#noticeStreams.has(auth) ? auth.verifyCredential() : auth.reauthenticate()
      const isSame = now.identity?.name === auth.identity && now.identity.permissions.isSameAs(auth.permissions, 'read')
      this.#endIf(auth.denial(now) ?? (isSame ? null : permissionsChanged), auth, end)
    }
  }

  #endIf(denial: ProblemDetails | null, auth: AuthContext, end: End): void {
    if (denial === null) return
    this.forget(auth)
    if (!this.#noticeStreams.has(auth)) auth.recordDenial(denial)
    end(denial)
  }

  /** A request in a session stays queued without an open call, and would be granted to a client that cannot use it. */
  #endWaitsSoon(identity: string): void {
    this.#after(retryGraceMs, () => {
      const { replica } = this.#node
      if (this.#isClosed || replica === null || replica.table.version < oldestServedVersion) return
      replica.call({
        command: { kind: 'endWaits', identity },
        waitMs: 0,
        respond: ({ kind }) => {
          if (kind !== 'outcome') this.#endWaitsSoon(identity)
          return true
        },
      })
    })
  }
}

const changeOverdue: ProblemDetails = {
  code: 'overloaded',
  detail: "the caller's identity has changed, and this node's disk has not stored that yet: retry at another node",
}

const permissionsChanged: ProblemDetails = {
  code: 'forbidden',
  detail: "the caller's permissions have changed: retry the request",
}
