// Models three members in a ring, with member states, events and in-flight messages interned as numbers. The effect of
// an event depends only on the member's state, so the real Raft core computes it once and the result is cached.
// Millions of cluster states are built from a few thousand member states.
import { assert } from '../../src/base/assert.ts'
import type { NodeId } from '../../src/base/ids.ts'
import { Interned } from './interned.ts'
import { settled } from './member.ts'
import type { Member, Word } from './member.ts'
import { last, mirrored, next, renamed, self, turnedBy } from './names.ts'
import type { Naming } from './names.ts'
import type { RaftBounds } from './moves.ts'
import { PairCache } from './pair-cache.ts'
import { live } from './turn.ts'
import type { Core, Hears, MemberEvent } from './turn.ts'

/**
 * A member and its in-flight messages to the next and the last member, oldest first, with IDs from the receiver's view.
 */
export interface Seat {
  readonly member: number
  readonly inFlight: readonly [readonly number[], readonly number[]]
}

/** Selects a neighbor in the ring: the next member (0) or the last (1). */
export type Side = 0 | 1

export class Circle {
  readonly members = new Interned<Member>()
  readonly events = new Interned<MemberEvent>()
  readonly slots = new Interned<Seat>(({ member, inFlight }) => `${member} ${inFlight[0].join()} ${inFlight[1].join()}`)
  readonly #core: Core
  readonly #bounds: Pick<RaftBounds, 'network' | 'writes'>
  /** Caches the slot that results from a member state and an event, with only the newly sent messages in flight. */
  readonly #lives = new PairCache((member, event) => this.#live(member, event))
  readonly #after = new PairCache((seat, event) => this.#reckonAfter(seat, event))
  readonly #without = new PairCache((seat, event) => this.#reckonWithout(seat, event))
  readonly #silenced = new PairCache((seat, side) => {
    const { member, inFlight } = this.slots.at(seat)
    return this.slots.numberOf({ member, inFlight: side === 0 ? [[], inFlight[1]] : [inFlight[0], []] })
  })
  readonly #mirroredMember = new PairCache((member) =>
    this.members.numberOf(settled(renamed(this.members.at(member), mirrored))),
  )
  readonly #mirroredEvent = new PairCache((event) => this.events.numberOf(renamed(this.events.at(event), mirrored)))
  readonly #mirrored: number[] = []

  constructor(core: Core, bounds: Pick<RaftBounds, 'network' | 'writes'>) {
    this.#core = core
    this.#bounds = bounds
  }

  /** Returns the slot of a member that has no messages in flight. */
  seatOf(member: Member): number {
    return this.slots.numberOf({ member: this.members.numberOf(member), inFlight: [[], []] })
  }

  memberAt(seat: number): Member {
    return this.members.at(this.slots.at(seat).member)
  }

  /** Returns the slot after its member has handled `event`. */
  after(seat: number, event: number): number {
    return this.#after.of(seat, event)
  }

  /** Returns the slot with one copy of this in-flight message removed. */
  without(seat: number, event: number): number {
    return this.#without.of(seat, event)
  }

  /** Returns the slot with all in-flight messages to one neighbor dropped. */
  silenced(seat: number, side: Side): number {
    return this.#silenced.of(seat, side)
  }

  /** Whether the member would ignore this higher-term message because it has a live leader (leader stickiness). */
  isSticky(seat: number, said: number | null): boolean {
    const { role, currentTerm } = this.memberAt(seat).state
    if (said === null || role.kind !== 'follower' || role.leader === null) return false
    const { happening } = this.hears(said)
    return happening.kind === 'message' && happening.message.term > currentTerm
  }

  /** Returns the equivalent slot in a ring that runs in the opposite direction. */
  mirrored(seat: number): number {
    const known = this.#mirrored[seat]
    if (known !== undefined) return known
    const { member, inFlight } = this.slots.at(seat)
    const [toNext, toLast] = inFlight.map((events) =>
      this.#inOrder(events.map((event) => this.#mirroredEvent.of(event, 0))),
    )
    const result = this.slots.numberOf({
      member: this.#mirroredMember.of(member, 0),
      inFlight: [toLast ?? [], toNext ?? []],
    })
    this.#mirrored[seat] = result
    return result
  }

  hears(event: number): Hears {
    const hears = this.events.at(event)
    assert(hears.kind === 'hears', 'only what was said is under way')
    return hears
  }

  #live(member: number, event: number): number {
    const shell = { core: this.#core, writes: this.#bounds.writes }
    const { member: after, said } = live(this.members.at(member), this.events.at(event), shell)
    const heardBy = (listener: NodeId, naming: Naming): readonly number[] =>
      this.#inOrder(said.filter(({ to }) => to === listener).map((word) => this.#heard(word, naming)))
    const inFlight = [heardBy(next, turnedBy(2)), heardBy(last, turnedBy(1))] as const
    return this.slots.numberOf({ member: this.members.numberOf(after), inFlight })
  }

  #heard(word: Word, naming: Naming): number {
    const { to: _, ...said } = word
    return this.events.numberOf(renamed({ kind: 'hears', from: self, ...said, isLate: false, endsTurn: true }, naming))
  }

  #reckonAfter(seat: number, event: number): number {
    const { member, inFlight } = this.slots.at(seat)
    const then = this.slots.at(this.#lives.of(member, event))
    const joined = (side: 0 | 1): readonly number[] => this.#inOrder([...inFlight[side], ...then.inFlight[side]])
    return this.slots.numberOf({ member: then.member, inFlight: [joined(0), joined(1)] })
  }

  #reckonWithout(seat: number, event: number): number {
    const { member, inFlight } = this.slots.at(seat)
    const [toNext, toLast] = inFlight
    // If the receiver sees the sender as its last member, then the receiver is the sender's next member.
    const isToNext = this.hears(event).from === last
    const left = (events: readonly number[]): readonly number[] => events.toSpliced(events.indexOf(event), 1)
    return this.slots.numberOf({ member, inFlight: isToNext ? [left(toNext), toLast] : [toNext, left(toLast)] })
  }

  #inOrder(events: readonly number[]): readonly number[] {
    return this.#bounds.network === 'fifo' ? events : events.toSorted((a, b) => a - b)
  }
}
