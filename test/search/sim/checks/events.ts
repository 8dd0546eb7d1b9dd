// Checks lock events (C28). Replaying the reference table's events must reproduce that table. A listener must receive
// exactly those events, in order and with the right cursors, whichever members it connects to.
import { assert } from '../../../../src/base/assert.ts'
import type { LockEvent } from '../../../../src/lockfsm/state/event.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import type { Cursor, PageItem } from '../../../../src/node/events/page.ts'
import { eventsOf, Mirror } from '../../../modules/lockfsm/mirror.ts'
import { isSameData } from '../../../support/same-data.ts'

export class EventChecks {
  readonly mirror = new Mirror()
  readonly #byIndex = new Map<number, readonly LockEvent[]>()

  /** Called after the reference table has applied the entry at `index`. */
  applied(state: LockState, index: number): void {
    const events = eventsOf(state)
    this.#byIndex.set(index, events)
    for (const event of events) this.mirror.take(event)
  }

  /** Checks the next item sent to a listener on `prefix`, whose previous item had the cursor `from`. */
  sent(prefix: string, from: Cursor | null, { cursor: to, event }: PageItem): void {
    if (from === null) return
    if (to === null) return assert(event.type === 'reset', () => `C28: ${event.type} has no cursor`)
    const way = (): string => `from ${from.index}.${from.number} to ${to.index}.${to.number}`
    assert((to.index - from.index || to.number - from.number) >= 0, () => `C28: a listener goes back ${way()}`)
    const due: LockEvent[] = []
    for (let index = from.index; index <= to.index; index++) {
      const events = this.#byIndex.get(index) ?? []
      const between = events.slice(index === from.index ? from.number : 0, index === to.index ? to.number : undefined)
      due.push(...between.filter(({ lock }) => lock.startsWith(prefix)))
    }
    assert(
      isSameData(due, 'lock' in event ? [event] : []),
      () => `C28: ${way()} a listener is sent ${JSON.stringify(event)} for ${JSON.stringify(due)}`,
    )
  }
}
