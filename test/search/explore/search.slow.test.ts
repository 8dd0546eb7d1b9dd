// Tests the breadth-first search on a simple state space: a counter that grows by 1 or by 3.
import t from 'tap'
import { AssertionFailure } from '../../../src/base/assert.ts'
import { createRandom } from '../../support/random.ts'
import { afterRandomWalk, explore } from './search.ts'
import type { Space } from './search.ts'

/** Numbers up to `max`. The state `forbidden` is a violation, and so is a step beyond `wall`. */
function counting(max: number, { forbidden = Infinity, wall = Infinity } = {}): Space {
  return {
    width: 1,
    start: () => Int32Array.of(0),
    choices: ([number = 0]) => [1, 3].filter((by) => number + by <= max),
    perform: ([number = 0], by, next) => {
      if (number + by > wall) throw new AssertionFailure(`a step beyond ${wall}`)
      next[0] = number + by
    },
    canonicalize: () => {},
    check: ([number]) => {
      if (number === forbidden) throw new AssertionFailure(`the state ${forbidden}`)
    },
    describe: ([number], by) => `${number} + ${by}`,
  }
}

t.test('every state is visited once, and the search reports that it is complete', async (t) => {
  const { states, transitions, depth, isComplete, violation } = explore(counting(100), 1000)
  t.same(
    { states, transitions, isComplete, violation },
    { states: 101, transitions: 198, isComplete: true, violation: null },
  )
  t.equal(depth, 34, 'the longest way has 33 steps of 3 and one of 1')
})

t.test('a violating state or transition is reported with a shortest trace', async (t) => {
  for (const [bounds, message, last] of [
    [{ forbidden: 7 }, 'the state 7', /^(4 \+ 3|6 \+ 1)$/],
    [{ wall: 6 }, 'a step beyond 6', /^(4 \+ 3|6 \+ [13])$/],
  ] as const) {
    const { violation, isComplete } = explore(counting(100, bounds), 1000)
    t.equal(isComplete, false)
    t.equal(violation?.message, message)
    t.equal(violation?.script.length, 3)
    t.match(violation?.script.at(-1), last)
  }
})

t.test('equivalent states are visited once, and the trace shows the real steps', async (t) => {
  const byThrees = counting(100, { forbidden: 99 })
  const canonicalize = (state: Int32Array): void => void (state[0] = Math.floor((state[0] ?? 0) / 3) * 3)
  const { violation, states } = explore({ ...byThrees, canonicalize }, 1000)
  t.equal(states, 34, 'only multiples of 3 are states')
  t.equal(violation?.script.length, 33)
  t.equal(violation?.script.at(-1), '96 + 3')
})

t.test('a search that reaches its state limit reports that it is incomplete', async (t) => {
  const { states, isComplete } = explore(counting(100), 50)
  t.same({ states, isComplete }, { states: 50, isComplete: false })
})

t.test('a search after a random walk starts where the walk leads, and the seed decides where', async (t) => {
  const { space, script } = afterRandomWalk(counting(100), createRandom(1))
  const [start = 0] = space.start()
  t.equal(
    start,
    script.reduce((sum, step) => sum + Number(step.at(-1)), 0),
  )
  t.equal(explore(space, 1000).states, 101 - start)
  t.same(afterRandomWalk(counting(100), createRandom(1)).script, script)
  t.notSame(afterRandomWalk(counting(100), createRandom(2)).script, script)
})

t.test('a random walk that passes a violation stops before it, so that the search reports it', async (t) => {
  const { space } = afterRandomWalk(counting(100, { wall: 50 }), createRandom(1))
  const { violation } = explore(space, 1000)
  t.same([violation?.message, violation?.script.length], ['a step beyond 50', 1])
})

t.test('an error other than a violation ends the search', async (t) => {
  const perform = (): void => {
    throw new TypeError('a bug of the model')
  }
  t.throws(() => explore({ ...counting(100), perform }, 1000), { message: 'a bug of the model' })
})
