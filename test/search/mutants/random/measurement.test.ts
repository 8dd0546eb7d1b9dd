// Tests the rules by which a mutant counts as killed, with scripted tests in place of processes.
import t from 'tap'
import type { TestSelection } from '../catchers.ts'
import { Measurement } from './measurement.ts'
import type { RandomMutant } from './sample.ts'
import type { SwitchedResult } from './switched-build.ts'

const file = 'test/example.test.ts'
const sample = Array.from('abcdefg', (id): RandomMutant => {
  return { id, file: 'src/example.ts', line: 1, start: 0, end: 1, original: 'x', replacement: 'true' }
})

/** Every run of the test reaches all mutants except `g`. */
function measurementWith(fails: (active: string, test: TestSelection) => boolean) {
  const run = async (test: TestSelection, active: readonly RandomMutant[]): Promise<SwitchedResult> => {
    const hasFailed = fails(active.map(({ id }) => id).join(''), test)
    const outcome = hasFailed
      ? ({ kind: 'failed', title: 'a test' } as const)
      : ({ kind: 'passed', title: null } as const)
    return { silenceMs: 0, reached: sample.slice(0, -1), ...outcome }
  }
  const killed: string[] = []
  const runner = { run, baselineOf: (test: TestSelection) => run(test, []) }
  const measurement = new Measurement(sample, runner, ({ mutant }) => killed.push(mutant.id))
  return { measurement, killed }
}

t.test('of mutants that run together, exactly those are killed that fail the test alone', async (t) => {
  const { measurement, killed } = measurementWith((active) => /[adf]/.test(active))
  await measurement.tryTogether(file)
  t.same(killed.sort(), ['a', 'd', 'f'])
  t.same(
    [...measurement.alive].map(({ id }) => id),
    ['b', 'c', 'e', 'g'],
  )
})

t.test('a failure that takes two mutants kills neither, and does not hide a third', async (t) => {
  const { measurement, killed } = measurementWith((active) => /d.*e|a/.test(active))
  await measurement.tryTogether(file)
  t.same(killed, ['a'])
})

t.test('a mutant is killed if it fails a test only after the earlier tests of its file', async (t) => {
  const { measurement, killed } = measurementWith((active, { title }) => active.includes('c') && title === null)
  await measurement.tryTogether(file)
  t.same(killed, ['c'])
})

t.test('a test that fails without a mutant kills none, and is reported', async (t) => {
  const { measurement, killed } = measurementWith(() => true)
  for (const mutant of sample) await measurement.tryAlone(mutant, [file])
  await measurement.tryTogether(file)
  t.same(killed, [])
  t.same([...measurement.failingFiles], [file])
})

t.test('a failure does not kill a mutant that the test never reached', async (t) => {
  const { measurement, killed } = measurementWith((active) => /[bg]/.test(active))
  for (const mutant of sample) await measurement.tryAlone(mutant, [file])
  t.same(killed, ['b'])
  await measurement.tryTogether(file)
  t.same(killed, ['b'])
  t.same(
    sample.filter((mutant) => !measurement.reached.has(mutant)).map(({ id }) => id),
    ['g'],
  )
})

t.test('a hang kills a mutant only if it happens again', async (t) => {
  const [mutant] = sample
  for (const { hangs, expected } of [
    { hangs: 1, expected: [] },
    { hangs: 2, expected: ['a'] },
  ]) {
    let hangsLeft = hangs
    const run = async (_test: TestSelection, active: readonly RandomMutant[]): Promise<SwitchedResult> => {
      const kind = active.length > 0 && hangsLeft-- > 0 ? 'hung' : 'passed'
      return { kind, title: null, silenceMs: 0, reached: sample }
    }
    const killed: string[] = []
    const runner = { run, baselineOf: (test: TestSelection) => run(test, []) }
    const measurement = new Measurement(sample, runner, (kill) => killed.push(kill.mutant.id))
    if (mutant !== undefined) await measurement.tryAlone(mutant, [file])
    t.same(killed, expected, `${hangs} in a row`)
  }
})
