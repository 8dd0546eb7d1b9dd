// Tests the explore command: its output on success, and its report of explorations that end early.
import t from 'tap'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { fromRoot } from '../../support/checkout.ts'
import { startExploration } from './walk.ts'
import { smallest } from './models.ts'

const main = fromRoot('test/search/explore/main.ts')

interface Command {
  readonly child: ChildProcess
  readonly said: () => string
}

function run(...args: string[]): Command {
  const child = spawnForTest(process.execPath, [main, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  let said = ''
  child.stdout.on('data', (chunk: Buffer) => (said += String(chunk)))
  return { child, said: () => said }
}

t.test('a model with custom bounds is explored completely, and the exit code is 0', async (t) => {
  const { child, said } = run('--only', 'commands', '--commands', '0', '--drops', '0', '--terms', '1')
  const [code] = await once(child, 'close')
  t.equal(code, 0)
  t.match(said(), /^commands +terms 1, /)
  t.match(said(), /^commands +[\d,]+ states, [\d,]+ transitions, depth \d+, \d+ s, whole$/m)
  t.match(said(), /0 broken$/m)
})

t.test('an interrupted command prints its progress and exits with 1', async (t) => {
  const { child, said } = run('--only', 'elections')
  await once(child.stdout ?? child, 'data')
  child.kill('SIGTERM')
  const [code] = await once(child, 'close')
  t.equal(code, 1)
  t.match(said(), /ended by SIGTERM$/m)
})

t.test('an exploration whose process is killed is reported as killed', async (t) => {
  const world = { kind: 'raft', bounds: { ...smallest, from: 'nothing', commands: 2 } } as const
  const { walker, report } = startExploration({ world, statesMax: 1e9, secondsMax: 600 }, ({ states }) => {
    if (states > 0) walker.kill('SIGKILL')
  })
  await t.rejects(report, { message: /^ended by SIGKILL after \d+ states$/ })
})
