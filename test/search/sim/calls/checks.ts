// Safety checks of the multiplexed-connection simulation. They compare the locks that clients believe they hold with
// each other and with the nodes' lock tables (S1, S2, S5), and each response with its request.
import type { ExchangeResponse, ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { assert } from '../../../../src/base/assert.ts'
import { isRevocation } from '../../../../src/client/types/errors.ts'
import type { ClientLock, Lock, OnLost } from '../../../../src/client/types/locks.ts'
import { asLockName, asSessionId } from '../../../../src/base/ids.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import type { Member } from '../../../../src/testing/member.ts'
import type { Cluster } from './cluster.ts'
import type { ClientProcess } from './client-process.ts'
import type { CallsEvents } from './rare-events.ts'

/** What else tells a program that it holds a lock: the group of a multi-lock, or the argument of its work. */
export type Handle = Pick<Lock, 'signal'> & Partial<Pick<Lock, 'remainingMs'>>

interface Belief {
  readonly lock: Pick<Lock, 'name' | 'token' | 'signal' | 'remainingMs'> & Partial<Pick<ClientLock, 'mode'>>
  readonly handle?: Handle
  /** Whether the program keeps asking for the remaining time, instead of waiting for its signal. */
  readonly isPolled?: boolean
  readonly program: { readonly name: string; readonly process: ClientProcess; readonly onLost: OnLost }
  /** Read once, because reading `lock.signal` makes the client check the deadline. */
  readonly signal: AbortSignal
}

export class HolderChecks {
  readonly #cluster: Pick<Cluster, 'hosts'>
  readonly #events: CallsEvents
  #held: Belief[] = []
  readonly #received = new WeakSet<Belief['lock']>()
  /** The beliefs whose grants have ended in the log. */
  readonly #ended = new WeakSet<Belief>()
  /** For each lock, the highest token that any client has received in exclusive mode. */
  readonly #highestTokens = new Map<string, number>()
  /** For each lock, the latest token seen in any node's table, and that node's applied index at the time. */
  readonly #appliedTokens = new Map<string, { readonly token: number; readonly index: number }>()
  /** Requests that were reported to their client as having no effect, with the highest log index at that time. */
  readonly #rejected = new Map<string, number>()
  readonly #names: readonly string[]
  /** The lock table that has applied the most entries. */
  #newest: Pick<Replica, 'table' | 'appliedIndex'> | null = null
  readonly methods = new Set<string>()
  grants = 0

  /** `names` lists all locks of the simulation. */
  constructor(cluster: Pick<Cluster, 'hosts'>, names: readonly string[], events: CallsEvents) {
    this.#events = events
    this.#cluster = cluster
    this.#names = names
  }

  /** Records that a client was granted a lock. */
  begins(held: Omit<Belief, 'signal'>): void {
    const { lock } = held
    const belief = { ...held, signal: lock.signal }
    this.grants++
    // A partition's work is restarted under the lock that it had.
    if (!this.#received.has(lock) && isReliedOn(belief)) {
      const before = this.#highestTokens.get(lock.name) ?? 0
      assert(lock.token > before, () => `S2: ${lock.name} was granted with token ${lock.token} after ${before}`)
      if (modeOf(belief) === 'exclusive') this.#highestTokens.set(lock.name, lock.token)
    }
    this.#received.add(lock)
    this.#checkRemainingTime(belief)
    this.#held.push(belief)
    this.check()
  }

  /** Records that a client was told that its request is neither granted nor queued. */
  refused(owner: string): void {
    // The node that responded may have crashed since, but the entries it had applied are in the other nodes' logs.
    const lastIndices = this.#cluster.hosts.map(({ member }) => member.node?.replica?.core.raft.log.lastIndex ?? 0)
    const index = Math.max(...lastIndices)
    this.#rejected.set(owner, index)
  }

  /** Records that the client releases the lock. */
  ends(lock: Belief['lock']): void {
    this.#held = this.#held.filter((belief) => belief.lock !== lock)
  }

  /** The owners of the requests that a session has in the cluster. */
  requestsOf(session: string): readonly (string | null)[] {
    const requests = this.#newest?.table.sessions.get(asSessionId(session))?.requests.values() ?? []
    return [...requests].map(({ owner }) => owner)
  }

  holds(process: ClientProcess): boolean {
    return this.#held.some((belief) => belief.program.process === process && !belief.signal.aborted)
  }

  /**
   * S5: by the time a grant has ended in the log, its holder has been notified, unless its thread is blocked. With
   * `onLost: 'kill'` the process is dead, unless both threads are blocked. Call it whenever a node has applied entries.
   */
  checkNotified(replica: Pick<Replica, 'table' | 'appliedIndex'>): void {
    const { table, appliedIndex } = replica
    if (appliedIndex >= (this.#newest?.appliedIndex ?? 0)) this.#newest = replica
    for (const belief of this.#held) {
      const { lock, program } = belief
      const { process, onLost } = program
      if (process.main.hasExited || table.nextToken <= lock.token) continue
      if (holderIn(table, belief) !== undefined) continue
      // A node that lags may not have applied the retry that claimed the grant, and hides the grant until then.
      const isLagging = replica !== this.#newest
      if (isLagging && (viewLock(table, asLockName(lock.name)).unclaimedCount ?? 0) > 0) continue
      if (!this.#ended.has(belief))
        this.#events.count(process.main.isRunning ? 'locks lost' : 'locks lost by a blocked holder')
      this.#ended.add(belief)
      const killers = onLost === 'kill' ? process.threads : onLost === 'exit' ? [process.main] : []
      assert(!killers.some((thread) => process.canReact(thread)), () => lostBy(belief, 'its process lives'))
      if (!process.canReact(process.main)) continue
      assert(belief.signal.aborted, () => lostBy(belief, 'it was not notified'))
      assert(belief.handle?.signal.aborted !== false, () => lostBy(belief, 'its work was not notified'))
      assert(believedMs(belief) === 0, () => lostBy(belief, 'it has time left'))
    }
  }

  /** S5: a thread that was blocked sees its losses before it runs any other code. */
  checkResumed(program: Belief['program']): void {
    for (const belief of this.#held)
      if (belief.program === program && this.#ended.has(belief))
        assert(!isReliedOn(belief), () => lostBy(belief, 'it has time left when it resumes'))
  }

  /**
   * Asking a lock for its remaining time makes the client notice a loss, which would hide a missing notification. So only
   * beliefs that conflict or are polled are asked.
   */
  check(): void {
    this.#held = this.#held.filter(({ program }) => !program.process.main.hasExited)
    for (const [position, belief] of this.#held.entries()) {
      const { name, token } = belief.lock
      if (belief.isPolled === true) this.#checkRemainingTime(belief)
      for (const other of this.#held.slice(0, position))
        assert(
          other.lock.name !== name || areCompatible(belief, other) || !isReliedOn(other) || !isReliedOn(belief),
          () =>
            `S1: ${belief.program.name} and ${other.program.name} count on ${name}, with ${token} and ${other.lock.token}`,
        )
    }
    for (const { member } of this.#cluster.hosts) {
      const replica = member.node?.replica ?? null
      if (replica === null || !replica.hasState) continue
      for (const name of this.#names)
        if (replica.table.locks.has(asLockName(name))) this.#compare(name, { member, replica })
    }
  }

  /** S5: a program never counts on more time than the cluster has left for its grant, even if a renewal would still save it. */
  #checkRemainingTime(belief: Belief): void {
    const { lock, program } = belief
    if (this.#newest === null || !program.process.main.isRunning) return
    const leftMs = holderIn(this.#newest.table, belief)?.expiresInMs ?? 0
    const ms = believedMs(belief)
    assert(
      ms <= leftMs,
      () =>
        `S5: ${program.name} counts on token ${lock.token} of ${lock.name} for ${ms} ms, but it may end in ${leftMs}`,
    )
  }

  /** Checks one lock in the lock table of one node. */
  #compare(name: string, { member, replica }: { member: Member; replica: Replica }): void {
    const { holders, queue } = viewLock(replica.table, asLockName(name))
    for (const { token, mode } of holders)
      if (mode === 'exclusive') this.#recordApplied(name, token, replica.appliedIndex)
    for (const { owner } of [...holders, ...queue]) {
      const isRefused = replica.appliedIndex >= (this.#rejected.get(owner ?? '') ?? Infinity)
      assert(!isRefused, () => `${owner} was told that nothing was done, but ${member.id} has its request for ${name}`)
    }
  }

  #recordApplied(name: string, token: number, index: number): void {
    const shown = this.#appliedTokens.get(name)
    if (shown !== undefined && index < shown.index) return
    assert(token >= (shown?.token ?? 0), () => `S2: ${name} is held with ${token} after ${shown?.token}`)
    this.#appliedTokens.set(name, { token, index })
  }
}

/** Whether the client relies on the lock right now. A revoked lock stays valid until its deadline. */
function isReliedOn({ lock, program, signal }: Belief): boolean {
  return program.process.main.isRunning && (!signal.aborted || isRevocation(signal.reason)) && lock.remainingMs() > 0
}

function believedMs({ lock, handle }: Belief): number {
  return Math.max(lock.remainingMs(), handle?.remainingMs?.() ?? 0)
}

function holderIn(table: LockState, { lock }: Belief): { readonly expiresInMs: number } | undefined {
  return viewLock(table, asLockName(lock.name)).holders.find(({ token }) => token === lock.token)
}

function modeOf({ lock }: Belief): string {
  return lock.mode ?? 'exclusive'
}

function areCompatible(a: Belief, b: Belief): boolean {
  return modeOf(a) === modeOf(b) && modeOf(a) !== 'exclusive'
}

function lostBy({ lock, program }: Belief, what: string): string {
  return `S5: ${program.name} counts on token ${lock.token} of ${lock.name}, which has ended, and ${what}`
}

/**
 * Describes a field in which a response contradicts its request, or returns null. The client would discard such a
 * response and retry, so only checking every exchange reveals that responses were mixed up.
 */
export function findMismatch(request: ExchangeRequest, answer: ExchangeResponse): string | null {
  const requested = { ...fieldsOf(request.body), ...namedIn(request.path) }
  const returned = fieldsOf(answer.body)
  for (const name of ['lock', 'session', 'token', 'requestId']) {
    const before = requested[name]
    const after = returned[name]
    if (before === undefined || after === undefined || before === null || after === null || before === after) continue
    return `${request.method} ${request.path} with ${name} ${JSON.stringify(before)} was answered for ${JSON.stringify(after)}`
  }
  return null
}

function fieldsOf(body: unknown): Readonly<Record<string, unknown>> {
  return typeof body === 'object' && body !== null ? { ...body } : {}
}

function namedIn(path: string): Readonly<Record<string, string>> {
  const { lock, session, requestId } =
    /^\/v1\/(?:locks\/(?!acquire$|release$)(?<lock>[^/?]+)(?:\/requests\/(?<requestId>[^/?]+))?|sessions\/(?<session>[^/?]+))/.exec(
      path,
    )?.groups ?? {}
  return {
    ...(lock === undefined ? {} : { lock: decodeURIComponent(lock) }),
    ...(session === undefined ? {} : { session }),
    ...(requestId === undefined ? {} : { requestId }),
  }
}
