// The state space of a three-member cluster of the real Raft core. A state is four numbers: one slot per member
// (ring.ts), and the history and remaining budget (ledger.ts). The README explains the bounds and abstractions.
import { asIndex } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { step } from '../../../src/raft/step.ts'
import { firstDiskOf } from '../../support/raft/bootstrap.ts'
import { Choices } from './choices.ts'
import { Ring } from './ring.ts'
import type { Side } from './ring.ts'
import { ClusterChecks } from './cluster-checks.ts'
import { Ledger } from './ledger.ts'
import { emptyDisk, started } from './member.ts'
import { changeOf } from './moves.ts'
import type { RaftBounds } from './moves.ts'
import { last, next as nextOne, self } from './symmetry.ts'
import type { Row } from './rows.ts'
import type { Space } from './search.ts'
import { describeMove } from './describe.ts'
import type { Core, MemberEvent } from './turn.ts'

export class RaftSpace implements Space {
  readonly width = 4
  readonly #bounds: RaftBounds
  readonly #ring: Ring
  readonly #ledger: Ledger
  readonly #checks: ClusterChecks
  readonly #choices: Choices

  /** The reconnection events for the next and the last member. The second of each pair is for a restarted peer. */
  readonly #reconnections: Readonly<Record<Side, readonly [number, number]>>

  constructor(bounds: RaftBounds, core: Core = step) {
    this.#bounds = bounds
    this.#ring = new Ring(core, bounds)
    this.#ledger = new Ledger(this.#ring.members)
    this.#checks = new ClusterChecks(this.#ring.members, this.#ledger.pages)
    this.#choices = new Choices(this.#ring, bounds)
    const meets = (peer: NodeId, restarted: boolean): number =>
      this.#ring.events.numberOf({ kind: 'meets', peer, restarted })
    this.#reconnections = {
      0: [meets(last, false), meets(last, true)],
      1: [meets(nextOne, false), meets(nextOne, true)],
    }
  }

  start(): Row {
    const member = started({ disk: emptyDisk(firstDiskOf(self), asIndex(0)), lost: [], led: [] })
    const seat = this.#ring.slotOf(member)
    const state = Int32Array.of(seat, seat, seat, this.#ledger.open(this.#bounds))
    if (this.#bounds.from === 'nothing') return state
    this.#happen(state, 0, { kind: 'timesOut' })
    this.#runToQuiescence(state)
    const { from } = this.#bounds
    if (from === 'learner' || from === 'alone') this.#makeLearner(state, last)
    if (from === 'alone') this.#makeLearner(state, nextOne)
    if (from !== 'uncommitted') return state
    this.#happen(state, 0, { kind: 'proposes' })
    this.#happen(state, 0, { kind: 'stores', count: 1, endsTurn: true })
    const toNext = this.#ring.slots.at(state[0] ?? 0).inFlight[0]
    for (const event of toNext) this.#happen(state, 1, this.#ring.events.at(event))
    this.#happen(state, 1, { kind: 'stores', count: 1, endsTurn: true })
    for (let place = 0; place < 3; place++) this.#cut(state, place, 0)
    return state
  }

  choices(state: Row): readonly number[] {
    return this.#choices.in(state, this.#ledger.pages.at(state[3] ?? 0).left)
  }

  perform(state: Row, choice: number, next: Row): void {
    const place = choice % 3
    const { event, said, expense } = this.#choices.moveOf(choice)
    next.set(state)
    if (said !== null) {
      const speaker = (place + (this.#ring.hears(said).from === nextOne ? 1 : 2)) % 3
      next[speaker] = this.#ring.without(next[speaker] ?? 0, said)
    }
    const restarted = expense === 'crashes' || expense === 'disks'
    const broken: readonly Side[] = restarted ? [0, 1] : expense === 'cuts' ? [0] : []
    for (const side of broken) this.#cut(next, place, side)
    if (event !== null) next[place] = this.#ring.after(next[place] ?? 0, event)
    for (const side of broken) this.#reconnect(next, place, side, restarted)
    if (expense !== null) next[3] = this.#ledger.spend(next[3] ?? 0, expense)
    next[3] = this.#ledger.commit(next[3] ?? 0, this.#ring.slots.at(next[place] ?? 0).member)
  }

  /** Symmetry reduction: replaces the state with the smallest of its six permutations. */
  canonicalize(state: Row): void {
    const [a = 0, b = 0, c = 0] = state
    const x = this.#ring.mirrored(a)
    const y = this.#ring.mirrored(c)
    const z = this.#ring.mirrored(b)
    putLeast(state, a, b, c)
    putLeast(state, b, c, a)
    putLeast(state, c, a, b)
    putLeast(state, x, y, z)
    putLeast(state, y, z, x)
    putLeast(state, z, x, y)
  }

  check(state: Row): void {
    const [a = 0, b = 0, c = 0, page = 0] = state
    const { slots } = this.#ring
    this.#checks.check(slots.at(a).member, slots.at(b).member, slots.at(c).member, page)
  }

  describe(state: Row, choice: number): string {
    const place = choice % 3
    return describeMove(this.#ring, this.#choices.moveOf(choice), {
      place,
      member: this.#ring.memberAt(state[place] ?? 0),
    })
  }

  #happen(state: Row, place: number, event: MemberEvent): void {
    state[place] = this.#ring.after(state[place] ?? 0, this.#ring.events.numberOf(event))
  }

  #makeLearner(state: Row, member: NodeId): void {
    const changes = (['remove', 'add'] as const).map(
      (kind) => ({ kind: 'changes', change: changeOf(kind, member) }) as const,
    )
    for (const event of [...changes, { kind: 'beats' } as const]) {
      this.#happen(state, 0, event)
      state[3] = this.#ledger.commit(state[3] ?? 0, this.#ring.slots.at(state[0] ?? 0).member)
      this.#runToQuiescence(state)
    }
  }

  /** Delivers all messages and completes all writes. */
  #runToQuiescence(state: Row): void {
    for (;;) {
      const calming = this.choices(state).find((choice) => {
        const { event, said, expense, isLate } = this.#choices.moveOf(choice)
        if (expense !== null || event === null || isLate) return false
        return said !== null || ['stores', 'storesThatItCounts'].includes(this.#ring.events.at(event).kind)
      })
      if (calming === undefined) return
      this.perform(state.slice(), calming, state)
    }
  }

  /** Breaks the connection between a member and one neighbor, dropping all in-flight messages on it. */
  #cut(state: Row, place: number, side: Side): void {
    const other = (place + side + 1) % 3
    state[place] = this.#ring.silenced(state[place] ?? 0, side)
    state[other] = this.#ring.silenced(state[other] ?? 0, side === 0 ? 1 : 0)
  }

  /** Notifies a neighbor of the new connection, before it receives any further message from this member. */
  #reconnect(state: Row, place: number, side: Side, restarted: boolean): void {
    const other = (place + side + 1) % 3
    const meeting = this.#reconnections[side][restarted ? 1 : 0]
    state[other] = this.#ring.after(state[other] ?? 0, meeting)
  }
}

function putLeast(state: Row, a: number, b: number, c: number): void {
  const [x = 0, y = 0, z = 0] = state
  if (a > x || (a === x && (b > y || (b === y && c >= z)))) return
  state[0] = a
  state[1] = b
  state[2] = c
}
