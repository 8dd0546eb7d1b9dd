// Checks linearizability (Herlihy and Wing 1990): whether the operations of a concurrent history can be put in one
// order in which each takes effect between its call and its return. It uses the search of Wing and Gong (1993) with the
// cache of Lowe (2017), so a state that is reached again with the same set of operations is explored only once. An
// operation with an unknown outcome has no return and stays pending: it may take effect at any later time, or never.
//
// Two pruning rules keep the search small without missing a valid order. A read that matches the current state is
// linearized immediately, and no alternative is tried. A visited state is not explored again if only additional pending
// operations led to it, because pending operations can always be omitted.
import { HarnessError } from '../../support/harness-error.ts'

export interface Operation<Action> {
  readonly action: Action
  readonly calledAt: number
  /** Infinity if the operation got no response. It may then take effect at any time after its call, or never. */
  readonly returnedAt: number
}

/** The sequential specification of the object under test. */
export interface Model<State, Action> {
  readonly initial: State
  /** Returns the possible states after the action, given its observed result. Empty if that result is impossible. */
  step(state: State, action: Action): readonly State[]
  /** Must be equal for equal states, and only for them. */
  keyOf(state: State): string
  /** Whether the action is read-only when `step` returns the same state. The search then linearizes it immediately. */
  isRead?(action: Action): boolean
}

export type Verdict<Action> =
  | { readonly kind: 'linearizable'; readonly order: readonly Operation<Action>[] }
  /**
   * The history is not linearizable. `longest` is the longest valid partial order, `stuck` the remaining operations.
   */
  | {
      readonly kind: 'broken'
      readonly longest: readonly Operation<Action>[]
      readonly stuck: readonly Operation<Action>[]
    }
  /** The search stopped without a result after exploring this many states. */
  | { readonly kind: 'undecided'; readonly states: number }

/** A call or a return, in a list that is ordered by time. */
interface Event {
  /** The operation's index in the history. */
  readonly number: number
  readonly isCall: boolean
  readonly at: number
  /** The return event that matches a call; null if the operation is pending. */
  returned: Event | null
  before: Event | null
  after: Event | null
}

/** A frame of the search stack: a model state and its successors, which are computed lazily because few are needed. */
interface SearchFrame<State> {
  readonly state: State
  /**
   * Candidates for the next operation: first the completed operations and, once all those were tried, the pending ones.
   */
  calls: readonly Event[]
  tried: number
  areLastCalls: boolean
  /** The time of the first return: an operation that was called later cannot be next. */
  readonly limit: number
  /** Successor states of the calls tried so far that are still to be explored. */
  readonly successors: Successor<State>[]
}

/** An explored state and the set of operations that had been linearized when it was reached. */
interface VisitedState {
  readonly key: string
  readonly done: Int32Array
}

interface Successor<State> {
  readonly call: Event
  /** The model state after the call has taken effect. */
  readonly state: State
}

/** Explores about `statesMax` states at most. */
export function linearize<State, Action>(
  operations: readonly Operation<Action>[],
  model: Model<State, Action>,
  statesMax = 1_000_000,
): Verdict<Action> {
  return new Search(operations, model).run(statesMax)
}

class Search<State, Action> {
  readonly #operations: readonly Operation<Action>[]
  readonly #model: Model<State, Action>
  /**
   * Calls and returns of completed operations. Pending calls have a separate list, which keeps this one fast to scan.
   */
  readonly #completed: Event
  readonly #pending: Event
  /** The explored states, keyed by a hash of the completed operations that had been linearized. */
  readonly #seen = new Map<number, VisitedState[]>()
  #states = 0
  /** A bit set of the linearized operations (31 bits per word), and a hash of the completed ones among them. */
  readonly #done: Int32Array
  #doneHash = 0
  /** A bit set of all completed operations. */
  readonly #completedBits: Int32Array
  /** An ID for each operation's action. Operations with equal actions have equal IDs. */
  readonly #actionIds: readonly number[]
  /** The calls that have taken effect, in that order. */
  readonly #order: Event[] = []
  #longest: readonly number[] = []
  /** How many completed operations are not linearized yet. */
  #remaining: number

  constructor(operations: readonly Operation<Action>[], model: Model<State, Action>) {
    this.#operations = operations
    this.#model = model
    const events = eventsOf(operations)
    this.#completed = listOf(events.filter(({ isCall, returned }) => !isCall || returned !== null))
    this.#pending = listOf(events.filter(({ isCall, returned }) => isCall && returned === null))
    this.#done = new Int32Array(Math.ceil(operations.length / 31))
    this.#completedBits = this.#done.slice()
    for (const [number, { returnedAt }] of operations.entries())
      if (returnedAt < Infinity) flip(this.#completedBits, number)
    this.#actionIds = actionIdsOf(operations)
    this.#remaining = operations.filter(({ returnedAt }) => returnedAt < Infinity).length
  }

  run(statesMax: number): Verdict<Action> {
    const stack: SearchFrame<State>[] = [this.#frameFor(this.#model.initial)]
    while (this.#remaining > 0) {
      if (this.#states > statesMax) return { kind: 'undecided', states: this.#states }
      const place = stack.at(-1)
      if (place === undefined) return this.#broken()
      const successor = this.#nextSuccessor(place)
      if (successor === null) {
        stack.pop()
        const last = this.#order.pop()
        if (last !== undefined) this.#unlift(last)
        continue
      }
      this.#lift(successor.call)
      if (this.#isNew(successor.state)) {
        this.#order.push(successor.call)
        if (this.#order.length > this.#longest.length) this.#longest = this.#order.map(({ number }) => number)
        stack.push(this.#frameFor(successor.state))
      } else this.#unlift(successor.call)
    }
    return { kind: 'linearizable', order: this.#order.map(({ number }) => this.#operation(number)) }
  }

  /**
   * Only an operation that was called before the first return may be next, because the returning operation must take
   * effect before its return. Completed operations are tried first, in order of return time. Among pending operations
   * with the same action only the earliest is tried, because it can substitute for the others.
   */
  #frameFor(state: State): SearchFrame<State> {
    const candidates: Event[] = []
    let event = this.#completed.after
    for (; event !== null && event.isCall; event = event.after) candidates.push(event)
    const limit = event?.at ?? Infinity
    const read = candidates.find((call) => this.#isMatchingRead(call, state))
    if (read !== undefined) return { state, calls: [read], tried: 0, areLastCalls: true, limit, successors: [] }
    candidates.sort((a, b) => (a.returned?.at ?? 0) - (b.returned?.at ?? 0))
    return { state, calls: candidates, tried: 0, areLastCalls: false, limit, successors: [] }
  }

  #isMatchingRead({ number }: Event, state: State): boolean {
    const { action } = this.#operation(number)
    return this.#model.isRead?.(action) === true && this.#model.step(state, action).includes(state)
  }

  #pendingUntil(limit: number): readonly Event[] {
    const open = new Map<number, Event>()
    // A call sorts before a return with the same timestamp, so the limit is inclusive.
    for (let event = this.#pending.after; event !== null && event.at <= limit; event = event.after) {
      const actionId = this.#actionIds[event.number] ?? -1
      if (!open.has(actionId)) open.set(actionId, event)
    }
    return [...open.values()]
  }

  #nextSuccessor(place: SearchFrame<State>): Successor<State> | null {
    while (place.successors.length === 0) {
      const call = place.calls[place.tried++]
      if (call === undefined) {
        if (place.areLastCalls) return null
        place.calls = this.#pendingUntil(place.limit)
        place.tried = 0
        place.areLastCalls = true
        continue
      }
      for (const state of this.#model.step(place.state, this.#operation(call.number).action))
        place.successors.push({ call, state })
    }
    return place.successors.shift() ?? null
  }

  #isNew(state: State): boolean {
    const key = this.#model.keyOf(state)
    const reached = this.#seen.get(this.#doneHash)
    if (reached?.some((each) => each.key === key && this.#addsOnlyPendingTo(each.done)) === true) return false
    const fresh = { key, done: this.#done.slice() }
    if (reached === undefined) this.#seen.set(this.#doneHash, [fresh])
    else reached.push(fresh)
    this.#states++
    return true
  }

  /** Whether the currently linearized operations equal the set `earlier`, apart from additional pending operations. */
  #addsOnlyPendingTo(earlier: Int32Array): boolean {
    return earlier.every(
      (bits, place) => ((this.#done[place] ?? 0) & (bits | (this.#completedBits[place] ?? 0))) === bits,
    )
  }

  #broken(): Verdict<Action> {
    const explained = new Set(this.#longest)
    const stuck = this.#operations.filter((_, number) => !explained.has(number))
    return { kind: 'broken', longest: this.#longest.map((number) => this.#operation(number)), stuck }
  }

  #operation(number: number): Operation<Action> {
    const operation = this.#operations[number]
    if (operation === undefined) throw new HarnessError(`there is no operation ${number}`)
    return operation
  }

  #lift(call: Event): void {
    flip(this.#done, call.number)
    unlink(call)
    if (call.returned === null) return
    unlink(call.returned)
    this.#remaining--
    this.#doneHash ^= hash32(call.number)
  }

  /** Undoes `lift`, in reverse order. */
  #unlift(call: Event): void {
    if (call.returned !== null) {
      relink(call.returned)
      this.#remaining++
      this.#doneHash ^= hash32(call.number)
    }
    relink(call)
    flip(this.#done, call.number)
  }
}

/** A 32-bit hash of a number (the finalizer of MurmurHash3). */
function hash32(number: number): number {
  let bits = Math.imul(number + 1, 0x9e3779b9)
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b)
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35)
  return bits ^ (bits >>> 16)
}

function flip(bits: Int32Array, number: number): void {
  const place = Math.floor(number / 31)
  bits[place] = (bits[place] ?? 0) ^ (1 << (number % 31))
}

function actionIdsOf(operations: readonly Operation<unknown>[]): readonly number[] {
  const numbers = new Map<string, number>()
  return operations.map(({ action }) => {
    const text = JSON.stringify(action)
    const number = numbers.get(text) ?? numbers.size
    numbers.set(text, number)
    return number
  })
}

/** Calls and returns in order of time. At the same moment, calls come before returns. */
function eventsOf(operations: readonly Operation<unknown>[]): readonly Event[] {
  const events: Event[] = []
  for (const [number, { calledAt, returnedAt }] of operations.entries()) {
    const links = { number, before: null, after: null }
    const returned: Event | null =
      returnedAt === Infinity ? null : { ...links, isCall: false, at: returnedAt, returned: null }
    events.push({ ...links, isCall: true, at: calledAt, returned })
    if (returned !== null) events.push(returned)
  }
  return events.sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall) || a.number - b.number)
}

/** The events as a linked list after a sentinel. */
function listOf(events: readonly Event[]): Event {
  const head: Event = { number: -1, isCall: false, at: -Infinity, returned: null, before: null, after: null }
  let last = head
  for (const event of events) {
    last.after = event
    event.before = last
    last = event
  }
  return head
}

function unlink(event: Event): void {
  if (event.before !== null) event.before.after = event.after
  if (event.after !== null) event.after.before = event.before
}

function relink(event: Event): void {
  if (event.before !== null) event.before.after = event
  if (event.after !== null) event.after.before = event
}
