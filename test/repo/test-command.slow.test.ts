// Checks the arguments of `npm test`.
import t from 'tap'
import { npmTest } from './run-node.ts'

const file = 'test/modules/raft/quorum.test.ts'

t.test('a mistake in the arguments gets a message of one line', async (t) => {
  for (const args of [
    ['test/missing'],
    ['test/modules/raft/scripts'],
    [file, '--typo'],
    ['unit', '--grep', 'x'],
    ['unit', file],
    ['unit', '--jobs', 'many'],
    ['release', '--part', 'typo'],
    ['long', '--part', 'core'],
  ])
    t.match(npmTest(...args), { status: 2, stderr: /^.*See npm test -- --help\.\n$/ }, args.join(' '))
})
