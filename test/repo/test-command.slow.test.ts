// Runs single tests in the ways that CONTRIBUTING.md describes.
import t from 'tap'
import { npmTest } from './run-node.ts'

const file = 'test/raft/quorum.test.ts'

t.test('--grep shows the other tests as skipped, and fails if no file has a match', async (t) => {
  t.match(npmTest('test/base/transient.test.ts', file, '--grep', 'majorit'), {
    status: 0,
    stdout: /# SKIP[^]*# Subtest/,
  })
  t.match(npmTest(file, '--grep', 'a typo'), { status: 1, stderr: /No test has a title that matches "a typo"/ })
})

t.test('a file runs in the debugger', async (t) => {
  t.match(npmTest(file, '--inspect=0'), { status: 0, stderr: /Debugger listening/ })
})

t.test('a single file gets the exact patterns of the runner', async (t) => {
  t.match(npmTest('test/repo/patterns.test.ts'), { status: 0 })
})

t.test('a mistake in the arguments gets a message of one line', async (t) => {
  for (const args of [
    ['test/missing'],
    ['test/raft/scripts'],
    [file, '--typo'],
    ['unit', '--grep', 'x'],
    ['unit', file],
    ['unit', '--jobs', 'many'],
  ])
    t.match(npmTest(...args), { status: 2, stderr: /^.*See npm test -- --help\.\n$/ }, args.join(' '))
})
