import { execFileSync } from 'node:child_process'
import t from 'tap'
import { optimizationThresholds } from '../../../src/server/early-optimization.ts'
import { fromRoot } from '../../support/checkout.ts'

const thresholds = optimizationThresholds(process.versions.v8)
const skip = thresholds.length === 0 && 'this version of V8 keeps its defaults'

t.test('this release of Node.js knows the flags, and has the standard values', { skip }, async (t) => {
  const options = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })
  for (const { flag, standard } of thresholds) t.ok(options.includes(`default: ${flag}=${standard}\n`), flag)
})

t.test('Node.js 26 optimizes early, and untested versions of V8 keep their defaults', async (t) => {
  t.not(optimizationThresholds('14.6.202.34-node.34').length, 0)
  for (const version of ['15.0.1-node.1', '140.1.0']) t.same(optimizationThresholds(version), [])
})

t.test('L5 a node optimizes early only after the replay, and not while its event loop is busy', { skip }, async (t) => {
  const program = fromRoot('test/modules/server/early-optimization-phases.ts')
  const output = execFileSync(process.execPath, [program], { encoding: 'utf8', timeout: 60_000 })
  t.same(output.trim().split('\n'), ['replay: standard', 'calm: early', 'busy: standard', 'calm: early'])
})
