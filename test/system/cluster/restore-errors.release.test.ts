import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { firstClusterVersion } from '../../../src/base/ids.ts'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { readRestorable } from '../../../src/server/restore-file.ts'
import { BackupEncoder } from '../../../src/storage/backup-format.ts'
import { someBootstrapRecord } from '../../modules/storage/builders.ts'
import { call, callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const folder = temporaryDirectory(t)
const encoder = new BackupEncoder()
/** The backup of a cluster in which nothing has happened yet. */
const bytes = Buffer.concat([
  encoder.open({ ...someBootstrapRecord, checkpoint: null, version: firstClusterVersion }),
  encoder.close(),
])
const file = join(folder, 'good.backup')
writeFileSync(file, bytes)

t.test('a file that is not an intact backup is rejected before anything is written', async (t) => {
  const flipped = Buffer.from(bytes)
  flipped[bytes.length >> 1] = (flipped[bytes.length >> 1] ?? 0) ^ 4
  const newer = Buffer.from(bytes)
  newer[16] = 99
  const wrong: readonly (readonly [string, Buffer | null, RegExp])[] = [
    ['flipped', flipped, /its checksum is wrong/],
    ['cut', bytes.subarray(0, -1), /its checksum is wrong/],
    ['foreign', Buffer.from('#!/bin/sh\nexit 1\n'.repeat(10)), /it is not a backup/],
    ['newer', newer, /format version 99/],
    ['missing', null, /ENOENT/],
  ]
  for (const [name, content, message] of wrong) {
    const path = join(folder, `${name}.backup`)
    if (content !== null) writeFileSync(path, content)
    await t.rejects(readRestorable(path, { keepsRuns: true, quarantine: 0 }), { code: 'backup_damaged', message })
  }
  const node = (await ProcessCluster.prepare(t, 1)).node('n1')
  node.start({ restore: join(folder, 'flipped.backup') })
  t.equal(await node.exited(), exitCodes.backup_damaged.code)
  t.match(node.log.split('\n').at(-2), /its checksum is wrong/)
  t.notOk(existsSync(node.directory), 'no data directory was created')
})

t.test('members do not bootstrap a cluster unless all are given the same backup', async (t) => {
  const cluster = await ProcessCluster.prepare(t, 2)
  const restored = cluster.node('n1')
  const without = cluster.node('n2')
  restored.start({ restore: file })
  without.start()
  await until('the refusal is in the log', async () => without.log.includes('other_backup'))
  const ready = await until('it answers', async () => call(`${restored.url}/readyz`, { method: 'GET' }))
  t.equal(ready.status, 503)
  await without.stop()
  without.start({ restore: file })
  await Promise.all(cluster.nodes.map((node) => node.ready()))
  t.match(await callCluster(lockUrl(without.url, 'a', 'acquire'), { body: {} }), { body: { detail: /quarantine/ } })
})
