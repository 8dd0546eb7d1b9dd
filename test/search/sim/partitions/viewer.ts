// A program that follows the holders of all locks with the real client's `view`, as a router follows its workers. It records
// which holders have left its view, and when. The client is asynchronous, so it gets its turn between two ticks.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { LockClient } from '../../../../src/client/lock-client.ts'
import type { HolderView } from '../../../../src/client/types/groups.ts'
import type { Holding, Removal } from './history.ts'
import type { Recorder } from './recorder.ts'
import { ViewerEnvironment } from './viewer-environment.ts'

export class Viewer {
  readonly removals: Removal[] = []
  /** Whether the view has been stale while it listed a holder. */
  hasKeptHolders = false
  readonly #recorder: Recorder
  readonly #environment: ViewerEnvironment
  /** Null until the view reports its first change. */
  #view: HolderView | null = null
  #holders: readonly Holding[] = []
  #failure: { readonly error: unknown } | null = null

  constructor(recorder: Recorder, options: { seed: number }) {
    this.#recorder = recorder
    this.#environment = new ViewerEnvironment(recorder, options)
  }

  get isSynced(): boolean {
    return this.#view?.isSynced === true
  }

  /** Whether a response or a timer waits for the client. */
  get isDue(): boolean {
    return this.#environment.hasDueTask
  }

  get holders(): readonly Holding[] {
    return this.#holders
  }

  async open(): Promise<void> {
    const options = { endpoints: ['http://127.0.0.1:7101'], onTrouble: () => {} }
    const client = new LockClient(options, this.#environment)
    client
      .view({ prefix: '' }, { onChange: (_, view) => this.#onChange(view) })
      .catch((error: unknown) => (this.#failure = { error }))
    await nextTurn()
  }

  /** Breaks the view's connection, and leads its next one to this node. */
  moveTo(node: NodeId): void {
    this.#environment.moveTo(node)
  }

  /** Lets the client handle what has arrived, and fires its timers. */
  async act(): Promise<void> {
    this.#environment.runDueTasks()
    await nextTurn()
    assert(this.#failure === null, () => `the view does not open: ${String(this.#failure?.error)}`)
    // A holder can also vanish without a call of the listener.
    this.#recordRemovals()
    if (!this.isSynced && this.#holders.length > 0) this.hasKeptHolders = true
  }

  #onChange(view: HolderView): void {
    this.#view = view
    this.#recordRemovals()
  }

  #recordRemovals(): void {
    const holders = this.#view?.holders() ?? []
    for (const { lock, token } of this.#holders) {
      if (holders.some((holder) => holder.lock === lock && holder.token === token)) continue
      this.removals.push({ lock, token, at: this.#recorder.now, cause: this.#causeOfRemoval(token) })
    }
    this.#holders = holders
  }

  /** A view does not say why a holder has left, but the events of its stream do. */
  #causeOfRemoval(token: number): Removal['cause'] {
    for (const event of this.#environment.latestEvents) {
      if (event.type === 'reset') return 'reset'
      if ('holder' in event && event.holder.token === token && event.endedBy !== null) return event.endedBy
    }
    return 'unknown'
  }
}
