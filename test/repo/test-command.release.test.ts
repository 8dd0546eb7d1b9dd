// The ways to run tests that take long to start: the coverage report, and tap's own runner.
import t from 'tap'
import { node, npmTest } from './run-node.ts'

t.test('a directory runs only its own files, and the coverage report lists every module', async (t) => {
  const { status, stdout } = npmTest('test/lockfsm/state/', '--coverage')
  t.equal(status, 0)
  t.same(new Set(stdout.match(/(?<=^ok .* )test\/.*\//gm)), new Set(['test/lockfsm/state/']))
  t.match(stdout, /^ src\/lockfsm\/state +\| +[1-9]/m)
  for (const module of ['client', 'service', 'cli']) t.match(stdout, new RegExp(`^ src/${module} +\\|`, 'm'))
})

t.test("tap's own runner runs a source file that starts the compiler and another process", async (t) => {
  t.match(node('node_modules/.bin/tap', 'test/base/unique-id.test.ts'), {
    status: 0,
    stdout: /^ok 1 - test\/base\/unique-id/m,
  })
})

t.test("tap's own runner gets the exact patterns", async (t) => {
  t.match(node('node_modules/.bin/tap', 'test/repo/patterns.test.ts'), { status: 0 })
})
