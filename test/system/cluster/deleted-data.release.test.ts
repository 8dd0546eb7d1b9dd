// Starts a node again after its data was deleted while it ran, as Kubernetes and Docker do after any exit code.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

t.test('a node whose directory was deleted does not bootstrap a second cluster', async (t) => {
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  // A stall of this process must not look like the end of the deletion.
  node.signal('SIGSTOP')
  rmSync(node.directory, { recursive: true })
  node.signal('SIGCONT')
  t.equal(await node.exited(), exitCodes.damaged.code)
  node.start()
  t.equal(await node.exited(), exitCodes.damaged.code)
  t.match(node.log, /found the marker .*To start over on purpose.*recover from quorum loss/)
})

t.test('an idle node stops when its files are deleted, and recovers if those were only the state', async (t) => {
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  const acquire = async (lock: string) => tokenIn(await callCluster(lockUrl(node.url, lock, 'acquire'), { body: {} }))
  const empty = (name: string) => {
    for (const file of readdirSync(join(node.directory, name))) rmSync(join(node.directory, name, file))
  }
  const token = await acquire('a')
  empty('state')
  t.equal(await node.exited(), exitCodes.write_failed.code)
  t.match(node.log, /was deleted while the node was running. Start the node again: it rebuilds the state/)

  node.start({ 'no-bootstrap': 'true' })
  await node.ready()
  t.ok((await acquire('b')) > token)
  node.signal('SIGSTOP')
  for (const name of readdirSync(node.directory)) rmSync(join(node.directory, name), { recursive: true })
  node.signal('SIGCONT')
  t.equal(await node.exited(), exitCodes.damaged.code)
  t.notOk(existsSync(join(node.directory, 'log')), 'a node that cannot bootstrap may start with the empty directory')
})
