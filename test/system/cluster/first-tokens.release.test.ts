// Tests that tokens and session IDs keep growing when a cluster loses every disk, with and without a backup.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

const startedAt = Date.now()
const cluster = await ProcessCluster.start(t, 1)
const node = cluster.node('n1')
const backup = join(cluster.directory, 'young.backup')
const acquire = (body: object = {}) => callCluster(lockUrl(node.url, 'ledger', 'acquire'), { body })

/** Opens a session, and acquires a lock in it. */
async function issue(): Promise<{ token: number; session: string }> {
  const { body } = await callCluster(`${node.url}/v1/sessions`, { body: { ttlMs: 600_000 } })
  const session = String(body['session'])
  return { session, token: tokenIn(await acquire({ session })) }
}

async function loseDisk(flags: Readonly<Record<string, string>> = {}): Promise<void> {
  await node.kill()
  rmSync(node.directory, { recursive: true })
  node.start(flags)
  await node.ready()
}

let former = await issue()
writeFileSync(backup, (await callCluster(`${node.url}/v1/backup`, { method: 'GET' })).bytes)

t.test('a new cluster starts from the clock, and keeps counting after a crash', async (t) => {
  t.ok(former.token >= 1000 * startedAt && former.token <= 1000 * Date.now(), `${former.token}`)
  t.equal(former.session, `s-${former.token}`)
  await node.kill()
  node.start()
  await node.ready()
  t.equal(tokenIn(await callCluster(lockUrl(node.url, 'other', 'acquire'), { body: {} })), former.token + 1)
})

for (const [title, isRestored] of [
  ['a restore of its backup', true],
  ['a second restore of the same backup', true],
  ['a wipe after a restore', false],
  ['a second wipe', false],
] as const) {
  t.test(`S2 after ${title}, a former holder's token and session are below the new ones`, async (t) => {
    await loseDisk(isRestored ? { restore: backup } : {})
    if (isRestored) {
      const { status, body } = await acquire()
      t.equal(status, 423)
      t.ok(Number(body['quarantineMs']) > 300_000, 'by default, the old lease is waited out')
      await callCluster(`${node.url}/v1/cluster/quarantine/shorten`, { body: { remainingMs: 0 } })
    }
    const current = await issue()
    t.ok(current.token > former.token + 1, `${current.token} after ${former.token}`)
    t.has(await callCluster(lockUrl(node.url, 'ledger', 'release'), { body: { token: former.token } }), { status: 412 })
    t.has(await callCluster(`${node.url}/v1/sessions/${former.session}/renew`, { body: {} }), { status: 410 })
    former = current
  })
}
