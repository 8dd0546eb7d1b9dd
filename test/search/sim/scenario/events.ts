// Schedules and records a simulation's events: its faults and client jobs, each with a unique name. Normally they are
// drawn from the seed as the simulation runs. With a plan, which is all or part of such a record, only the planned
// events happen. An event's details are drawn from its name, so they do not depend on other events.
import type { Task } from '../engine/task.ts'
import type { Timeline } from '../engine/timeline.ts'

/** The start time of each event by name, in virtual milliseconds. */
export type Events = Readonly<Record<string, number>>

export interface NextEvent {
  readonly what: string
  readonly afterMs: number
}

/** A source of events that happen one after the other, each with its own name. */
export interface EventSource {
  /** The prefix of the names of its events. */
  readonly name: string
  /** Draws the next event; not called if there is a plan. */
  draw(): NextEvent
}

type Event = readonly [what: string, at: number]

export class EventSchedule {
  readonly #timeline: Timeline
  readonly #planned: Events | null
  readonly #happened: Record<string, number> = {}

  /** If `planned` is null, all events are drawn from the seed. */
  constructor(timeline: Timeline, planned: Events | null) {
    this.#timeline = timeline
    this.#planned = planned
  }

  /** The events that have begun so far. */
  get happened(): Events {
    return this.#happened
  }

  /** Whether an event that is due now should happen: without a plan always, otherwise only if the plan has it. */
  happens(event: string): boolean {
    if (this.#planned !== null && !(event in this.#planned)) return false
    this.#happened[event] = this.#timeline.now
    return true
  }

  /** Runs each event at its time, or when the previous one has finished. `act` returns whether to continue. */
  *follow({ name, draw }: EventSource, act: (what: string) => Task<boolean> | boolean): Task {
    for (const [what, at] of this.#planned === null ? this.#drawn(draw) : eventsOf(this.#planned, name)) {
      yield (resume) => this.#timeline.at(at, resume)
      this.#happened[`${name} ${what}`] = this.#timeline.now
      const goesOn = act(what)
      if (!(typeof goesOn === 'boolean' ? goesOn : yield* goesOn)) return
    }
  }

  *#drawn(draw: EventSource['draw']): Generator<Event> {
    for (;;) {
      const { what, afterMs } = draw()
      yield [what, this.#timeline.now + afterMs]
    }
  }
}

function eventsOf(planned: Events, name: string): readonly Event[] {
  const own = Object.entries(planned).filter(([event]) => event.startsWith(`${name} `))
  return own.map(([event, at]) => [event.slice(name.length + 1), at])
}
