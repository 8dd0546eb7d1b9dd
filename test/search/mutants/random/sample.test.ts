import t from 'tap'
import { runInNewContext } from 'node:vm'
import { drawSample, withSwitches } from './sample.ts'
import type { RandomMutant } from './sample.ts'

const program = 'let sum = 0; if (1 < 2 && true) sum += 1; else sum += 10;sum += 100; sum'

function mutantOf(original: string, replacement: string): RandomMutant {
  const start = program.indexOf(original)
  const id = `${start}-${original.length}-${replacement}`
  return { id, file: 'src/example.ts', line: 1, start, end: start + original.length, original, replacement }
}

t.test('nested and adjacent mutants can be switched on separately', async (t) => {
  const cases = [
    { mutant: mutantOf('1 < 2', '1 >= 2'), sum: 110 },
    { mutant: mutantOf('1 < 2', 'true'), sum: 101 },
    { mutant: mutantOf('1 < 2 && true', 'false'), sum: 110 },
    { mutant: mutantOf('sum += 1;', '{}'), sum: 100 },
    { mutant: mutantOf('sum += 1', 'sum -= 1'), sum: 99 },
    { mutant: mutantOf('sum += 10;', '{}'), sum: 101 },
    { mutant: mutantOf('sum += 100;', '{}'), sum: 1 },
  ]
  const switched = withSwitches(
    program,
    cases.map(({ mutant }) => mutant),
  )
  const sumWith = (active: string | null) =>
    runInNewContext(switched, { isMutantActive: (id: string) => id === active })
  t.equal(sumWith(null), 101)
  for (const { mutant, sum } of cases) t.equal(sumWith(mutant.id), sum, mutant.id)
})

t.test('a sample depends on its seed, but not on the order of the population', async (t) => {
  const population = Array.from({ length: 100 }, (_, number) => mutantOf('0', String(number)))
  const sample = drawSample(population, { count: 10, seed: 1 })
  t.equal(new Set(sample).size, 10)
  t.same(drawSample(population.toReversed(), { count: 20, seed: 1 }).slice(0, 10), sample)
  t.notSame(drawSample(population, { count: 10, seed: 2 }), sample)
})
