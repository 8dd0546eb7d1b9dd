import { spawnSync } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { cachedDataVersionTag } from 'node:v8'
import t from 'tap'
import { earlyOptimizationFlags, optimizeEarlyWhen } from '../../src/server/process-setup.ts'

t.test('this release of Node.js knows its flags for early optimization', async (t) => {
  const flags = earlyOptimizationFlags(process.versions.v8)
  const { status, stderr } = spawnSync(process.execPath, [...flags, '--eval', '0'], { encoding: 'utf8' })
  t.same({ status, stderr }, { status: 0, stderr: '' })
})

t.test('Node.js 20 to 26 optimize early, and untested versions of V8 keep their defaults', async (t) => {
  for (const version of ['11.3.244.8-node.38', '12.4.254.21-node.56', '13.6.233.17-node.49', '14.6.202.34-node.34'])
    t.not(earlyOptimizationFlags(version).length, 0, version)
  for (const version of ['11.8.172.17-node.20', '15.0.1-node.1', '120.1.0']) t.same(earlyOptimizationFlags(version), [])
})

t.test('the flags for early optimization are set only once the log is replayed', async (t) => {
  // The tag is a hash of V8's flags.
  const before = cachedDataVersionTag()
  let polls = 0
  optimizeEarlyWhen(() => ++polls === 2)
  t.equal(cachedDataVersionTag(), before)
  const isReplayed = (): boolean => polls >= 2
  while (!isReplayed()) await pause(10)
  t.equal(cachedDataVersionTag() !== before, earlyOptimizationFlags(process.versions.v8).length > 0)
})
