// Visits every reachable state of a state space breadth first, so the first violation found has a shortest trace. It is
// independent of Raft and locks: a state is a row of integers that only the `Space` interprets.
import { assert, AssertionFailure } from '../../../src/base/assert.ts'
import type { Random } from '../../support/random.ts'
import { Rows } from './rows.ts'
import type { Row } from './rows.ts'

export interface Space {
  /** The number of integers in a state. */
  readonly width: number
  start(): Row
  /** Returns the enabled transitions. The array is only valid until the next call. */
  choices(state: Row): readonly number[]
  /** Writes the successor state into `next`. Throws AssertionFailure if the transition violates an invariant. */
  perform(state: Row, choice: number, next: Row): void
  /** Replaces `state` by the representative of all equivalent states. */
  canonicalize(state: Row): void
  /** Throws AssertionFailure if this state violates an invariant. */
  check(state: Row): void
  describe(state: Row, choice: number): string
}

export interface Report {
  readonly states: number
  readonly transitions: number
  /** Steps from the first state to the last expanded one. */
  readonly depth: number
  readonly seconds: number
  /** Whether all reachable states were visited. */
  readonly isComplete: boolean
  readonly violation: Violation | null
}

export interface Violation {
  readonly message: string
  /** The steps that lead to the violation. */
  readonly script: readonly string[]
}

/** How many states are expanded between two reports. */
const reportEvery = 1024
const walkStepsMax = 100

/**
 * Takes a random walk, and returns the space that starts at a state in its first half, with the steps to that state. A
 * search from there reaches histories that are too long for a search from the beginning. If the walk passes a
 * violation, the space starts just before it.
 */
export function afterRandomWalk(space: Space, random: Random): { space: Space; script: readonly string[] } {
  const walk: { readonly from: Row; readonly choice: number }[] = []
  let state = space.start()
  let steps = stepsFrom(space, state)
  const isViolated = (): boolean => steps.some(({ violation }) => violation !== null)
  while (steps.length > 0 && !isViolated() && walk.length < walkStepsMax) {
    const { choice, next } = random.pick(steps)
    walk.push({ from: state, choice })
    state = next
    steps = stepsFrom(space, state)
  }
  const length = isViolated() ? walk.length : random.whole(0, Math.ceil(walk.length / 2))
  const start = walk[length]?.from ?? state
  return {
    script: walk.slice(0, length).map(({ from, choice }) => space.describe(from, choice)),
    space: {
      width: space.width,
      start: () => start.slice(),
      choices: space.choices.bind(space),
      perform: space.perform.bind(space),
      canonicalize: space.canonicalize.bind(space),
      check: space.check.bind(space),
      describe: space.describe.bind(space),
    },
  }
}

/** Searches until all states are visited, an invariant is violated, or the state limit is reached. */
export function explore(space: Space, statesMax: number): Report {
  const walk = exploreInSteps(space, statesMax)
  for (;;) {
    const { done, value } = walk.next()
    if (done === true) return value
  }
}

/** Runs the search as a generator that periodically yields its progress, so that the caller can do other work. */
export function* exploreInSteps(space: Space, statesMax: number): Generator<Report, Report> {
  const began = performance.now()
  const visited = new Rows(space.width)
  const state = space.start()
  const next = new Int32Array(space.width)
  space.canonicalize(state)
  visited.add(state, 0)
  let transitions = 0
  let depth = 0
  let levelEnd = 1
  const report = (isComplete: boolean, violation: Violation | null = null): Report => {
    const seconds = (performance.now() - began) / 1000
    return { states: visited.count, transitions, depth, seconds, isComplete, violation }
  }
  for (let number = 0; number < visited.count; number++) {
    if (number === levelEnd) {
      depth++
      levelEnd = visited.count
    }
    if (number % reportEvery === 0) yield report(false)
    visited.read(number, state)
    try {
      for (const choice of space.choices(state)) {
        transitions++
        space.perform(state, choice, next)
        space.canonicalize(next)
        if (!visited.add(next, number)) continue
        space.check(next)
        if (visited.count === statesMax) return report(false)
      }
    } catch (error) {
      if (!(error instanceof AssertionFailure)) throw error
      return report(false, buildCounterexample(space, pathTo(visited, number)))
    }
  }
  return report(true)
}

/** The states on the way to `number`, starting with the first state. */
function pathTo(visited: Rows, number: number): readonly Row[] {
  const path: Row[] = []
  for (let at = number; ; at = visited.valueAt(at)) {
    const state = new Int32Array(visited.width)
    visited.read(at, state)
    path.push(state)
    if (at === 0) return path.reverse()
  }
}

/** Builds the counterexample by replaying the path without symmetry reduction, followed by the violating step. */
function buildCounterexample(space: Space, path: readonly Row[]): Violation {
  const script: string[] = []
  let state = space.start()
  for (const wanted of path.slice(1)) {
    const step = stepsFrom(space, state).find(({ settled }) => settled !== null && isSame(settled, wanted))
    assert(step !== undefined, 'a path can be repeated')
    script.push(space.describe(state, step.choice))
    state = step.next
  }
  const last = stepsFrom(space, state).find(({ violation }) => violation !== null)
  assert(last !== undefined && last.violation !== null, 'a violation can be repeated')
  return { message: last.violation, script: [...script, space.describe(state, last.choice)] }
}

interface Step {
  readonly choice: number
  readonly next: Row
  /** The canonical form of `next`; null if the step violates an invariant. */
  readonly settled: Row | null
  readonly violation: string | null
}

function stepsFrom(space: Space, state: Row): Step[] {
  return [...space.choices(state)].map((choice): Step => {
    const next = new Int32Array(space.width)
    try {
      space.perform(state, choice, next)
      const settled = next.slice()
      space.canonicalize(settled)
      space.check(settled)
      return { choice, next, settled, violation: null }
    } catch (error) {
      if (!(error instanceof AssertionFailure)) throw error
      return { choice, next, settled: null, violation: error.message }
    }
  })
}

function isSame(a: Row, b: Row): boolean {
  return a.every((number, column) => number === b[column])
}
