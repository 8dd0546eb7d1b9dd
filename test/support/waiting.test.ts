// Checks that the helpers which poll for a condition never mistake a missing value for a result.
import t from 'tap'
import { eventually } from './http/calling.ts'
import { until } from './processes/process-cluster.ts'

function pollOf(results: readonly (number | null | undefined | false)[]) {
  const left = [...results]
  return async () => left.shift()
}

t.test('`until` waits through null, undefined and false', async (t) => {
  t.equal(await until('a number arrives', pollOf([null, undefined, false, 0]), 0), 0)
})

t.test('`eventually` waits through null, undefined and false', async (t) => {
  t.equal(await eventually(pollOf([null, undefined, false, 0])), 0)
})
