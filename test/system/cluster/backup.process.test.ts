import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const old = await ProcessCluster.start(t, 1)
const file = join(old.directory, 'of-the-old.backup')
const o1 = old.node('n1')
let session = ''
let heldToken = 0
let lastToken = 0

async function acquire(node: ClusterNode, lock: string, body: object = {}): Promise<number> {
  return tokenIn(await callCluster(lockUrl(node.url, lock, 'acquire'), { body }))
}

t.test('a running node writes a backup while it serves other clients', async (t) => {
  session = String((await callCluster(`${o1.url}/v1/sessions`, { body: { ttlMs: 600_000 } })).body['session'])
  heldToken = await acquire(o1, 'held', { session })
  for (let n = 0; n < 50; n++) lastToken = await acquire(o1, `lock-${n}`, { ttlMs: 600_000 })
  const [response, meanwhile] = await Promise.all([fetch(`${o1.url}/v1/backup`), acquire(o1, 'meanwhile', { session })])
  t.equal(response.status, 200)
  t.equal(response.headers.get('content-type'), 'application/octet-stream')
  t.match(response.headers.get('content-disposition'), /^attachment; filename="holdfast-[0-9a-f]{8}-\d+\.backup"$/)
  t.match(response.headers.get('holdfast-index'), /^\d+$/)
  writeFileSync(file, Buffer.from(await response.arrayBuffer()))
  lastToken = Math.max(lastToken, meanwhile)
})

t.test('a cluster restored from a backup gives higher tokens, and old sessions and grants have ended', async (t) => {
  // The old cluster keeps issuing tokens. The restored one must start above those too.
  for (let n = 0; n < 20; n++) lastToken = await acquire(o1, `later-${n}`)
  const young = await ProcessCluster.prepare(t, 2)
  const restoredAt = Date.now()
  for (const node of young.nodes) node.start({ restore: file, 'restore-quarantine-ms': '0' })
  await Promise.all(young.nodes.map((node) => node.ready()))
  const y1 = young.node('n1')
  const y2 = young.node('n2')
  const ids = await Promise.all(
    [o1, y1, y2].map(async ({ url }) => (await callCluster(`${url}/v1/cluster`, { method: 'GET' })).body['clusterId']),
  )
  t.not(ids[0], ids[1])
  t.equal(ids[1], ids[2])

  t.match(await callCluster(`${y1.url}/v1/sessions/${session}/renew`, { body: {} }), {
    status: 410,
    body: { code: 'session_ended' },
  })
  t.match(await callCluster(lockUrl(y2.url, 'held', 'check'), { body: { token: heldToken } }), {
    body: { valid: false, holders: { length: 0 } },
  })
  t.match(await callCluster(lockUrl(y2.url, 'lock-1', 'release'), { body: { token: lastToken } }), {
    status: 412,
    body: { code: 'token_stale' },
  })
  const token = await acquire(y1, 'held')
  t.ok(token > lastToken, `${token}`)
  t.ok(token > 1000 * restoredAt, 'also above the tokens of a cluster that was restored earlier from this file')

  // It can be restarted with the same flags, and also without the file.
  await Promise.all(young.nodes.map((node) => node.stop()))
  y1.start({ restore: file })
  y2.start()
  await Promise.all([y1.ready(), y2.ready()])
  t.ok((await acquire(y2, 'other')) > token)
})

t.test('a node that already belongs to a cluster refuses to be restored', async (t) => {
  await o1.stop()
  o1.start({ restore: file })
  t.equal(await o1.exited(), exitCodes.config.code)
  t.match(o1.log, /already belongs to cluster [0-9a-f]{32}/)
  o1.start()
  await o1.ready()
})
