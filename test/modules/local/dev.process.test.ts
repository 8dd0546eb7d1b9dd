// Tests `holdfast dev --nodes` and its subcommands.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { lockFile } from '../../../src/local/machine/file-lock.ts'
import { occupy } from '../../support/processes/cluster-script.ts'
import { deathOf, holdfast, isAlive, start } from '../../support/processes/command-line.ts'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { freePortRange, until } from '../../support/processes/process-cluster.ts'
import { splitOffLeader } from '../../support/processes/split-leader.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const data = temporaryDirectory(t)
const base = await freePortRange(3)
const url = (node: number): string => `http://127.0.0.1:${base + node}`
const dev = (t: Test, ...words: string[]) => holdfast(t, ['dev', ...words, '--data', data])

async function startCluster(t: Test, ...flags: string[]) {
  const parent = start(t, ['dev', '--nodes', '3', '--port', String(base + 1), '--data', data, ...flags])
  await parent.waitForOutput('Control-C')
  const pids = [1, 2, 3].map((node) => Number(readFileSync(join(data, `n${node}.pid`), 'utf8')))
  return { parent, pids }
}

t.test('with --faults, only the majority of a split grants locks, and SIGKILL leaves no node behind', async (t) => {
  const { parent, pids } = await startCluster(t, '--faults')
  await splitOffLeader(t, { url, run: async (...words) => (await dev(t, ...words)).out })
  t.match(await dev(t, 'split', '1', '2', '3'), { code: 112, err: /but not all/ })
  t.match(await dev(t, 'split', '4'), { code: 112, err: /specify a node number: 1, 2, 3/ })
  t.match(await dev(t, 'split', 'n1'), { code: 0 })
  parent.signal('SIGKILL')
  await deathOf(pids)
})

t.test('the next start keeps the locks but not the faults, and Control-C stops even a paused node', async (t) => {
  const { parent, pids } = await startCluster(t)
  t.match(await callCluster(lockUrl(url(1), 'before', 'acquire'), { body: {} }), { status: 423 })
  t.match(await dev(t, 'split', '1'), { code: 112, err: /started without --faults/ })
  t.match(await dev(t, '--nodes', '3'), { code: 112, err: /already running/ })
  process.kill(Number(pids[0]), 'SIGSTOP')
  parent.signal('SIGINT')
  t.match(await parent.ended, { code: 0, err: /^$/ })
  t.same(pids.filter(isAlive), [])
})

t.test('a second start in the same directory waits for the first', async (t) => {
  const directory = temporaryDirectory(t)
  const words = ['dev', '--nodes', '3', '--port', String(base + 1), '--data', directory]
  // These locks keep the first command from starting its nodes.
  const locks = await Promise.all([1, 2, 3].map((node) => lockFile(join(directory, `n${node}.lock`))))
  t.teardown(() => Promise.all(locks.map((lock) => lock.close())))
  start(t, words)
  await until('the first has saved its ports', async () => existsSync(join(directory, 'cluster')))
  await t.resolves(start(t, words).waitForError('waiting for another command'))
})

t.test('a cluster that cannot start or is not running is reported', async (t) => {
  t.match(await dev(t, 'heal'), { code: 115, err: /no cluster is running/ })
  t.match(await dev(t, '--faults'), { code: 112, err: /--faults needs --nodes/ })
  t.match(await dev(t, '--nodes', '5'), { code: 112, err: /data of a different cluster/ })
  await occupy(t, base + 3)
  t.match(await dev(t, '--nodes', '3', '--port', String(base + 1)), { code: 112, err: `port ${base + 3} is not` })
})
