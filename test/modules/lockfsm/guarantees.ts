// Checks the safety guarantees from the clients' side, using only commands, results and times. S1 and S5: a lock is not
// granted while a conflicting holder may still rely on an earlier result. S2: tokens increase, and each belongs to one
// request. L2: each lock is granted in queue order.
import type { LockName, Token } from '../../../src/base/ids.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { DowngradeResult, GrantResult, Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { checkToken } from '../../../src/lockfsm/views/queries.ts'
import { nameOf } from './model-records.ts'

/** Until when a result guaranteed a lock or session, keyed by the attempt that received it. */
type GuaranteedUntil = Map<string, number>

interface GuaranteedGrant {
  readonly token: Token
  readonly sequence: number
  /** True for a multi-lock request. */
  readonly mayBePassed: boolean
  readonly request: string
  readonly session: string | null
  readonly promised: GuaranteedUntil
  /** Changes on a downgrade to shared mode. */
  told: Pick<GrantResult, 'mode' | 'permits' | 'limit'>
}

export class GuaranteeChecker {
  private lastToken = 0
  private readonly grants = new Map<number, GuaranteedGrant>()
  /** Tokens of downgraded grants. A downgrade may be in the same entry as the grant. */
  private readonly shared = new Set<number>()
  private readonly onLock = new Map<LockName, GuaranteedGrant[]>()
  private readonly sessions = new Map<string, GuaranteedUntil>()
  private readonly carriedAt = new Map<string, number>()
  private readonly withdrawn = new Set<string>()
  private readonly waited = new Set<string>()
  /** Tokens, requests and sessions that a command ended, so that their guarantees no longer apply. */
  private readonly endedBySomebody = new Set<number | string>()

  check(time: number, commands: readonly NumberedCommand[], outcomes: readonly Outcome[]): void {
    for (const { commandId } of commands)
      if (!this.carriedAt.has(nameOf(commandId))) this.carriedAt.set(nameOf(commandId), time)
    this.noteEnds(commands, outcomes)
    for (const { to, result } of outcomes) {
      const name = nameOf(to)
      if (result.kind === 'granted')
        for (const each of [result, ...(result.others ?? [])]) this.checkGranted(time, name, each, result)
      else if (result.kind === 'grantRenewed')
        this.grants.get(result.token)?.promised.set(name, time + result.validForMs)
      else if (result.kind === 'sessionOpened') this.promise(result.session, name, time + result.validForMs)
      else if (
        result.kind === 'rejected' &&
        result.code === 'session_ended' &&
        result.session !== null &&
        result.revoked !== true
      )
        this.checkEnded(time, result.session)
      else if (result.kind === 'sessionsRenewed') {
        for (const renewed of result.renewals) {
          if (!('rejection' in renewed)) this.promise(renewed.session, name, time + renewed.validForMs)
          else if (renewed.rejection === 'session_ended' && renewed.revoked !== true)
            this.checkEnded(time, renewed.session)
        }
      }
    }
  }

  /** S5: the table must report a grant as valid for as long as its holder may rely on it. */
  checkValid(state: LockState): void {
    for (const [lock, grants] of this.onLock)
      for (const grant of grants) {
        const until = this.reliedOnUntil(grant)
        if (state.time < until && !checkToken(state, { lock, token: grant.token }).valid)
          throw new Error(`token ${grant.token} has ended at ${state.time}, but its holder counts on it until ${until}`)
      }
  }

  private reliedOnUntil({ token, request, session, promised }: GuaranteedGrant): number {
    const isEnded = [token, request, session ?? ''].some((name) => this.endedBySomebody.has(name))
    return isEnded ? 0 : this.lastOf(promised)
  }

  private noteEnds(commands: readonly NumberedCommand[], outcomes: readonly Outcome[]): void {
    for (const { to, result } of outcomes) {
      const command = commands.find(({ commandId }) => nameOf(commandId) === nameOf(to))?.command
      if (command?.kind === 'acquire' && (result.kind === 'queued' || result.kind === 'stillWaiting')) {
        this.waited.add(`${command.session} ${command.requestId}`)
      } else if (result.kind === 'released') this.endedBySomebody.add(result.token)
      else if (result.kind === 'releasedAll') for (const { token } of result.released) this.endedBySomebody.add(token)
      else if (result.kind === 'downgraded') this.share(result)
      else if (result.kind === 'lockBroken') for (const { token } of result.holders) this.endedBySomebody.add(token)
      else if (command?.kind === 'closeSession' || command?.kind === 'forceCloseSession')
        this.endedBySomebody.add(command.session)
      else if (command?.kind === 'cancelRequest' && result.kind === 'requestCancelled') {
        this.endedBySomebody.add(`${command.session} ${command.requestId}`)
      } else if (command?.kind === 'withdraw') {
        // The result of a withdrawn attempt never reaches a client.
        for (const { number } of command.attempts) this.withdrawn.add(nameOf({ ...to, number }))
      }
    }
  }

  /** Records a downgrade. The shared waiters that it admits may get their results before the downgrade does. */
  private share({ token, mode }: DowngradeResult): void {
    this.shared.add(token)
    const grant = this.grants.get(token)
    if (grant !== undefined) grant.told = { mode }
  }

  private checkGranted(time: number, name: string, granted: GrantResult, whole: GrantResult): void {
    const { lock, token, session, validForMs } = granted
    const { requestId, sequence } = whole
    const mayBePassed = whole.others !== undefined
    const request = `${session} ${requestId}`
    const known = this.grants.get(token)
    if (known === undefined) {
      // A waiter may have been granted while unattended, so its client can learn its token after later tokens.
      if (token <= this.lastToken && !this.waited.has(request))
        throw new Error(`token ${token} after ${this.lastToken}`)
      const others = this.onLock.get(lock) ?? []
      for (const other of others)
        if (
          token < other.token !== sequence < other.sequence &&
          !(sequence < other.sequence ? mayBePassed : other.mayBePassed)
        )
          throw new Error(`${sequence} got token ${token}, and ${other.sequence} token ${other.token}`)
      const grant: GuaranteedGrant = {
        token,
        sequence,
        mayBePassed,
        request,
        session,
        promised: new Map(),
        told: this.shared.has(token) ? { mode: 'shared' } : granted,
      }
      this.checkRoom(time, grant, others)
      this.lastToken = Math.max(this.lastToken, token)
      this.onLock.set(lock, [...others, grant])
      this.grants.set(token, grant)
    } else if (known.request !== request) throw new Error(`token ${token} was given twice`)
    const until = (this.carriedAt.get(name) ?? NaN) + validForMs
    this.grants.get(token)?.promised.set(name, until)
    if (session !== null) this.promise(session, name, until)
  }

  private checkRoom(time: number, { token, told }: GuaranteedGrant, others: readonly GuaranteedGrant[]): void {
    let permits = told.permits ?? 0
    for (const other of others) {
      const until = this.reliedOnUntil(other)
      if (time >= until) continue
      permits += other.told.permits ?? 0
      if (told.mode === 'exclusive' || told.mode !== other.told.mode || permits > (told.limit ?? Infinity))
        throw new Error(`${token} is granted beside token ${other.token}, whose holder counts on it until ${until}`)
    }
  }

  private checkEnded(time: number, session: string): void {
    const until = this.lastOf(this.sessions.get(session) ?? new Map())
    if (!this.endedBySomebody.has(session) && time < until)
      throw new Error(`session ${session} was promised until ${until}, at ${time}`)
  }

  private lastOf(promised: GuaranteedUntil): number {
    return Math.max(0, ...[...promised].filter(([name]) => !this.withdrawn.has(name)).map(([, until]) => until))
  }

  private promise(session: string, name: string, until: number): void {
    const promised = this.sessions.get(session) ?? new Map<string, number>()
    this.sessions.set(session, promised.set(name, until))
  }
}
