// The seeds of the search of access control that run in CI.
import t from 'tap'
import { operations } from '../machines/api.ts'
import { apiCalls } from './operations.ts'
import { runAccessSeed } from './run.ts'

t.setTimeout(300_000)

t.test('every operation of the API has a generated caller', async (t) => {
  t.same(Object.keys(apiCalls).toSorted(), Object.keys(operations).toSorted())
})

t.test('responses, events and effects agree with the model of permissions, and a seed repeats its run', async (t) => {
  const logOf = async (seed: number): Promise<string> => {
    const lines: string[] = []
    await runAccessSeed(seed, (line) => lines.push(line))
    return lines.join('\n')
  }
  t.ok((await logOf(1)) === (await logOf(1)))
})
