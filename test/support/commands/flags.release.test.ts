import t from 'tap'
import { spawnSync } from 'node:child_process'
import { fromRoot } from '../checkout.ts'

t.test('--help prints the opening comment of a command’s file', async (t) => {
  for (const [command, option] of [
    ['sim', '--seeds N'],
    ['explore', '--only NAME'],
    ['chaos', '--minutes M'],
    ['mutants', '--update'],
  ] as const) {
    const program = fromRoot(`test/search/${command}/main.ts`)
    const { status, stdout } = spawnSync(process.execPath, [program, '--help'], { encoding: 'utf8' })
    t.equal(status, 0, command)
    t.match(stdout, option)
    t.notMatch(stdout, '//')
  }
})

t.test('an invalid flag is rejected with a one-line error', async (t) => {
  const program = fromRoot('test/search/sim/main.ts')
  for (const [wrong, told] of [
    [['--sedes', '4'], /'--sedes'/],
    [['--seeds', 'four'], /--seeds must be a whole number, not four/],
  ] as const) {
    const { status, stderr } = spawnSync(process.execPath, [program, ...wrong], { encoding: 'utf8' })
    t.equal(status, 2)
    t.match(stderr, told)
    t.equal(stderr.trimEnd().split('\n').length, 1, stderr)
  }
})
