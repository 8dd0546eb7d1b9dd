// Test fixtures: a lock table with an event feed on a manual clock, and listeners that record what they are sent.
import { asIndex } from '../../../../src/base/ids.ts'
import { replaceState, fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { EventFeed } from '../../../../src/node/events/feed.ts'
import type { EventSink } from '../../../../src/node/events/feed.ts'
import { EventHistory } from '../../../../src/node/events/history.ts'
import type { Cursor, Page } from '../../../../src/node/events/page.ts'
import type { Subscription } from '../../../../src/node/events/reader.ts'
import { Mirror } from '../../lockfsm/mirror.ts'
import { Table } from '../../lockfsm/table.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'

export class FeedHarness extends Table {
  readonly host = new ManualHost()
  readonly feed: EventFeed
  readonly fitness = { canStreamEvents: true }
  index = 0

  constructor(eventsMax?: number) {
    super()
    const history = new EventHistory(asIndex(0), eventsMax)
    this.feed = new EventFeed({ host: this.host, table: this.state, history, fitness: this.fitness })
  }

  override entry(time: number | null, commands: readonly NumberedCommand[]) {
    const outcomes = super.entry(time, commands)
    this.feed.applied(asIndex(++this.index))
    return outcomes
  }

  /** Applies an entry as if it had arrived in a snapshot. */
  install(time: number | null, commands: readonly NumberedCommand[]) {
    const outcomes = super.entry(time, commands)
    replaceState(this.state, fromRecords([...toRecords(this.state)], this.state.limits))
    this.feed.installed(asIndex(++this.index))
    return outcomes
  }

  listen(subscription: Partial<Subscription> = {}, listener = new TestListener()): TestListener {
    listener.leave = this.feed.listen(
      { selection: { prefix: '' }, after: null, withState: true, ...subscription },
      listener,
    )
    this.host.settle()
    return listener
  }
}

export class TestListener implements EventSink {
  readonly mirror = new Mirror()
  readonly pages: Page[] = []
  cursor: Cursor | null = null
  hasEnded = false
  leave = (): void => {}
  /** How many more pages the listener accepts before it is full. */
  capacity: number
  #drained: (() => void)[] = []

  constructor(room = Infinity) {
    this.capacity = room
  }

  get isFull(): boolean {
    return this.capacity <= 0
  }

  whenDrained(drained: () => void): void {
    this.#drained.push(drained)
  }

  read(pages = Infinity): void {
    this.capacity = pages
    for (const drained of this.#drained.splice(0)) drained()
  }

  send(page: Page): void {
    this.capacity--
    this.pages.push(page)
    for (const { cursor, event } of page) {
      this.cursor = cursor
      this.mirror.take(event)
    }
  }

  end(): void {
    this.hasEnded = true
  }

  /** Returns the events received since the last call. */
  takeEvents(): string[] {
    const events = this.pages.splice(0).flatMap((page) => page.map(({ event }) => event))
    return events.map((event) => {
      if ('lock' in event) return `${event.type} ${event.lock}`
      return event.type === 'dropped' ? `dropped ${event.reason}` : event.type
    })
  }
}
