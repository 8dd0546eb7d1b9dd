// Runs the command with the real instrumenter on one small file.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { fromRoot } from '../../../support/checkout.ts'

function measure(...flags: string[]) {
  return spawnSync(process.execPath, [fromRoot('test/search/mutants/main.ts'), ...flags], { encoding: 'utf8' })
}

const sample = ['--random', '4', '--seed', '1', '--modules', 'src/lockfsm/collections/fifo.ts']

t.test('the command prints each kill and the score', async (t) => {
  const { status, stdout, stderr } = measure(...sample, '--tests', 'modules/lockfsm/collections/fifo.test.ts')
  t.equal(status, 0, stderr)
  t.match(stdout, /^killed \w+ src\/lockfsm\/collections\/fifo\.ts:\d+ by .*fifo\.test\.ts/m)
  t.match(stdout, /^The tests killed [1-4] of 4 mutants .* with the seed 1 /m)
})

t.test('survivors are listed with their lines, and do not fail the run', async (t) => {
  const { status, stdout, stderr } = measure(...sample, '--tests', 'modules/lockfsm/dedup/request-id-filter.test.ts')
  t.equal(status, 0, stderr)
  t.equal(stdout.match(/^not reached \w+ src\/lockfsm\/collections\/fifo\.ts:[1-9]\d* `/gm)?.length, 4)
  t.match(stdout, 'The tests killed 0 of 4 mutants')
})

t.test('a mistake in the flags is named', async (t) => {
  const mistakes = [
    { flags: ['--random', '4'], message: '--random needs the code to mutate' },
    { flags: ['--random', '4', '--modules', 'lokfsm'], message: 'there is no file or directory "lokfsm" in src' },
    { flags: ['--seed', '1'], message: '--seed needs --random' },
    { flags: [...sample, '--update'], message: '--update cannot be combined with --random' },
    { flags: [...sample, '--only', 'abc'], message: '--only names mutants that are not in this sample: abc' },
  ]
  for (const { flags, message } of mistakes) t.match(measure(...flags), { status: 2, stderr: message })
})
