// Tracks the leader by polling every member several times a second. If several claim to be leader, the highest term
// wins.
import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterNode, ClusterView } from '../../support/processes/process-cluster.ts'
import type { Span, Timeline } from './timeline.ts'

const askEveryMs = 150

/** The timeline lane that shows the periods of leadership. */
export const leaderLane = 'leader'

export class LeaderWatch implements AsyncDisposable {
  /** The last known leader. */
  leader: string | null = null
  readonly #timeline: Timeline
  readonly #views = new Map<string, ClusterView>()
  readonly #asking: Promise<unknown>
  #present: { readonly key: string; readonly span: Span } | null = null
  #isOver = false

  constructor(nodes: readonly ClusterNode[], timeline: Timeline) {
    this.#timeline = timeline
    this.#asking = Promise.all(nodes.map((node) => this.#ask(node)))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    await this.#asking
    this.#end()
  }

  async #ask(node: ClusterNode): Promise<void> {
    while (!this.#isOver) {
      const view = await node.view()
      if (view === null) this.#views.delete(node.id)
      else this.#views.set(node.id, view)
      this.#look()
      await pause(askEveryMs)
    }
  }

  #look(): void {
    const [first] = [...this.#views.values()]
      .filter(({ self, leader }) => self === leader)
      .toSorted((a, b) => b.term - a.term)
    const key = first === undefined ? null : `${first.self} in term ${first.term}`
    if (key === (this.#present?.key ?? null)) return
    this.#end()
    if (first === undefined || key === null) return
    this.leader = first.self
    this.#present = { key, span: this.#timeline.begin(leaderLane, first.self) }
  }

  #end(): void {
    if (this.#present !== null) this.#timeline.end(this.#present.span)
    this.#present = null
  }
}
