// Runs single tests in the ways that CONTRIBUTING.md describes.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../support/checkout.ts'
import { node, npmTest } from './run-node.ts'

const file = 'test/modules/raft/quorum.test.ts'

t.test('--grep shows the other tests as skipped, and fails if no file has a match', async (t) => {
  t.match(npmTest('test/modules/base/transient.test.ts', file, '--grep', 'majorit'), {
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

t.test('the tests of the CLI also pass if nohup has started the runner', async (t) => {
  const script = 'nohup "$0" scripts/test/main.mjs test/modules/cli/under-lock.test.ts'
  const { status } = spawnSync('bash', ['-c', script, process.execPath], {
    cwd: root,
    env: { PATH: process.env['PATH'] },
  })
  t.equal(status, 0)
})

t.test('a file runs even if a program of its suite cannot be installed', async (t) => {
  const addNeed = `import { suites } from '${pathToFileURL(join(root, 'scripts/test/suites.mjs')).href}'
    const need = { obstacle: () => null, install: () => Promise.reject(new Error('the machine is offline')) }
    suites.find(({ name }) => name === 'unit').needs = [need]`
  t.match(node(`--import=data:text/javascript,${encodeURIComponent(addNeed)}`, 'scripts/test/main.mjs', file), {
    status: 0,
    stdout: /^ok 1 /m,
    stderr: /An installation failed.*the machine is offline/,
  })
})

t.test('a directory runs only its own files, and the coverage report lists every module', async (t) => {
  const { status, stdout } = npmTest('test/modules/lockfsm/state/', '--coverage')
  t.equal(status, 0)
  t.same(new Set(stdout.match(/(?<=^ok .* )test\/.*\//gm)), new Set(['test/modules/lockfsm/state/']))
  t.match(stdout, /^ src\/lockfsm\/state +\| +[1-9]/m)
  for (const module of ['client', 'service', 'cli']) t.match(stdout, new RegExp(`^ src/${module} +\\|`, 'm'))
})

t.test("tap's own runner runs a source file that starts the compiler and another process", async (t) => {
  t.match(node('node_modules/.bin/tap', 'test/modules/base/unique-id.test.ts'), {
    status: 0,
    stdout: /^ok 1 - test\/modules\/base\/unique-id/m,
  })
})

t.test("tap's own runner gets the exact patterns", async (t) => {
  t.match(node('node_modules/.bin/tap', 'test/repo/patterns.test.ts'), { status: 0 })
})
