// The part of the reference model (model.ts) for sessions.
import type { Capacity, CommandId, OpenSession } from '../../../src/lockfsm/state/command.ts'
import { nameOf, valid } from './model-records.ts'
import type { ModelTombstone, ModelRequest, ModelSession, ExpectedResult } from './model-records.ts'

export class SessionModel {
  protected time = 0
  protected nextSequence = 1
  protected sessions: ModelSession[] = []
  protected tombstoneList: ModelTombstone[] = []
  /** Nodes that have announced too little memory for any record. All other nodes have more than any history needs. */
  private readonly tiny = new Set<string>()
  version: number

  /** `version` is the cluster version to model. */
  constructor(version: number) {
    this.version = version
  }

  protected announce({ node }: CommandId, { memoryBytes }: Capacity): ExpectedResult {
    if (memoryBytes === 1) this.tiny.add(node)
    else this.tiny.delete(node)
    return { kind: 'done' }
  }

  protected get full(): ExpectedResult | null {
    return this.tiny.size === 0 ? null : { kind: 'rejected', code: 'quota_exceeded', limit: 'memory', max: 1 }
  }

  protected open(commandId: CommandId, { requestId, ttlMs, submittedAt, supportsRevoke }: OpenSession): ExpectedResult {
    if (this.time - submittedAt > 20_000) return { kind: 'rejected', code: 'too_old' }
    const memory = this.tombstoneList.find(({ key }) => key === `opening ${requestId}`)
    if (memory !== undefined) return { kind: 'rejected', code: 'session_ended', session: memory.how }
    let session = this.sessions.find((each) => each.requestId === requestId)
    const repeated = session !== undefined
    if (session === undefined) {
      if (this.full !== null) return this.full
      const id = `s-${this.nextSequence++}`
      const deadline = this.time + ttlMs
      const born = { deadline, attempts: [], emptySince: 0, isUsed: false, lost: 0, supportsRevoke, taken: [] }
      session = { id, requestId, askedTtlMs: ttlMs, ttlMs, ...born }
      this.sessions.push(session)
    }
    if (session.revoked !== undefined) return { kind: 'rejected', code: 'session_ended' }
    if (session.askedTtlMs !== ttlMs) return { kind: 'rejected', code: 'request_mismatch', field: 'ttlMs' }
    if (session.attempts.length < 8) session.attempts.push(nameOf(commandId))
    else session.isUsed = true
    const validForMs = valid(session.deadline - this.time)
    return { kind: 'sessionOpened', session: session.id, ttlMs: session.ttlMs, validForMs, repeated }
  }

  protected withdrawOpening(requestId: string, name: string): void {
    const session = this.sessions.find((each) => each.requestId === requestId)
    if (session === undefined || !session.attempts.includes(name)) return
    session.attempts = session.attempts.filter((each) => each !== name)
    if (session.attempts.length === 0) session.emptySince = this.time
  }

  protected renew(id: string, ttlMs: number | null, all: readonly ModelRequest[]): ExpectedResult {
    const session = this.session(id)
    if (typeof session === 'string') return { session: id, rejection: session }
    if (session.revoked !== undefined) return { session: id, rejection: 'session_ended', ...session.revoked }
    session.taken = session.taken.filter(({ until }) => until > this.time)
    const taken = session.taken.length === 0 ? {} : { taken: session.taken.map(({ prediction }) => prediction) }
    session.ttlMs = ttlMs ?? session.ttlMs
    session.deadline = Math.max(session.deadline, this.time + session.ttlMs)
    session.isUsed = true
    const requests = all.filter((each) => each.session === session).length
    const lost = session.lost === 0 ? {} : { lost: session.lost }
    return {
      session: id,
      ttlMs: session.ttlMs,
      validForMs: valid(session.deadline - this.time),
      requests,
      ...lost,
      ...taken,
    }
  }

  protected take(
    { session, token, revokedUntil }: ModelRequest,
    endedBy: string,
    prediction: { reason?: string } = {},
  ): void {
    if (session === null) return
    if (revokedUntil === undefined) session.lost++
    if (this.version < 5 || endedBy === 'max_hold') return
    session.taken = [
      ...session.taken.filter((each) => each.prediction.token !== token),
      { prediction: { token, endedBy, ...prediction }, until: session.deadline },
    ]
  }

  protected isRemembered(at: number): boolean {
    return Math.floor(this.time / 10_000) - Math.floor(at / 10_000) < 7
  }

  protected get betweenCallsMs(): number {
    return this.version < 2 ? 2_000 : 10_000
  }

  protected get noToken() {
    return { at: this.time, token: null, lock: null }
  }

  protected isOver(session: ModelSession): boolean {
    if (session.deadline <= this.time) return true
    return session.attempts.length === 0 && !session.isUsed && session.emptySince + 2_000 <= this.time
  }

  protected session(id: string): ModelSession | 'session_ended' | 'session_unknown' {
    const found = this.sessions.find((session) => session.id === id)
    if (found !== undefined) return found
    const isPast = Array.from({ length: this.nextSequence }, (_, sequence) => `s-${sequence}`).indexOf(id) > 0
    return isPast ? 'session_ended' : 'session_unknown'
  }
}
