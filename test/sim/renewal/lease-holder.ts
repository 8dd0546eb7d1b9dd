// A simulated user of the client's real lease manager. It acquires locks, with or without a session, relies on them for
// as long as the lease manager allows, and usually releases them. It checks that by the time a grant has ended in the
// log, the lease manager has reported the loss. If the user's thread is blocked, the loss must be visible as soon as it
// resumes. With `onLost: 'kill'` the process must be dead by then, even if its thread was blocked.
import { assert } from '../../../src/base/assert.ts'
import { asRequestId } from '../../../src/base/ids.ts'
import type { LockName, SessionId, Token } from '../../../src/base/ids.ts'
import { suspensionCheckMs } from '../../../src/client/shared/clock.ts'
import type { LeaseHandle } from '../../../src/client/renewal/lease-manager.ts'
import type { OnLost } from '../../../src/client/shared/types.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import type { Reply } from '../machines/frontend.ts'
import { ClientProcess } from './client-process.ts'
import type { ClientCall } from './client-process.ts'
import type { Random } from '../engine/random.ts'
import { start, wait } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { World } from '../world/world.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'

export interface HolderOptions {
  readonly ttlMs: number
  readonly holdMs: number
  readonly waitMs: number
  readonly onLost: OnLost
  readonly withSession: number
  /** Mean one-way delay between the client and every node. */
  readonly baseDelayMs: number
}

export interface HolderCounts {
  grants: number
  lost: number
  /** Grants that ended in the log while their client was blocked. */
  blocked: number
  killed: number
}

/** A lease that is kept alive, and the grants that depend on it. */
interface HeldLease {
  readonly handle: LeaseHandle
  readonly onLost: OnLost
  readonly tokens: Set<Token>
  isLost: boolean
}

interface OpenSession {
  readonly id: SessionId
  readonly held: HeldLease
}

type OutcomeOf<Kind extends Result['kind']> = Extract<Result, { kind: Kind }>

export class LeaseHolder {
  readonly name: string
  process: ClientProcess
  readonly #world: World
  readonly #random: Random
  readonly #style: HolderOptions
  readonly #counts: HolderCounts
  readonly #held = new Set<HeldLease>()
  #session: OpenSession | null = null
  #isOpening = false
  #count = 0

  constructor(deps: { name: string; world: World; random: Random; style: HolderOptions; counts: HolderCounts }) {
    this.name = deps.name
    this.#world = deps.world
    this.#random = deps.random
    this.#style = deps.style
    this.#counts = deps.counts
    this.process = this.#newProcess()
  }

  /** Starts a new process, the first one or in place of one that has ended. */
  restart(): void {
    this.#held.clear()
    this.#session = null
    this.#isOpening = false
    this.process = this.#newProcess()
    // Two tasks hold grants independently of each other.
    for (let task = 0; task < 2; task++) start(this.#runWorkload(this.process))
  }

  // ---- checks

  /** Must be called after every entry of the log. */
  check(): void {
    const { main, worker, isAlive, resumedAt } = this.process
    // No timer fires when a suspension ends. A client that queries the lease manager sees the loss at once; otherwise
    // it is notified at the lease manager's next clock check.
    if (this.#world.timeline.now - resumedAt < 1.1 * suspensionCheckMs) return
    for (const held of this.#held) {
      if (!isAlive) return
      for (const token of held.tokens) {
        if (!this.#hasEnded(token)) continue
        if (held.onLost === 'kill' && !worker.isPaused) this.#fail(token, 'and its process lives')
        if (held.isLost) continue
        if (!main.isPaused) this.#fail(token, 'and was not told')
        this.#counts.blocked++
      }
    }
  }

  /** Called before the user's thread runs. Checks that no ended grant still appears valid. */
  #beginTurn(): void {
    for (const held of this.#held) {
      for (const token of held.tokens) {
        if (this.#hasEnded(token) && held.handle.remainingMs() > 0)
          this.#fail(token, 'and still counts on it when it resumes')
      }
    }
  }

  #hasEnded(token: Token): boolean {
    const grant = this.#world.lockChecks.lifetimes.grants.get(token)
    return grant !== undefined && grant.ended !== null
  }

  #fail(token: Token, what: string): void {
    const grant = this.#world.lockChecks.lifetimes.grants.get(token)
    assert(false, () => `S5: ${this.name} counts on token ${token} of ${grant?.lock}, which has ended, ${what}`)
  }

  // ---- workload

  *#runWorkload(process: ClientProcess): Task {
    const random = this.#random
    while (process.isAlive) {
      yield* this.#pause(random.exponential(200))
      const session = random.chance(this.#style.withSession) ? yield* this.#openSession() : null
      const lock = random.pick(this.#world.locks)
      yield* this.#work(lock, session)
      if (this.#session !== null && random.chance(0.2)) yield* this.#closeSession()
    }
  }

  *#work(lock: LockName, session: OpenSession | null): Task {
    const requestId = asRequestId(`${this.name}-request-${++this.#count}-0000000000`)
    const { ttlMs, waitMs } = this.#style
    for (let attempt = 0; attempt < 6; attempt++) {
      const sentAt = this.process.clock.now()
      const reply = yield* this.#call({
        build: (submittedAt) => ({
          kind: 'acquire',
          isMultiplexed: false,
          ...defaultLockOptions,
          lock,
          session: session?.id ?? null,
          requestId,
          ttlMs: session === null ? ttlMs : null,
          waitMs,
          pollMs: waitMs,
          owner: `${this.name} ${++this.#count}`,
          metadata: null,
          submittedAt,
        }),
        waitMs,
        timeoutMs: waitMs + 3000,
      })
      const granted = outcome(reply, 'granted')
      if (granted !== null) {
        const { token, validForMs } = granted
        const held =
          session === null
            ? this.#hold({ what: { kind: 'lock', lock, token }, ttlMs, sentAt, validForMs })
            : session.held
        held.tokens.add(token)
        this.#counts.grants++
        return yield* this.#use(lock, token, held)
      }
      if (reply.kind === 'outcome' && reply.result.kind === 'refused') return
    }
    yield* this.#sendWithRetries({
      build: () => ({ kind: 'cancelRequest', lock, session: session?.id ?? null, requestId }),
    })
  }

  *#use(lock: LockName, token: Token, held: HeldLease): Task {
    const end = this.process.main.now() + this.#random.exponential(this.#style.holdMs)
    // `onLost: 'kill'` is meant for holders that do not react, so such a holder ignores the loss.
    const listens = held.onLost !== 'kill'
    while (this.process.main.now() < end && !(listens && held.isLost)) {
      yield* this.#pause(Math.min(50, end - this.process.main.now() + 1))
    }
    held.tokens.delete(token)
    if (held !== this.#session?.held) this.#forget(held)
    // Sometimes the holder never releases the lock, as if it had died.
    if (!this.#random.chance(0.05)) yield* this.#release(lock, token)
  }

  *#release(lock: LockName, token: Token): Task {
    yield* this.#sendWithRetries({ build: () => ({ kind: 'release', lock, token, session: null }) })
  }

  *#openSession(): Task<OpenSession | null> {
    if (this.#session?.held.isLost === true) yield* this.#closeSession()
    if (this.#session !== null || this.#isOpening) return this.#session
    this.#isOpening = true
    this.#session = yield* this.#open()
    this.#isOpening = false
    return this.#session
  }

  *#open(): Task<OpenSession | null> {
    const requestId = asRequestId(`${this.name}-session-${++this.#count}-0000000000`)
    const { ttlMs } = this.#style
    for (let attempt = 0; attempt < 4; attempt++) {
      const sentAt = this.process.clock.now()
      const name = `${this.name} opens ${++this.#count}`
      const reply = yield* this.#call({
        build: (submittedAt) => ({
          kind: 'openSession',
          supportsRevoke: false,
          requestId,
          ttlMs,
          name,
          metadata: null,
          submittedAt,
        }),
        waitMs: 0,
        timeoutMs: 3000,
      })
      const opened = outcome(reply, 'sessionOpened')
      if (opened === null) continue
      const { session: id, validForMs } = opened
      const held = this.#hold({ what: { kind: 'session', session: id }, ttlMs, sentAt, validForMs })
      return { id, held }
    }
    return null
  }

  *#closeSession(): Task {
    const session = this.#session
    if (session === null) return
    this.#session = null
    this.#forget(session.held)
    yield* this.#sendWithRetries({ build: () => ({ kind: 'closeSession', session: session.id }) })
  }

  /** Stops renewing the lease. The client no longer relies on its grants. */
  #forget(held: HeldLease): void {
    held.handle.forget()
    this.#held.delete(held)
  }

  #hold(
    lease: Pick<Parameters<ClientProcess['leaseManager']['hold']>[0], 'what' | 'ttlMs' | 'sentAt' | 'validForMs'>,
  ): HeldLease {
    const { onLost } = this.#style
    const held: HeldLease = {
      handle: this.process.leaseManager.hold({
        ...lease,
        onLost,
        lost: () => {
          held.isLost = true
          this.#counts.lost++
        },
      }),
      onLost,
      tokens: new Set(),
      isLost: false,
    }
    this.#held.add(held)
    return held
  }

  // ---- calls, on the event loop of the user

  *#sendWithRetries(call: Pick<ClientCall, 'build'>): Task {
    for (let attempt = 0; attempt < 4; attempt++) {
      const reply = yield* this.#call({ ...call, waitMs: 0, timeoutMs: 2000 })
      if (reply.kind === 'outcome') return
    }
  }

  *#call(call: Omit<ClientCall, 'node' | 'onReply'>): Task<Reply> {
    const node = this.#random.pick(this.#world.machines).id
    return yield* wait<Reply>((settle) => this.process.call({ ...call, node, onReply: settle }))
  }

  *#pause(ms: number): Task {
    yield (resume) => this.process.afterMs(ms, resume)
  }

  #newProcess(): ClientProcess {
    const process = new ClientProcess(this.#world, this.#random.fork(`process ${++this.#count}`), this.#style)
    process.onTurn = () => this.#beginTurn()
    return process
  }
}

function outcome<Kind extends 'granted' | 'sessionOpened'>(reply: Reply, kind: Kind): OutcomeOf<Kind> | null {
  if (reply.kind !== 'outcome') return null
  const { result } = reply
  return isKind(result, kind) ? result : null
}

function isKind<Kind extends Result['kind']>(result: Result, kind: Kind): result is OutcomeOf<Kind> {
  return result.kind === kind
}
