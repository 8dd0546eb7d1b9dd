// Implements `view`, which mirrors the holders of a lock or prefix from the events of one watch. It hides cooldowns,
// waiters, resumption and resets: the state that follows a reset is collected aside, and only its differences are reported.
import { isDeepStrictEqual } from 'node:util'
import type { ClientContext } from '../leases/context.ts'
import { report, runGuarded } from '../runtime/report.ts'
import { listenTo, Stopper } from '../runtime/stop-signal.ts'
import { closed, HoldfastError } from '../types/errors.ts'
import type { HolderEvent, WatchEvent, WatchTarget } from '../types/events.ts'
import type { HolderChange, HolderView, ViewChange, ViewedHolder, ViewOptions } from '../types/groups.ts'
import { subscribe } from './watch.ts'

/** Holders by the result of `keyOf`. */
type Holders = Map<string, ViewedHolder>

export class LiveView implements HolderView {
  readonly closed: Promise<void>
  readonly #subject: string
  readonly #onChange: ViewOptions['onChange']
  readonly #stopper = new Stopper()
  readonly #opened = Promise.withResolvers<void>()
  #state: 'opening' | 'synced' | 'stale' = 'opening'
  #holders: Holders = new Map()
  /** The state since the latest reset; null unless it is being collected. */
  #replacement: Holders | null = null
  /** The result of `holders`, until the next change. */
  #snapshot: readonly ViewedHolder[] | null = null

  /** Resolves after the first `synced`, so that a view never starts as an empty group. */
  static async open(context: ClientContext, watched: WatchTarget, options: ViewOptions): Promise<HolderView> {
    const view = new LiveView(context, watched, options)
    const { timeoutMs = Infinity } = options
    const timer = timeoutMs === Infinity ? null : context.environment.setTimer(timeoutMs, () => view.#giveUp())
    await view.#opened.promise.finally(() => timer?.cancel())
    return view
  }

  private constructor(context: ClientContext, watched: WatchTarget, { signal, onChange }: ViewOptions) {
    this.#subject = `the view of ${typeof watched === 'string' ? `lock ${watched}` : `prefix ${watched.prefix}`}`
    this.#onChange = onChange
    this.closed = context.scope.run(signal, async (canceled) => {
      listenTo(canceled, () => this.#stopper.stop())
      await this.#follow(context, watched)
      // The scope replaces this error with the reason of the cancellation.
      if (this.#state === 'opening') throw closed(this.#subject)
    })
    this.closed.catch((error: unknown) => this.#onFailure(error))
  }

  get isSynced(): boolean {
    return this.#state === 'synced' && !this.#stopper.aborted
  }

  holders(): readonly ViewedHolder[] {
    return (this.#snapshot ??= Object.freeze([...this.#holders.values()].sort(byLockAndToken)))
  }

  async close(): Promise<void> {
    this.#stopper.stop()
    await this.closed.catch(() => {})
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #follow(context: ClientContext, watched: WatchTarget): Promise<void> {
    const signal = this.#stopper
    for await (const batch of subscribe(context, { watched, signal, onDisconnect: () => this.#markStale() })) {
      for (const event of batch) if (!signal.aborted) this.#apply(event)
    }
  }

  #giveUp(): void {
    if (this.#state !== 'opening') return
    const message = `unreachable: no node sent the holders for ${this.#subject} within timeoutMs`
    this.#opened.reject(new HoldfastError('unreachable', message))
    this.#stopper.stop()
  }

  #onFailure(error: unknown): void {
    if (this.#state === 'opening') return this.#opened.reject(error)
    this.#markStale()
    report(`${this.#subject} has ended, and keeps its last holders`, error)
  }

  #apply(event: WatchEvent): void {
    if (event.type === 'reset') {
      this.#replacement = new Map()
      this.#markStale()
    } else if (event.type === 'synced') {
      if (this.#replacement !== null) this.#replaceHolders(this.#replacement)
      this.#markSynced()
    } else if ('holder' in event && event.holder.mode !== 'resting') {
      const change = applyEvent(this.#replacement ?? this.#holders, event)
      if (change === null || this.#replacement !== null) return
      this.#snapshot = null
      this.#notify(change)
    }
  }

  /** The listener sees the complete new state from its first call on. */
  #replaceHolders(replacement: Holders): void {
    const before = this.#holders
    this.#holders = replacement
    this.#replacement = null
    // Removals come first, so that a listener that keys members by their lock name ends up with the new holder.
    const changes: HolderChange[] = []
    for (const [key, holder] of before) if (!replacement.has(key)) changes.push({ type: 'removed', holder })
    for (const [key, holder] of replacement) {
      const change = changeBetween(before.get(key), holder)
      if (change !== null) changes.push(change)
    }
    if (changes.length > 0) this.#snapshot = null
    for (const change of changes) this.#notify(change)
  }

  #markSynced(): void {
    if (this.#state === 'synced') return
    this.#state = 'synced'
    this.#notify({ type: 'synced' })
    this.#opened.resolve()
  }

  #markStale(): void {
    if (this.#state !== 'synced') return
    this.#state = 'stale'
    this.#notify({ type: 'stale' })
  }

  #notify(change: ViewChange): void {
    if (this.#stopper.aborted) return
    void runGuarded(
      () => this.#onChange?.(change, this),
      (error) => report(`onChange of ${this.#subject} failed`, error),
    )
  }
}

/** Returns what the event has changed, or null if nothing. */
function applyEvent(holders: Holders, event: HolderEvent): HolderChange | null {
  const key = keyOf(event)
  const before = holders.get(key)
  if (event.endedBy !== undefined) {
    holders.delete(key)
    return before === undefined ? null : { type: 'removed', holder: before }
  }
  const { token, owner, session, metadata, revoked = false } = event.holder
  const holder = freezeDeeply({ lock: event.lock, token, owner, session, metadata, revoked })
  const change = changeBetween(before, holder)
  if (change !== null) holders.set(key, holder)
  return change
}

function changeBetween(before: ViewedHolder | undefined, holder: ViewedHolder): HolderChange | null {
  if (before === undefined) return { type: 'added', holder }
  return isDeepStrictEqual(before, holder) ? null : { type: 'changed', holder }
}

function keyOf({ lock, holder }: HolderEvent): string {
  return `${holder.token} ${lock}`
}

function byLockAndToken(a: ViewedHolder, b: ViewedHolder): number {
  if (a.lock === b.lock) return a.token - b.token
  return a.lock < b.lock ? -1 : 1
}

function freezeDeeply<Value>(value: Value): Value {
  if (typeof value === 'object' && value !== null) Object.values(value).forEach(freezeDeeply)
  return Object.freeze(value)
}
