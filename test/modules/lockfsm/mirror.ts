// A watcher's copy of the holders and waiters, built only from events. It throws on an event that is impossible after
// the earlier ones, and can be compared with the lock table.
import { eventOf } from '../../../src/lockfsm/rules/events.ts'
import { holdersIn } from '../../../src/lockfsm/rules/holders.ts'
import type { LockEvent } from '../../../src/lockfsm/state/event.ts'
import type { LockState, Request } from '../../../src/lockfsm/state/state.ts'
import type { Notice } from '../../../src/node/events/page.ts'

type Phase = 'absent' | 'waits' | 'holds'

const steps: Readonly<Record<LockEvent['type'], readonly [from: readonly Phase[], to: Phase]>> = {
  queued: [['absent'], 'waits'],
  left: [['waits'], 'absent'],
  granted: [['absent', 'waits'], 'holds'],
  changed: [['holds'], 'holds'],
  revoked: [['holds'], 'holds'],
  released: [['holds'], 'absent'],
  expired: [['holds'], 'absent'],
  broken: [['holds'], 'absent'],
  resting: [['absent'], 'holds'],
  rested: [['holds'], 'absent'],
  held: [[], 'holds'],
  waiting: [[], 'waits'],
}

/** The events of the last applied entry. */
export const eventsOf = (state: LockState): readonly LockEvent[] => state.events.map(eventOf)

export class Mirror {
  readonly #requests = new Map<string, string>()
  #isWhole = true

  /** Starts from the current state of the table. */
  static of(state: LockState, prefix = ''): Mirror {
    const mirror = new Mirror()
    const isShown = ({ reclaimAt }: Request) => reclaimAt === null || state.version < 11
    for (const lock of state.locks.values()) {
      if (!lock.name.startsWith(prefix)) continue
      for (const { sequence } of lock.queue) mirror.#requests.set(`${lock.name} ${sequence}`, 'waits')
      for (const { sequence, token, options, metadata } of holdersIn(lock).filter(isShown))
        mirror.#requests.set(
          `${lock.name} ${sequence}`,
          holding({ token, fence: options.fence, metadata, revoked: options.revocation !== null }),
        )
    }
    return mirror
  }

  take(event: LockEvent | Notice): void {
    if (event.type === 'reset') this.#requests.clear()
    if (event.type === 'reset' || event.type === 'synced') this.#isWhole = event.type === 'synced'
    if (!('lock' in event)) return
    const key = `${event.lock} ${'holder' in event ? event.holder.sequence : event.waiter.sequence}`
    const [from, to] = steps[event.type]
    const before = this.#requests.get(key) ?? 'absent'
    if (this.#isWhole && !from.some((phase) => before.startsWith(phase)))
      throw new Error(`the event ${event.type} is of request ${key}, of which the observer knows: ${before}`)
    if (to === 'absent') this.#requests.delete(key)
    else this.#requests.set(key, 'holder' in event ? holding(event.holder) : to)
  }

  /** Consumes the events of the entry that was just applied, which must account for all of its changes. */
  follow(state: LockState): void {
    for (const event of eventsOf(state)) this.take(event)
    this.check(state)
  }

  /** Throws unless the mirror has exactly the table's holders and waiters. */
  check(state: LockState, prefix = ''): void {
    const truth = Mirror.of(state, prefix).#requests
    for (const key of [...truth.keys(), ...this.#requests.keys()]) {
      const is = truth.get(key) ?? 'absent'
      const seems = this.#requests.get(key) ?? 'absent'
      if (is !== seems) throw new Error(`request ${key} in the table: ${is}; by the events: ${seems}`)
    }
  }
}

function holding(grant: {
  token: number | null
  fence?: number | null
  metadata: string | null
  revoked?: boolean
}): string {
  return `holds with token ${grant.token}, fence ${grant.fence ?? null}, metadata ${grant.metadata}${grant.revoked === true ? ', revoked' : ''}`
}
