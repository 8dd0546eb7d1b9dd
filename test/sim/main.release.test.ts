import t from 'tap'
import { spawnSync } from 'node:child_process'
import { compiled } from '../support/compiled.ts'
import { runSeed } from './runner/run.ts'

t.test('C18 a seed gives the same run in another process', async (t) => {
  const plan = { change: { faultsMs: 2000, members: 3, clients: 2, restores: 0 } } as const
  const args = [compiled('test/sim/main.js'), '--seed', '9', '--plan', JSON.stringify(plan), '--quiet']
  const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  const traceIn = /trace (\w+)$/m.exec(stdout)?.[1]
  t.equal(traceIn, runSeed(9, plan).trace)
})
