// Applies changes of the access file to calls in progress: waits and streams that would now be denied are ended. Grants
// are not, because no lock ends before the deadline that its holder was promised. They expire when renewals are denied.
import type { Access } from '../../access/access.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { TransientMap } from '../../base/transient.ts'
import { since } from '../../lockfsm/state/version.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { AuthContext } from './authorizer.ts'

/** A client with another key for its identity retries within this time, and keeps its queue position. */
const retryGraceMs = 400
/** Tokens also expire without a change of the file. A wait times out soon anyway, but a stream never would. */
const streamsEveryMs = 1000

/** Calls `fire` once, `delayMs` from now. */
export type After = (delayMs: number, fire: () => void) => void

const afterRealTime: After = (delayMs, fire) => void setTimeout(fire, delayMs).unref()

type End = (problem: ProblemDetails) => void

export class Reauthorizer {
  readonly #node: ServedNode
  readonly #waits = new TransientMap<AuthContext, End>()
  readonly #streams = new Map<AuthContext, End>()
  readonly #stopListening: () => void
  readonly #after: After
  #isClosed = false

  constructor(node: ServedNode, access: Access, after = afterRealTime) {
    this.#node = node
    this.#after = after
    this.#checkStreamsPeriodically()
    this.#stopListening = access.onChange(({ before, after }) => {
      for (const [auth, end] of this.#waits) this.#endIf(auth.denial(auth.reauthenticate()), auth, end)
      this.#checkStreams()
      for (const identity of before.identitiesReducedBy(after)) this.#endWaitsSoon(identity)
    })
  }

  /** Until `forget`, `end` is called as soon as the call would be denied. */
  watchWait(auth: AuthContext, end: End): void {
    this.#waits.set(auth, end)
  }

  /** Like `watchWait`. A stream also ends when the set of locks that its caller may read changes. */
  watchStream(auth: AuthContext, end: End): void {
    this.#streams.set(auth, end)
  }

  forget(auth: AuthContext): void {
    this.#waits.delete(auth)
    this.#streams.delete(auth)
  }

  close(): void {
    this.#isClosed = true
    this.#stopListening()
  }

  #checkStreamsPeriodically(): void {
    if (this.#isClosed) return
    this.#checkStreams()
    this.#after(streamsEveryMs, () => this.#checkStreamsPeriodically())
  }

  #checkStreams(): void {
    for (const [auth, end] of this.#streams) {
      const now = auth.reauthenticate()
      const isSame = now.identity?.permissions.isSameAs(auth.permissions, 'read') === true
      this.#endIf(auth.denial(now) ?? (isSame ? null : permissionsChanged), auth, end)
    }
  }

  #endIf(denial: ProblemDetails | null, auth: AuthContext, end: End): void {
    if (denial === null) return
    this.forget(auth)
    auth.recordDenial(denial)
    end(denial)
  }

  /** A request in a session stays queued without an open call, and would be granted to a client that cannot use it. */
  #endWaitsSoon(identity: string): void {
    this.#after(retryGraceMs, () => {
      const { replica } = this.#node
      if (this.#isClosed || replica === null || replica.lock.version < since.owners) return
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

const permissionsChanged: ProblemDetails = {
  code: 'forbidden',
  detail: "the caller's permissions have changed: retry the request",
}
