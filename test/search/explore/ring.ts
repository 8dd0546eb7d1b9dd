// Models three members in a ring, with member states, events and in-flight messages interned as numbers. The effect of
// an event depends only on the member's state, so the real Raft core computes it once and the result is cached.
// Millions of cluster states are built from a few thousand member states.
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Interned } from './interned.ts'
import { normalized } from './member.ts'
import type { Member, Envelope } from './member.ts'
import { last, mirrored, next, renamed, self, rotatedBy } from './symmetry.ts'
import type { Permutation } from './symmetry.ts'
import { PairCache } from './pair-cache.ts'
import { runEvent } from './turn.ts'
import type { Core, Delivery, MemberEvent } from './turn.ts'

/**
 * A member and its in-flight messages to the next and the last member, oldest first, with IDs from the receiver's view.
 */
export interface Slot {
  readonly member: number
  readonly inFlight: readonly [readonly number[], readonly number[]]
}

/** Selects a neighbor in the ring: the next member (0) or the last (1). */
export type Side = 0 | 1

export interface RingBounds {
  /** `fifo`: links preserve order, like TCP. `any`: any in-flight message may arrive next. */
  readonly network: 'fifo' | 'any'
  /** `instant`: every write completes within its turn, which shrinks the state space and allows larger other bounds. */
  readonly writes: 'slow' | 'instant'
}

export class Ring {
  readonly members = new Interned<Member>()
  readonly events = new Interned<MemberEvent>()
  readonly slots = new Interned<Slot>(({ member, inFlight }) => `${member} ${inFlight[0].join()} ${inFlight[1].join()}`)
  readonly #core: Core
  readonly #bounds: RingBounds
  /** Caches the slot that results from a member state and an event, with only the newly sent messages in flight. */
  readonly #transitions = new PairCache((member, event) => this.#transition(member, event))
  readonly #after = new PairCache((slot, event) => this.#computeAfter(slot, event))
  readonly #without = new PairCache((slot, event) => this.#computeWithout(slot, event))
  readonly #silenced = new PairCache((slot, side) => {
    const { member, inFlight } = this.slots.at(slot)
    return this.slots.numberOf({ member, inFlight: side === 0 ? [[], inFlight[1]] : [inFlight[0], []] })
  })
  readonly #mirroredMember = new PairCache((member) =>
    this.members.numberOf(normalized(renamed(this.members.at(member), mirrored))),
  )
  readonly #mirroredEvent = new PairCache((event) => this.events.numberOf(renamed(this.events.at(event), mirrored)))
  readonly #mirrored: number[] = []

  constructor(core: Core, bounds: RingBounds) {
    this.#core = core
    this.#bounds = bounds
  }

  /** Returns the slot of a member that has no messages in flight. */
  slotOf(member: Member): number {
    return this.slots.numberOf({ member: this.members.numberOf(member), inFlight: [[], []] })
  }

  memberAt(slot: number): Member {
    return this.members.at(this.slots.at(slot).member)
  }

  /** Returns the slot after its member has handled `event`. */
  after(slot: number, event: number): number {
    return this.#after.of(slot, event)
  }

  /** Returns the slot with one copy of this in-flight message removed. */
  without(slot: number, event: number): number {
    return this.#without.of(slot, event)
  }

  /** Returns the slot with all in-flight messages to one neighbor dropped. */
  silenced(slot: number, side: Side): number {
    return this.#silenced.of(slot, side)
  }

  /** Whether the member would ignore this higher-term message because it has a live leader (leader stickiness). */
  isSticky(slot: number, said: number | null): boolean {
    const { role, currentTerm } = this.memberAt(slot).state
    if (said === null || role.kind !== 'follower' || role.leader === null) return false
    const { happening } = this.hears(said)
    return happening.kind === 'message' && happening.message.term > currentTerm
  }

  /** Returns the equivalent slot in a ring that runs in the opposite direction. */
  mirrored(slot: number): number {
    const known = this.#mirrored[slot]
    if (known !== undefined) return known
    const { member, inFlight } = this.slots.at(slot)
    const [toNext, toLast] = inFlight.map((events) =>
      this.#inOrder(events.map((event) => this.#mirroredEvent.of(event, 0))),
    )
    const result = this.slots.numberOf({
      member: this.#mirroredMember.of(member, 0),
      inFlight: [toLast ?? [], toNext ?? []],
    })
    this.#mirrored[slot] = result
    return result
  }

  hears(event: number): Delivery {
    const hears = this.events.at(event)
    assert(hears.kind === 'hears', 'only what was said is under way')
    return hears
  }

  #transition(member: number, event: number): number {
    const shell = { core: this.#core, writes: this.#bounds.writes }
    const { member: after, sent: said } = runEvent(this.members.at(member), this.events.at(event), shell)
    const heardBy = (listener: NodeId, naming: Permutation): readonly number[] =>
      this.#inOrder(said.filter(({ to }) => to === listener).map((word) => this.#heard(word, naming)))
    const inFlight = [heardBy(next, rotatedBy(2)), heardBy(last, rotatedBy(1))] as const
    return this.slots.numberOf({ member: this.members.numberOf(after), inFlight })
  }

  #heard(word: Envelope, naming: Permutation): number {
    const { to: _, ...said } = word
    return this.events.numberOf(renamed({ kind: 'hears', from: self, ...said, isLate: false, endsTurn: true }, naming))
  }

  #computeAfter(slot: number, event: number): number {
    const { member, inFlight } = this.slots.at(slot)
    const then = this.slots.at(this.#transitions.of(member, event))
    const joined = (side: 0 | 1): readonly number[] => this.#inOrder([...inFlight[side], ...then.inFlight[side]])
    return this.slots.numberOf({ member: then.member, inFlight: [joined(0), joined(1)] })
  }

  #computeWithout(slot: number, event: number): number {
    const { member, inFlight } = this.slots.at(slot)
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
