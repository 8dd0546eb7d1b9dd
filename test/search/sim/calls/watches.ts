// Programs that watch locks with the real client while their streams break (C28). Between two IDs, a watch must yield exactly the
// events of the log, and at each ID it must know exactly the holders and waiters.
import { assert } from '../../../../src/base/assert.ts'
import type { LockClient } from '../../../../src/client/lock-client.ts'
import type { WatchEvent, WatchTarget } from '../../../../src/client/types/events.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import type { Holder } from './holder.ts'

interface Change {
  readonly type: WatchEvent['type']
  readonly lock: string
  readonly sequence: number
}

const endingTypes: readonly Change['type'][] = ['left', 'released', 'expired', 'broken', 'rested']

export class EventLog {
  /** The events of each entry, by its index. */
  readonly #entries: (readonly Change[])[] = []
  readonly #followed = new WeakSet<Replica>()

  /** A replica has no hook for applied entries, but it passes each one to its compaction. */
  follow(replica: Replica): void {
    if (this.#followed.has(replica)) return
    this.#followed.add(replica)
    const applied = replica.compaction.applied.bind(replica.compaction)
    replica.compaction.applied = (entry) => {
      this.#entries[entry.index] ??= replica.table.events.map(({ type, lock, sequence }) => ({ type, lock, sequence }))
      applied(entry)
    }
  }

  /** All events of the target, up to the one with this ID. */
  upTo(id: string, target: WatchTarget): readonly Change[] {
    const [, index = 0, count] = id.split('.').map(Number)
    return [...this.#entries.slice(0, index).flat(), ...(this.#entries[index] ?? []).slice(0, count)].filter(
      ({ lock }) => (typeof target === 'string' ? lock === target : lock.startsWith(target.prefix)),
    )
  }
}

/** Watches one target a few times in a row. Each watch resumes after the last event of the one before. */
export async function watchLocks(client: LockClient, holder: Holder, log: EventLog): Promise<void> {
  const { random } = holder
  const target = random.pick([holder.lock(), { prefix: 'lock' }, { prefix: '' }])
  let after: string | null = null
  let received: Change[] = []
  for (let left = random.whole(1, 3); left > 0; left--) {
    const events: AsyncIterable<WatchEvent> = client.watch(target, { after, signal: holder.stopSignal() })
    for await (const event of events) {
      const { id, type } = event
      const changes = changesIn(event)
      if (type === 'reset') received = []
      received.push(...changes)
      assert(id !== null || after === null || type === 'reset', () => `C28: a watch yields ${type} without an ID`)
      if (id !== null) {
        const logged = log.upTo(id, target)
        const expected = after === null ? null : [...log.upTo(after, target), ...changes]
        assert(
          expected === null || JSON.stringify(expected) === JSON.stringify(logged),
          () => `C28: a watch skips or repeats events: after ${after}, it yields ${JSON.stringify(event)}`,
        )
        const known = requestsAfter(received)
        const live = requestsAfter(logged)
        assert(known === live, () => `C28: at ${id}, a watch knows the requests [${known}] instead of [${live}]`)
      }
      after = id
      if (random.chance(0.05)) await holder.sleep(random.exponential(200))
    }
  }
}

function changesIn(event: WatchEvent): readonly Change[] {
  if (!('lock' in event)) return []
  const { sequence } = 'holder' in event ? event.holder : event.waiter
  return [{ type: event.type, lock: event.lock, sequence }]
}

function requestsAfter(changes: readonly Change[]): string {
  const latest = new Map(changes.map(({ type, lock, sequence }) => [`${sequence} of ${lock}`, type]))
  return [...latest]
    .flatMap(([request, type]) => (endingTypes.includes(type) ? [] : request))
    .toSorted()
    .join(', ')
}
