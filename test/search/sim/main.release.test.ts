import t from 'tap'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fromRoot } from '../../support/checkout.ts'
import { runSeed } from './runner/run.ts'
import { BuildCopy } from '../mutants/build-copy.ts'
import { mutants } from '../mutants/catalog.ts'

t.setTimeout(300_000)

t.test('C18 a seed gives the same run in another process', async (t) => {
  const plan = { change: { faultsMs: 2000, members: 3, clients: 2, restores: 0 } } as const
  const args = [fromRoot('test/search/sim/main.ts'), '--seed', '9', '--plan', JSON.stringify(plan), '--quiet']
  const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  const traceIn = /trace (\w+)$/m.exec(stdout)?.[1]
  t.equal(traceIn, runSeed(9, plan).trace)
})

t.test('a timed search exits with 0 if it passes, 1 for a violation, and 2 for any other error', async (t) => {
  using copy = new BuildCopy()
  const run = (...args: string[]) =>
    spawnSync(process.execPath, ['test/search/sim/main.ts', ...args], { cwd: copy.root, encoding: 'utf8' })
  t.match(run('--core', '--seconds', '1'), { status: 0, stdout: /^\d+ seeds: .* 0 failed\n.*terms late/ })
  t.match(run('--seconds', '1'), { status: 0, stdout: /^(\d+ seeds of --\w+ in \d+ s, 0 failed\n)+$/ })
  t.match(run('--seconds', '200', '--seeds', '1'), { status: 0, stdout: /^(1 seeds of .* 0 failed\n){4,}$/ })
  t.match(run('--seconds', 'long'), { status: 2, stderr: /^--seconds must be a whole number/ })
  t.match(run('--seed', '1', '--plan', '{'), { status: 2, stderr: /SyntaxError/ })
  t.match(run('--seed', '1', '--plan', '{"change":{"faults":["crsh"]}}'), { status: 2, stderr: /unknown fault crsh/ })
  const unmodeled = JSON.stringify({ change: { isModeled: true, restores: 3, members: 1, faultsMs: 1000 } })
  t.match(run('--dense', '--seed', '7', '--plan', unmodeled), { status: 2, stderr: /the model knows no/ })
  t.match(run('--table', '--twice'), { status: 2, stderr: /^--table does not take --twice/ })
  t.match(run('--dense', '--faults', 'disk'), { status: 2, stderr: /cannot be combined/ })

  copy.apply(mutants.find(({ name }) => name === 'reads are served without a heartbeat round')?.edits ?? [])
  t.match(run('--seconds', '100'), { status: 1, stdout: /^seed \d+ of --\w+: 33: /m })
  const { status, stdout } = run('--core', '--seconds', '60')
  t.equal(status, 1)
  const [, seed = '', history = ''] = /--seed (\d+) --history '(.*)'/.exec(stdout) ?? []
  t.ok(history.split(';').length < 40, history)
  t.match(run('--core', '--seed', seed, '--history', history), { status: 1, stdout: /\n33: n\d confirms read/ })
  copy.apply([])
  t.equal(run('--core', '--seed', seed, '--history', history).status, 0, 'the history passes without the bug')
})

t.test('a crash of the product is a violation, but a crash of the search is not', async (t) => {
  using copy = new BuildCopy()
  const runWithCrashIn = (file: string, find: string, ...args: string[]) => {
    const lines = readFileSync(fromRoot(file), 'utf8').split('\n')
    const head = lines.find((line) => line.includes(find) && line.endsWith('{')) ?? find
    copy.apply([{ file, find: head, put: `${head} null.field;` }])
    return spawnSync(process.execPath, ['test/search/sim/main.ts', ...args], { cwd: copy.root, encoding: 'utf8' })
  }
  const searches = [
    [['--core'], 'src/raft/step.ts', 'function step('],
    [['--table'], 'src/lockfsm/apply.ts', 'function apply('],
    [['--dense', '--seed', '1'], 'src/lockfsm/apply.ts', 'function apply('],
  ] as const
  for (const [args, file, find] of searches)
    t.match(runWithCrashIn(file, find, ...args), { status: 1, stdout: /Cannot read properties of null/ })
  const checks = [
    [['--core'], 'test/support/raft/evidence.ts', 'beforeStep('],
    [['--calls', '--jobs', '1'], 'test/search/sim/calls/checks.ts', 'checkNotified('],
    [['--table', '--jobs', '1'], 'test/modules/lockfsm/mirror.ts', 'follow('],
    [['--dense', '--jobs', '1'], 'test/search/sim/checks/lock-checks.ts', 'committed('],
  ] as const
  for (const [args, file, find] of checks)
    t.match(runWithCrashIn(file, find, ...args), { status: 2, stderr: /the search itself failed in .*seed 1/ })
})

t.test('a failed precondition of the harness is no violation', async (t) => {
  using copy = new BuildCopy()
  copy.apply([
    { file: 'test/search/sim/machines/services.ts', find: 'node !== null && process !== null', put: 'false' },
  ])
  const args = ['test/search/sim/main.ts', '--seconds', '200', '--jobs', '1']
  t.match(spawnSync(process.execPath, args, { cwd: copy.root, encoding: 'utf8' }), {
    status: 2,
    stderr: /the search itself failed in .*--dense --seed 1.*the machine is running/s,
  })
})
