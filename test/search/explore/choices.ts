// Enumerates the transitions that are enabled in a cluster state. A choice is encoded as 3 × the move's number
// (moves.ts) + the position of the affected member. Choices that depend on only one slot are cached per slot.
import type { Ring } from './ring.ts'
import { Interned } from './interned.ts'
import type { Budget } from './ledger.ts'
import { moveBy, movesOf, ownEvents } from './moves.ts'
import type { Move, RaftBounds } from './moves.ts'
import { diskEvents, viewOf } from './disk-moves.ts'
import type { DiskView } from './disk-moves.ts'
import type { Row } from './rows.ts'

export class Choices {
  readonly #ring: Ring
  readonly #bounds: RaftBounds
  readonly #moves = new Interned<Move>()
  /** Cached choices by slot, member and message, computed as if the member were at position 0. */
  readonly #ofSlot: (readonly number[])[] = []
  readonly #ofMember: (readonly number[])[] = []
  readonly #ofMessage: (readonly number[])[] = []
  readonly #diskViews: DiskView[] = []
  readonly #found: number[] = []

  constructor(ring: Ring, bounds: RaftBounds) {
    this.#ring = ring
    this.#bounds = bounds
  }

  moveOf(choice: number): Move {
    return this.#moves.at(Math.floor(choice / 3))
  }

  /** Returns the enabled choices. The array is reused by the next call. */
  in(state: Row, left: Budget): readonly number[] {
    const found = this.#found
    found.length = 0
    for (let place = 0; place < 3; place++) {
      for (const choice of this.#choicesOf(state[place] ?? 0)) {
        const { expense, isLate, said } = this.moveOf(choice)
        if (expense !== null && left[expense] === 0) continue
        const distance = choice % 3
        const to = (place + distance) % 3
        if (!isLate || this.#ring.isSticky(state[to] ?? 0, said)) found.push(choice - distance + to)
      }
    }
    if (this.#bounds.disks > 0) this.#findDisks(state, left)
    return found
  }

  #choicesOf(slot: number): readonly number[] {
    const known = this.#ofSlot[slot]
    if (known !== undefined) return known
    const { member, inFlight } = this.#ring.slots.at(slot)
    const choices = [...this.#ownChoices(member)]
    inFlight.forEach((events, side) => {
      const reach = this.#bounds.network === 'fifo' ? events.slice(0, 1) : new Set(events)
      for (const said of reach) choices.push(...this.#messageChoices(said).map((choice) => choice + side + 1))
    })
    this.#ofSlot[slot] = choices
    return choices
  }

  #ownChoices(member: number): readonly number[] {
    const events = (): readonly Move[] =>
      ownEvents(this.#ring.members.at(member), this.#bounds).map((event) => moveBy(this.#ring, event))
    return (this.#ofMember[member] ??= events().map((move) => this.#choiceOf(move)))
  }

  #messageChoices(said: number): readonly number[] {
    return (this.#ofMessage[said] ??= movesOf(this.#ring, said, this.#bounds).map((move) => this.#choiceOf(move)))
  }

  #choiceOf(move: Move): number {
    return 3 * this.#moves.numberOf(move)
  }

  #findDisks(state: Row, left: Budget): void {
    const views = Array.from(state.subarray(0, 3), (slot) => {
      const { member } = this.#ring.slots.at(slot)
      return (this.#diskViews[member] ??= viewOf(this.#ring.members.at(member)))
    })
    for (let place = 0; place < 3; place++) {
      for (const event of diskEvents(views, place)) {
        const move = moveBy(this.#ring, event)
        if (move.expense === null || left[move.expense] > 0) this.#found.push(this.#choiceOf(move) + place)
      }
    }
  }
}
