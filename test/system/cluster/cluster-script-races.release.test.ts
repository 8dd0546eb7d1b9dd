// Tests two commands of `cluster.sh` at once. A test holds the lock of a node to stop the first command halfway.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { lockFile } from '../../../src/local/machine/file-lock.ts'
import { isListening } from '../../../src/local/machine/ports.ts'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { prepareScript, script } from '../../support/processes/cluster-script.ts'

t.setTimeout(600_000)

async function startOneNode(t: Test) {
  const cluster = await prepareScript(t)
  t.match(await cluster.run('up', '1'), { code: 0 })
  const options = { cwd: cluster.elsewhere, env: cluster.environment }
  const begin = (...words: string[]) => new RunningProcess(spawnForTest('bash', [script, ...words], options))
  return { ...cluster, begin }
}

const waits = (command: RunningProcess): boolean => command.err.includes('waiting for another command')

t.test('a node cannot start between the stop and the deletion of a wipe', async (t) => {
  const { folder, httpBase, pids, begin } = await startOneNode(t)
  writeFileSync(join(folder, 'n2.pid'), '')
  await using slowNode = await lockFile(join(folder, 'n2.lock'))
  const wipe = begin('wipe')
  await until('wipe has stopped n1', async () => pids()[0] === null)
  const start = begin('start', '1')
  await until('start waits, or has started n1', async () => waits(start) || start.out.includes('is listening'))
  await slowNode.close()
  t.match(await wipe.ended, { code: 0 })
  t.match(await start.ended, { code: 1, err: /no cluster in/ })
  t.notOk(await isListening(httpBase + 1))
  t.notOk(existsSync(folder))
})

t.test('a second up does not change the settings of nodes that are starting', async (t) => {
  const { folder, run, begin } = await startOneNode(t)
  await run('down')
  await using slowNode = await lockFile(join(folder, 'n1.lock'))
  const hasFaults = (): boolean => existsSync(join(folder, 'faults'))
  const first = begin('up', '--faults')
  await until('the first up has saved its settings', async () => hasFaults())
  const second = begin('up')
  await until('the second up waits, or has saved its own', async () => waits(second) || !hasFaults())
  await slowNode.close()
  for (const up of [first, second]) t.match(await up.ended, { code: 0, out: './cluster.sh split 1' })
})
