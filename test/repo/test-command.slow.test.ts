// Runs single tests in the ways that CONTRIBUTING.md describes.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { root } from '../support/compiled.ts'

const file = 'test/raft/quorum.test.ts'

function node(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: root,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'] },
  })
  return { status, stdout, stderr }
}

const npmTest = (...args: string[]) => node('scripts/test/main.mjs', ...args)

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

t.test('a directory runs only its own files, and the coverage report lists every module', async (t) => {
  const { status, stdout } = npmTest('test/lockfsm/state/', '--coverage')
  t.equal(status, 0)
  t.same(new Set(stdout.match(/(?<=^ok .* )test\/.*\//gm)), new Set(['test/lockfsm/state/']))
  t.match(stdout, /^ src\/lockfsm\/state +\| +[1-9]/m)
  for (const module of ['client', 'service', 'cli']) t.match(stdout, new RegExp(`^ src/${module} +\\|`, 'm'))
})

t.test('a mistake in the arguments gets a message of one line', async (t) => {
  for (const args of [
    ['test/missing'],
    ['test/raft/scripts'],
    [file, '--typo'],
    ['unit', '--grep', 'x'],
    ['unit', file],
  ])
    t.match(npmTest(...args), { status: 2, stderr: /^.*See npm test -- --help\.\n$/ }, args.join(' '))
})

t.test("tap's own runner runs a source file that starts the compiler and another process", async (t) => {
  t.match(node('node_modules/.bin/tap', 'test/base/unique-id.test.ts'), {
    status: 0,
    stdout: /^ok 1 - test\/base\/unique-id/m,
  })
})
