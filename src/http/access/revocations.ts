// What a new access file does to calls that were let in before: waits and streams that would be refused now are ended.
// Grants are not: no lock ends before the time that its holder was told. They run out, because renewals are refused.
import type { Access } from '../../access/access.ts'
import { since } from '../../lockfsm/state/version.ts'
import { TransientMap } from '../../base/transient.ts'
import type { ServedNode } from '../../service/backend.ts'
import type { ProblemDetails } from '../problem.ts'
import type { Pass } from './pass.ts'

/** A client that has another key of its identity comes back within this time, and keeps its place in the queue. */
const comeBackMs = 400
/** Tokens expire without a change of the file. A wait ends by itself soon, but a stream would go on for ever. */
const streamsEveryMs = 1000

/** Calls `fire` once, `delayMs` from now. */
export type After = (delayMs: number, fire: () => void) => void

const afterRealTime: After = (delayMs, fire) => void setTimeout(fire, delayMs).unref()

type End = (problem: ProblemDetails) => void

export class Revocations {
  readonly #node: ServedNode
  readonly #waits = new TransientMap<Pass, End>()
  readonly #streams = new Map<Pass, End>()
  readonly #stopListening: () => void
  readonly #after: After
  #isClosed = false

  constructor(node: ServedNode, access: Access, after = afterRealTime) {
    this.#node = node
    this.#after = after
    this.#keepJudgingStreams()
    this.#stopListening = access.whenChanged((curtailed) => {
      for (const [pass, end] of this.#waits) this.#endIf(pass.objection(pass.standingNow()), pass, end)
      this.#judgeStreams()
      for (const identity of curtailed) this.#endWaitsSoon(identity)
    })
  }

  /** Until `forget`, `end` is called as soon as the call would be refused. */
  watchWait(pass: Pass, end: End): void {
    this.#waits.set(pass, end)
  }

  /** The same for an answer that goes on. It is also ended when its caller may read other locks than at its start. */
  watchStream(pass: Pass, end: End): void {
    this.#streams.set(pass, end)
  }

  forget(pass: Pass): void {
    this.#waits.delete(pass)
    this.#streams.delete(pass)
  }

  close(): void {
    this.#isClosed = true
    this.#stopListening()
  }

  #keepJudgingStreams(): void {
    if (this.#isClosed) return
    this.#judgeStreams()
    this.#after(streamsEveryMs, () => this.#keepJudgingStreams())
  }

  #judgeStreams(): void {
    for (const [pass, end] of this.#streams) {
      const now = pass.standingNow()
      const isSame = now.identity?.rights.isSameAs(pass.rights, 'read') === true
      this.#endIf(pass.objection(now) ?? (isSame ? null : otherRights), pass, end)
    }
  }

  #endIf(objection: ProblemDetails | null, pass: Pass, end: End): void {
    if (objection === null) return
    this.forget(pass)
    pass.recordRefusal(objection)
    end(objection)
  }

  /** A request of a session keeps its place without any call, and would be granted to nobody. */
  #endWaitsSoon(identity: string): void {
    this.#after(comeBackMs, () => {
      const { replica } = this.#node
      if (this.#isClosed || replica === null || replica.lock.version < since.owners) return
      replica.call({
        command: { kind: 'endWaits', identity },
        waitMs: 0,
        answer: ({ kind }) => {
          if (kind !== 'outcome') this.#endWaitsSoon(identity)
          return true
        },
      })
    })
  }
}

const otherRights: ProblemDetails = { code: 'forbidden', detail: 'the rights of the caller have changed: ask again' }
