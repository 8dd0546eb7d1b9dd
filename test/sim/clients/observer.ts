// A client that only listens to lock events. It moves from node to node with its cursor, even without a failure, and
// sometimes stops reading. The events that it receives are compared with the log, and the state that it derives from
// them with the lock table.
import { assert } from '../../../src/base/assert.ts'
import type { Cursor, Page } from '../../../src/node/events/page.ts'
import type { Replica } from '../../../src/node/replica.ts'
import { Mirror } from '../../lockfsm/mirror.ts'
import { sleep } from '../engine/task.ts'
import type { Task } from '../engine/task.ts'
import type { ClientDeps } from './caller.ts'

type ObserverDeps = Pick<ClientDeps, 'timeline' | 'random' | 'frontend' | 'checks' | 'nodes' | 'shared'>

export class Observer {
  readonly #deps: ObserverDeps
  readonly #prefix: string
  readonly #mirror = new Mirror()
  #cursor: Cursor | null = null

  constructor(deps: ObserverDeps, prefix: string) {
    this.#deps = deps
    this.#prefix = prefix
  }

  *run(): Task {
    const { timeline, random, frontend, nodes, shared } = this.#deps
    while (!shared.closing) {
      const stay = { isOver: false, leave: (): void => {} }
      const evaluate = (replica: Replica): void => {
        if (!stay.isOver) stay.leave = this.#listen(replica)
      }
      frontend.read(random.pick(nodes), { evaluate, reply: () => {} })
      yield* sleep(timeline, random.between(0, random.pick([500, 5000, 20_000])))
      stay.isOver = true
      stay.leave()
    }
  }

  #listen(replica: Replica): () => void {
    const { timeline, random } = this.#deps
    const after = this.#cursor
    assert(after === null || replica.events.isValidCursor(after), 'C28: a member refuses the cursor of another')
    let readsAt = 0
    return replica.events.listen(
      { selection: { prefix: this.#prefix }, after, withState: true },
      {
        get isFull() {
          return timeline.now < readsAt
        },
        whenDrained: (drained) => timeline.at(readsAt, drained),
        send: (page) => {
          if (random.chance(0.03)) readsAt = timeline.now + random.between(0, 15_000)
          this.#take(page, replica)
        },
        end: () => {},
      },
    )
  }

  #take(page: Page, { lock }: Replica): void {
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
