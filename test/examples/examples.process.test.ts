// Runs the examples, each of which asserts its own result. The PostgreSQL example runs in test/guards-real.
import t from 'tap'
import { runExample } from './run-example.ts'

// Each example starts a cluster and several processes, and the machine may be busy.
t.setTimeout(600_000)

for (const [name, claim] of [
  ['leader-election', 'nobody leads any more, and there was never more than one leader'],
  ['nightly-job', 'the job ran once'],
  ['shell-section', 'with holdfast run, 8 deposits make 8'],
  ['queue-workers', 'partition-5: '],
  ['python', '12 increments make 12'],
] as const) {
  t.test(`the example ${name} does what it claims`, async (t) => {
    const { code, said } = await runExample(name)
    t.equal(code, 0, said)
    t.match(said, claim)
  })
}

t.test('an unknown example is rejected with the names of the existing ones', async (t) => {
  const { code, said } = await runExample('no-such-example')
  t.equal(code, 2)
  t.match(said, 'leader-election')
})
