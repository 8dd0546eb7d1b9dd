// Deletes the data of a running node. storage/directory-watcher.test.ts tests which changes count as a loss.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exitCodes } from '../../src/server/exit-codes.ts'
import { openLevelLogStore } from '../../src/storage/level-log-store.ts'
import { call, lockUrl } from '../support/processes/http-client.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'

t.setTimeout(300_000)

t.test('a node whose directory is deleted acknowledges nothing, and leaves no directory that looks new', async (t) => {
  const node = (await ProcessCluster.start(t, 1)).node('n1')
  // A stall of this process must not look like the end of the deletion.
  node.signal('SIGSTOP')
  rmSync(node.directory, { recursive: true })
  node.signal('SIGCONT')
  await t.rejects(call(lockUrl(node.url, 'a', 'acquire'), { body: {} }))
  t.equal(await node.exited(), exitCodes.damaged.code)
  t.match(node.log, /holdfast: damaged: .* was deleted .*has lost acknowledged writes.*recover from quorum loss/)
  await t.rejects(openLevelLogStore(join(node.directory, 'log')), { name: 'DamagedError' })
})
