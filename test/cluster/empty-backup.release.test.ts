// Tests the documented way to replace a cluster that was lost without a backup.
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { commandsBelow, pathWithCli } from '../support/docs/pages.ts'
import { callCluster, lockUrl, tokenIn } from '../support/processes/http-client.ts'
import { freePort, ProcessCluster } from '../support/processes/process-cluster.ts'

t.setTimeout(300_000)

t.test('a restore of an empty backup continues above the tokens of a lost cluster, also a second time', async (t) => {
  const cluster = await ProcessCluster.start(t, 1)
  const node = cluster.node('n1')
  const acquire = async () =>
    tokenIn(await callCluster(lockUrl(node.url, 'fenced', 'acquire'), { body: { ttlMs: 600_000 } }))
  const commands = commandsBelow('docs/operations/backups.md', 'Restore without a backup')
  await promisify(execFile)('bash', ['-ec', commands.replaceAll('7111', String(await freePort()))], {
    cwd: cluster.directory,
    env: { ...process.env, PATH: pathWithCli(join(cluster.directory, 'bin')) },
  })
  let lastToken = await acquire()
  for (let losses = 0; losses < 2; losses++) {
    await node.kill()
    rmSync(node.directory, { recursive: true })
    node.start({ restore: join(cluster.directory, 'empty.backup') })
    await node.ready()
    t.ok(lastToken < (lastToken = await acquire()))
  }
})
