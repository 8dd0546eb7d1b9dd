import t from 'tap'
import { createRandom } from '../../support/random.ts'
import type { Fault, Testbed } from './fault.ts'
import { injectFaults } from './injectors.ts'
import { Timeline } from './timeline.ts'

// The faults in this test are no-ops, so they need no cluster.
const scene = {} as Testbed

interface InjectionOptions {
  readonly seed?: string
  readonly forMs?: number
  readonly isEnough?: () => boolean
}

/** Runs an injector and returns the injected faults in order, each with its first random number. */
async function injected({
  seed = 'a seed',
  forMs = 0,
  isEnough = () => true,
}: InjectionOptions): Promise<readonly string[]> {
  const said: string[] = []
  const faults: readonly Fault[] = ['a', 'b', 'c', 'd', 'e'].map((name) => ({
    name,
    inject: async ({ random }) => void said.push(`${name} ${random.whole(1, 1e6)}`),
  }))
  const random = createRandom(seed)
  await injectFaults(
    { name: 'injector', faults },
    { scene, timeline: new Timeline(), random, pauseMs: 2, forMs, isEnough },
  )
  return said
}

t.test('every fault occurs, however short the time is, and none twice before all have occurred', async (t) => {
  const once = await injected({})
  t.same(new Set(once.map((said) => said[0])), new Set(['a', 'b', 'c', 'd', 'e']))
  const often = await injected({ isEnough: () => false })
  t.equal(often.length, 25)
  for (let from = 0; from + 5 <= often.length; from += 5)
    t.equal(new Set(often.slice(from, from + 5).map((said) => said[0])).size, 5)
})

t.test('the same seed gives the same order of faults, another seed another', async (t) => {
  t.same(await injected({}), await injected({}))
  t.notSame(await injected({}), await injected({ seed: 'another' }))
})

t.test('faults are injected until the round has enough activity, up to a limit', async (t) => {
  let asked = 0
  t.equal((await injected({ isEnough: () => ++asked > 7 })).length, 12)
  t.equal((await injected({ isEnough: () => false })).length, 25)
})
