// A client that only listens to lock events. It moves from node to node with its cursor, even without a failure, and
// sometimes stops reading. The events that it receives are compared with the log, and the state that it derives from
// them with the lock table.
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import type { EventSink } from '../../../../src/node/events/feed.ts'
import type { Cursor, Page } from '../../../../src/node/events/page.ts'
import { eventId } from '../../../../src/service/operations/views.ts'
import { Mirror } from '../../../modules/lockfsm/mirror.ts'
import { sleep } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { Machine } from '../machines/machine.ts'
import type { ClientDeps } from './caller.ts'

type ObserverDeps = Pick<ClientDeps, 'timeline' | 'random' | 'frontend' | 'checks' | 'nodes' | 'shared' | 'identity'>

export class Observer {
  readonly #deps: ObserverDeps
  readonly #prefix: string
  readonly #mirror = new Mirror()
  #cursor: Cursor | null = null
  #cluster = ''

  constructor(deps: ObserverDeps, prefix: string) {
    this.#deps = deps
    this.#prefix = prefix
  }

  *run(): Task {
    const { timeline, random, frontend, nodes, shared, identity } = this.#deps
    while (!shared.closing) {
      const visit = { isOver: false }
      const after = this.#cursor === null ? undefined : eventId(this.#cluster, this.#cursor)
      const openStream = (cluster: string, machine: Machine): EventSink => {
        this.#cluster = cluster
        return this.#sink(machine, visit)
      }
      const request = { operation: 'listen', query: { prefix: this.#prefix, after } } as const
      const exchange = frontend.call(random.pick(nodes), request, { identity, openStream })
      yield* sleep(timeline, random.between(0, random.pick([500, 5000, 20_000])))
      visit.isOver = true
      exchange.hangUp()
    }
  }

  #sink({ node }: Machine, visit: { readonly isOver: boolean }): EventSink {
    const { timeline, random } = this.#deps
    let readsAt = 0
    return {
      get isFull() {
        return timeline.now < readsAt
      },
      whenDrained: (drained) => timeline.at(readsAt, drained),
      send: (page) => {
        const table = node?.replica?.table
        if (visit.isOver || table === undefined) return
        if (random.chance(0.03)) readsAt = timeline.now + random.between(0, 15_000)
        this.#take(page, table)
      },
      end: () => {},
    }
  }

  #take(page: Page, lock: LockState): void {
    const { timeline, checks } = this.#deps
    for (const item of page) {
      const from = this.#cursor
      this.#cursor = item.cursor
      // Check after this turn, when the reference table has applied everything that the member has.
      timeline.after(0, () => checks.events.sent(this.#prefix, from, item))
      this.#mirror.take(item.event)
      if (item.event.type === 'synced') this.#mirror.check(lock, this.#prefix)
    }
  }
}
