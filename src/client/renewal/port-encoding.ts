// Encodes the messages to the renewal thread. A string crosses threads faster than the structured clone of an object.
//
// Most locks are released before the thread has read their `hold`. The sender then withdraws that message instead of
// sending a `forget`, and the thread skips it. Both take the message's ticket from shared memory with one atomic
// operation, so exactly one of them gets it. The tickets play no part in waking the thread.
import type { OnLost } from '../shared/types.ts'
import type { ToRenewer } from './messages.ts'

/** The short form of the `hold` of a lock, which is the only message with a ticket. */
type LockRow = [
  id: number,
  lock: string,
  token: number,
  ttlMs: number,
  onLost: OnLost,
  monotonicMs: number,
  sinceBootMs: number | null,
  validForMs: number,
]

const ticketsMax = 4096

export class PortEncoding {
  readonly memory: SharedArrayBuffer
  /** The tickets of unread messages. A free slot has 0. */
  readonly #tickets: Int32Array

  /** The two threads pass the same memory. */
  constructor(memory = new SharedArrayBuffer(4 * ticketsMax)) {
    this.memory = memory
    this.#tickets = new Int32Array(memory)
  }

  /** Returns null if nothing needs to be sent. */
  encode(message: ToRenewer): string | null {
    if (message.kind === 'forget' && this.#swap(message.id, ticketOf(message.id), 0)) return null
    if (message.kind !== 'hold') return JSON.stringify(message)
    const { id, what, ttlMs, onLost, valid, isFixed } = message.lease
    if (what.kind !== 'lock' || isFixed === true || !this.#swap(id, 0, ticketOf(id))) return JSON.stringify(message)
    const { monotonicMs, sinceBootMs } = valid.from
    const row: LockRow = [id, what.lock, what.token, ttlMs, onLost, monotonicMs, sinceBootMs, valid.ms]
    return JSON.stringify(row)
  }

  /** A message that was withdrawn becomes the `forget` of its lease, which the renewer has never seen. */
  decode(text: string): ToRenewer {
    if (!text.startsWith('[')) return JSON.parse(text)
    const id = Number(text.slice(1, text.indexOf(',')))
    if (!this.#swap(id, ticketOf(id), 0)) return { kind: 'forget', id }
    const [, lock, token, ttlMs, onLost, monotonicMs, sinceBootMs, ms]: LockRow = JSON.parse(text)
    const valid = { from: { monotonicMs, sinceBootMs }, ms }
    return { kind: 'hold', lease: { id, what: { kind: 'lock', lock, token }, ttlMs, valid, onLost } }
  }

  /** Returns whether the lease's slot had the expected value, and was changed. */
  #swap(id: number, expected: number, next: number): boolean {
    return Atomics.compareExchange(this.#tickets, id % ticketsMax, expected, next) === expected
  }
}

function ticketOf(id: number): number {
  return (id % 2 ** 30) + 1
}
