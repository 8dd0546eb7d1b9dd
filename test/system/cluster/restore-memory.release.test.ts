// Restores backups on nodes whose heaps are too small, or just large enough.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { ClusterNode, freePort, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { backupOfLocks, backupOfReleases, backupOfRuns } from './large-backups.ts'

t.setTimeout(600_000)

const directory = temporaryDirectory(t)
const runs = join(directory, 'runs.backup')
const locks = join(directory, 'locks.backup')
// Long names keep the number of records small. The runs take about 60 MiB of heap, and so do the locks.
writeFileSync(runs, backupOfRuns({ count: 60_000, nameLength: 500 }))
writeFileSync(locks, backupOfLocks({ count: 50_000, nameLength: 500 }))
const releases = join(directory, 'releases.backup')
writeFileSync(releases, backupOfReleases(350_000))

async function restore(
  t: Test,
  heapMiB: number,
  flags: Readonly<Record<string, string>>,
  nodeOptions = '',
): Promise<ClusterNode> {
  const place = { id: 'n1', httpPort: await freePort(), peerPort: await freePort() }
  const through = ['env', `NODE_OPTIONS=--max-old-space-size=${heapMiB} ${nodeOptions}`]
  const node = new ClusterNode(place, `n1=127.0.0.1:${place.peerPort}`, temporaryDirectory(t), {
    through,
    isOptimized: true,
  })
  node.start(flags)
  t.teardown(() => node.kill())
  return node
}

/** Returns the heap that the node asks for. */
async function checkRejection(t: Test, node: ClusterNode): Promise<number> {
  await until('the node has rejected the backup', async () => node.log.includes('it needs a heap of'))
  t.equal(await node.exited(), exitCodes.backup_damaged.code)
  t.notOk(existsSync(node.directory), 'no data directory was created')
  const [, heapMiB] = /--max-old-space-size=(\d+)/.exec(node.log) ?? assert.fail(node.log)
  return Number(heapMiB)
}

for (const [title, file, heapMiB] of [
  ['locks that cannot be loaded', locks, 48],
  ['releases that cannot be loaded', releases, 72],
  ['runs that can be loaded, but not served', runs, 96],
] as const)
  t.test(`a backup with ${title} is rejected, and restores with the heap that the error names`, async (t) => {
    const neededMiB = await checkRejection(t, await restore(t, heapMiB, { restore: file }))
    await t.resolves((await restore(t, neededMiB, { restore: file })).ready())
  })

for (const [title, flags, heapMiB] of [
  ['its locks, which end', { restore: locks }, 96],
  ['runs that are dropped', { restore: runs, 'restore-drop-runs': 'true' }, 96],
  ['only one copy of its runs', { restore: runs }, 128],
] as const)
  t.test(`a backup restores with a heap that has room for ${title}`, async (t) => {
    await t.resolves((await restore(t, heapMiB, flags)).ready())
  })

t.test('the trial restore ends even if a preloaded module has a timer', async (t) => {
  const agent = join(directory, 'agent.cjs')
  writeFileSync(agent, 'setInterval(() => {}, 60_000)')
  await t.resolves((await restore(t, 96, { restore: locks }, `--require ${agent}`)).ready())
})
