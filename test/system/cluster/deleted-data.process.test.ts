// Deletes the data of a running node. modules/storage/directory-watcher.test.ts tests which changes count as a loss.
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { openLevelLogStore } from '../../../src/storage/level-log-store.ts'
import { call, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

/** Starts a single node whose data directory has a parent of its own, and deletes that parent. */
async function startAndDelete(t: Test, flags: Record<string, string> = {}) {
  const cluster = await ProcessCluster.prepare(t, 1)
  const node = cluster.node('n1')
  const parent = join(cluster.directory, 'parent')
  const data = join(parent, 'n1')
  const start = (): void => node.start({ data, ...flags })
  start()
  await node.ready()
  // The first version upgrade creates the journal, and a new file would make the deletion fail.
  const version = async () => (await call(`${node.url}/v1/cluster`, { method: 'GET' })).body['version']
  await until('the cluster is upgraded', async () => (await version()) === newestClusterVersion)
  // A stall of this process must not look like the end of the deletion.
  node.signal('SIGSTOP')
  rmSync(parent, { recursive: true })
  const write = () => call(lockUrl(node.url, 'a', 'acquire'), { body: {} })
  return { node, parent, data, start, write }
}

t.test('a node whose data is deleted acknowledges nothing, and its marker says how to start over', async (t) => {
  const { node, data, start, write } = await startAndDelete(t)
  node.signal('SIGCONT')
  await t.rejects(write())
  t.equal(await node.exited(), exitCodes.damaged.code)
  t.match(node.log, /holdfast: damaged: .* was deleted .*has lost acknowledged writes.*recover from quorum loss/)
  await t.rejects(openLevelLogStore(join(data, 'log')), { name: 'DamagedError' }, 'earlier releases stop too')
  start()
  t.equal(await node.exited(), exitCodes.damaged.code)
  t.match(node.log, /found the marker .*: node n1 stopped at 20.* To start over on purpose, delete \S+n1 again/)
  rmSync(data, { recursive: true })
  start()
  await node.ready()
})

t.test('a disposable node leaves nothing in place of its deleted data', async (t) => {
  const { node, parent, write } = await startAndDelete(t, { disposable: 'true' })
  node.signal('SIGCONT')
  await t.rejects(write())
  t.same([await node.exited(), existsSync(parent)], [exitCodes.damaged.code, false])
})

t.test('a node that was asked to stop leaves nothing in place of its deleted data', async (t) => {
  const { node, parent } = await startAndDelete(t)
  node.signal('SIGTERM')
  node.signal('SIGCONT')
  await node.exited()
  t.notOk(existsSync(parent))
})

t.test('a request to stop counts even if it arrives just as the node notices the deletion', async (t) => {
  const signalAtFinding = `const write = process.stdout.write.bind(process.stdout)
    process.stdout.write = (text) => (/ was deleted/.test(text) && process.kill(process.pid, 'SIGTERM'), write(text))`
  const { NODE_OPTIONS = '' } = process.env
  process.env['NODE_OPTIONS'] = `${NODE_OPTIONS} --import=data:text/javascript,${encodeURIComponent(signalAtFinding)}`
  t.teardown(() => void (process.env['NODE_OPTIONS'] = NODE_OPTIONS))
  const { node, parent, write } = await startAndDelete(t)
  node.signal('SIGCONT')
  t.not((await write().catch(() => null))?.status, 200)
  t.same([await node.exited(), existsSync(parent)], [exitCodes.damaged.code, false])
})
