// Checks that a read returns the true state at its log index, and that this index is at least that of every response
// received before the read began (S6). It records each lock's holder and queue length after every entry, and which grants
// and sessions are live.
import { assert } from '../../../../src/base/assert.ts'
import type { Index, LockName, SessionId, Token } from '../../../../src/base/ids.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { hasRequestEnded, hasSessionEnded } from '../../../../src/lockfsm/state/deadlines.ts'

export interface LockSummary {
  readonly token: Token | null
  readonly queueLength: number
}

const idle: LockSummary = { token: null, queueLength: 0 }

export class ReadChecks {
  readonly #history = new Map<LockName, { readonly index: Index; readonly facts: LockSummary }[]>()
  /** The live grants and sessions after each entry. */
  readonly #live = new Map<number, readonly (Token | SessionId)[]>()

  applied(state: LockState, index: Index): void {
    const grants = [...state.locks.values()].flatMap(holdersIn).filter((grant) => !hasRequestEnded(grant, state.time))
    const sessions = [...state.sessions.values()].filter((session) => !hasSessionEnded(session, state.time))
    this.#live.set(index, [...grants.flatMap(({ token }) => token ?? []), ...sessions.map(({ id }) => id)])
    for (const lock of new Set([...this.#history.keys(), ...state.locks.keys()])) {
      const facts = summaryOf(state, lock)
      const history = this.#history.get(lock) ?? []
      if (isSame(history.at(-1)?.facts ?? idle, facts)) continue
      history.push({ index, facts })
      this.#history.set(lock, history)
    }
  }

  /**
   * Checks a read that returned `facts` at applied index `index`. `after` is the highest index that a client had seen
   * before the read began.
   */
  checkRead(read: { lock: LockName; index: number; after: number; facts: LockSummary }): void {
    const { lock, index, after, facts } = read
    assert(index >= after, () => `S6: a read saw entry ${index}, but ${after} was answered before`)
    const history = this.#history.get(lock) ?? []
    const then = history.findLast((change) => change.index <= index)?.facts ?? idle
    assert(
      isSame(then, facts),
      () => `S6: ${lock} at entry ${index}: read ${textOf(facts)}, but it was ${textOf(then)}`,
    )
  }

  /** Checks a complete list of the locks. */
  checkLocks(index: number, listed: readonly (Parameters<typeof summaryOfView>[0] & { lock: LockName })[]): void {
    for (const lock of new Set([...this.#history.keys(), ...listed.map((each) => each.lock)])) {
      const view = listed.find((each) => each.lock === lock)
      this.checkRead({ lock, index, after: index, facts: view === undefined ? idle : summaryOfView(view) })
    }
  }

  /** Checks a complete list of the sessions. */
  checkSessions(index: number, listed: readonly { readonly session: SessionId }[]): void {
    const ids = listed.map(({ session }) => session)
    const live = (this.#live.get(index) ?? []).filter((id) => typeof id === 'string')
    for (const id of [...ids, ...live]) this.checkIsLive(id, index, ids.includes(id))
  }

  checkIsLive(id: Token | SessionId, index: number, isReadAsLive: boolean): void {
    const isLive = this.#live.get(index)?.includes(id) === true
    assert(
      isLive === isReadAsLive,
      () => `S6: at entry ${index}, ${id} is wrongly read as ${isLive ? 'ended' : 'live'}`,
    )
  }
}

export function summaryOf(state: LockState, lock: LockName): LockSummary {
  return summaryOfView(viewLock(state, lock))
}

export function summaryOfView(view: { holders: readonly { token: Token }[]; queueLength: number }): LockSummary {
  const { holders, queueLength } = view
  return { token: holders[0]?.token ?? null, queueLength }
}

function isSame(a: LockSummary, b: LockSummary): boolean {
  return a.token === b.token && a.queueLength === b.queueLength
}

function textOf({ token, queueLength }: LockSummary): string {
  return `token ${token} and ${queueLength} waiting`
}
