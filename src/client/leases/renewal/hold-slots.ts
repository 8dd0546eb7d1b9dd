// Hands new locks to the renewal thread through shared memory. Most locks are released long before their first renewal,
// and a message for each would be the client's largest cost. The thread collects the slots a moment later, so it never
// sees a lock that was withdrawn in the meantime. Anything that does not fit a slot is sent as a message.
// With 64 callers, an acquire and its release cost the client 63 us of CPU time instead of 80, a gain of 22 %.
//
// A filled slot has a ticket. Withdrawing and collecting both take it with one atomic operation, so exactly one succeeds.
//
// No slot can be overlooked. The user's thread fills a slot and then sets a flag, and sends an announcement if the flag
// was clear. The renewal thread clears the flag and then reads every slot. A set flag therefore always has a collection
// ahead of it. The thread also collects before it handles a response or most messages, such as the periodic ping.
import { leftMs } from '../../runtime/clock.ts'
import type { Clock, Instant } from '../../runtime/clock.ts'
import type { LeaseToRenew, ToRenewer } from './messages.ts'

/** How long after the first slot is filled the thread collects them all. */
const collectAfterMs = 50
/** Only a lease with this share of its TTL left gets a slot, because its first renewal is due after the collection. */
const freshShare = 0.8

const slotCount = 512
const numbersPerSlot = 8
const nameBytesMax = 256
const lossActions = ['abort', 'exit', 'kill'] as const

const numbersAt = 8 * slotCount
const namesAt = numbersAt + 8 * numbersPerSlot * slotCount

export class HoldSlots {
  readonly memory: SharedArrayBuffer
  /** The ticket of each slot, or 0 if it is free. The flag follows the last ticket. */
  readonly #tickets: Int32Array
  readonly #numbers: Float64Array
  readonly #names: Buffer
  #hasMoved = false

  /** The two threads pass the same memory. */
  constructor(memory = new SharedArrayBuffer(namesAt + nameBytesMax * slotCount)) {
    this.memory = memory
    this.#tickets = new Int32Array(memory, 0, slotCount + 1)
    this.#numbers = new Float64Array(memory, numbersAt, numbersPerSlot * slotCount)
    this.#names = Buffer.from(memory, namesAt)
  }

  /** Takes a message of the user's thread. Returns the text to post, or null if nothing needs to be posted. */
  encode(message: ToRenewer, clock: Clock): string | null {
    if (message.kind === 'forget' && this.#takeTicket(message.id)) return null
    // A slot can overtake earlier messages. After `moved`, its lease would then count as one of the previous cluster.
    this.#hasMoved ||= message.kind === 'moved'
    if (message.kind !== 'hold' || this.#hasMoved) return JSON.stringify(message)
    const now = clock.now()
    if (!this.#fill(message.lease, now)) return JSON.stringify(message)
    return Atomics.exchange(this.#tickets, slotCount, 1) === 0 ? `${now.monotonicMs + collectAfterMs}` : null
  }

  /** Takes a received text that is not an announcement, and returns the messages to handle. */
  decode(text: string): ToRenewer[] {
    const message: ToRenewer = JSON.parse(text)
    // A `forget` never names a lease in a slot. Collecting for it would take short-lived locks, and cause more of them.
    return message.kind === 'forget' ? [message] : [...this.collect(), message]
  }

  /** Empties the slots, and returns their contents. */
  collect(): ToRenewer[] {
    const holds: ToRenewer[] = []
    if (Atomics.exchange(this.#tickets, slotCount, 0) === 0) return holds
    for (let slot = 0; slot < slotCount; slot++) {
      const ticket = Atomics.load(this.#tickets, slot)
      if (ticket === 0) continue
      // If the slot is withdrawn and filled again during this read, it has another ticket.
      const lease = this.#read(slot)
      if (Atomics.compareExchange(this.#tickets, slot, ticket, 0) === ticket) holds.push({ kind: 'hold', lease })
    }
    return holds
  }

  #fill({ id, what, ttlMs, onLost, valid, isFixed }: LeaseToRenew, now: Instant): boolean {
    const slot = id % slotCount
    if (what.kind !== 'lock' || isFixed === true || 2 * what.lock.length > nameBytesMax) return false
    if (leftMs(valid, now) < freshShare * ttlMs || Atomics.load(this.#tickets, slot) !== 0) return false
    const nameBytes = this.#names.write(what.lock, slot * nameBytesMax, 'utf16le')
    const { monotonicMs, sinceBootMs } = valid.from
    const row = [
      id,
      what.token,
      ttlMs,
      lossActions.indexOf(onLost),
      monotonicMs,
      sinceBootMs ?? NaN,
      valid.ms,
      nameBytes,
    ]
    this.#numbers.set(row, slot * numbersPerSlot)
    Atomics.store(this.#tickets, slot, ticketOf(id))
    return true
  }

  #read(slot: number): LeaseToRenew {
    const row = this.#numbers.subarray(slot * numbersPerSlot)
    const [id = 0, token = 0, ttlMs = 0, action = 0, monotonicMs = 0, sinceBootMs = NaN, ms = 0, nameBytes = 0] = row
    const lock = this.#names.toString('utf16le', slot * nameBytesMax, slot * nameBytesMax + nameBytes)
    const valid = { from: { monotonicMs, sinceBootMs: Number.isNaN(sinceBootMs) ? null : sinceBootMs }, ms }
    return { id, what: { kind: 'lock', lock, token }, ttlMs, valid, onLost: lossActions[action] ?? 'abort' }
  }

  #takeTicket(id: number): boolean {
    return Atomics.compareExchange(this.#tickets, id % slotCount, ticketOf(id), 0) === ticketOf(id)
  }
}

/** The monotonic time at which an announcement asks for the collection, or null if the text is another message. */
export function announcedTime(text: string): number | null {
  return text.startsWith('{') ? null : Number(text)
}

function ticketOf(id: number): number {
  return (id % 2 ** 30) + 1
}
