// Finds out whether a partition is paused before it moves. A paused lock gets no new holder, so giving it up would stop
// its work until the resume. Pauses cause no events, so a member reads them, but only when a move is due.
import { isInScope, scopeOfPause } from '../../../base/name-scope.ts'
import type { ClientContext } from '../../leases/context.ts'
import type { Timer } from '../../runtime/clock.ts'
import { categoryOf } from '../../types/errors.ts'
import type { Pause } from '../../types/status.ts'
import type { StopSignal } from '../../runtime/stop-signal.ts'

/** How often the pauses are read while one prevents a move. */
const pollMs = 1000

export interface PauseCheckDeps {
  readonly context: ClientContext
  readonly signal: StopSignal
  /** Called after each read. Only during this call does `allowsMove` return true. */
  readonly onRead: () => void
}

export class PauseCheck {
  readonly #deps: PauseCheckDeps
  #pauses: readonly Pause[] = []
  #state: 'outdated' | 'reading' | 'current' = 'outdated'
  #poll: Timer | null = null

  constructor(deps: PauseCheckDeps) {
    this.#deps = deps
  }

  /** Whether the lock is known not to be paused. If not, ask again in `onRead`, which will follow. */
  allowsMove(lock: string): boolean {
    if (this.#pauses.some((pause) => isInScope(scopeOfPause(pause), lock))) {
      this.#poll ??= this.#deps.context.environment.setTimer(pollMs, () => void this.#read())
      return false
    }
    if (this.#state === 'current') return true
    void this.#read()
    return false
  }

  stop(): void {
    this.#poll?.cancel()
    this.#poll = null
  }

  async #read(): Promise<void> {
    const { context, signal, onRead } = this.#deps
    this.stop()
    if (this.#state === 'reading') return
    this.#state = 'reading'
    // A failed read must not prevent rebalancing.
    const fallback = (error: unknown): readonly Pause[] => (categoryOf(error) === 'outage' ? this.#pauses : [])
    this.#pauses = await context.operations.pauses({ signal }).catch(fallback)
    this.#state = 'current'
    onRead()
    this.#state = 'outdated'
  }
}
