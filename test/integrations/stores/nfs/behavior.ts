// Runs in the guest: the file guard with the caches of real NFS clients, changes by hand, a full disk and outages.
import { execFileSync, spawnSync } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import * as fs from 'node:fs'
import { readFile } from 'node:fs/promises'
import t from 'tap'
import { guardedRead, guardedReplace } from '../../../../src/guard/index.ts'
import { program } from '../../../support/processes/command-line.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { withPauses } from '../stalled-holders/files.ts'
import { allMounts, hasSeparateCaches, networkOf, sharedFile, version3, version41 } from './mounts.ts'
import type { Paths } from './mounts.ts'

const warnings: string[] = []
process.on('warning', ({ message }) => warnings.push(message))

async function increment(path: string, token: number): Promise<void> {
  const before = await guardedRead({ path, token })
  await guardedReplace({ path, token }, String(Number(before ?? 0) + 1))
}

const stored = (file: Paths): string => fs.readFileSync(file.server, 'utf8')
const fenceEntries = (file: Paths): string[] => fs.readdirSync(`${file.server}.fence`).toSorted()
const tidyEntries = ['nfs', /^token-/, /-version-/, /^write-receipt-/]

function replaceByHand(path: string, content: string): void {
  fs.writeFileSync(`${path}.new`, content)
  fs.renameSync(`${path}.new`, path)
}

for (const mount of allMounts) {
  t.test(`${mount.name}: turns of three clients and the server are all stored, despite open readers`, async (t) => {
    t.ok(hasSeparateCaches(mount))
    const file = sharedFile(mount)
    for (const path of [file.a, file.b, file.c, file.a, file.b, file.c]) t.notOk(fs.existsSync(path))
    // The server comes first, so it starts with the protocol of local disks.
    await increment(file.server, 1)
    fs.chmodSync(file.server, 0o600)
    const readers: number[] = []
    const machines = [file.a, file.b, file.c, file.server]
    for (const [turn, path] of [...machines, ...machines, ...machines].entries()) {
      await increment(path, turn + 2)
      readers.push(fs.openSync(path, 'r'))
    }
    for (const reader of readers) fs.closeSync(reader)
    t.equal(stored(file), '13')
    t.equal(fs.statSync(file.server).mode & 0o777, 0o600)
  })

  t.test(`${mount.name}: a missing file is repaired, and a replaced one is reported`, async (t) => {
    const file = sharedFile(mount)
    await increment(file.a, 1)
    fs.rmSync(file.server)
    t.equal(String(await guardedRead({ path: file.a, token: 2 })), '1')
    t.equal(stored(file), '1')

    replaceByHand(file.server, '50')
    await t.rejects(guardedRead({ path: file.a, token: 3 }), { code: 'file_conflict' })
    await t.rejects(guardedReplace({ path: file.a, token: 3 }, 'blind'), { code: 'file_conflict' })
    execFileSync('sh', ['-c', `rm ${file.b}.fence/write-*`])
    await increment(file.a, 4)
    t.equal(stored(file), '51')
    t.match(fenceEntries(file), tidyEntries)
  })

  t.test(`${mount.name}: overlapping calls with one token all succeed, and agree afterwards`, async (t) => {
    const file = sharedFile(mount)
    fs.writeFileSync(file.server, 'written before')
    const work = async (path: string): Promise<void> => {
      for (let round = 0; round < 3; round++) {
        await guardedReplace({ path, token: 5 }, `written by ${path} in round ${round}`)
        t.match(String(await guardedRead({ path, token: 5 })), /^written by .* in round \d$/)
      }
    }
    await Promise.all([file.a, file.a, file.b, file.server].map(work))
    t.equal(stored(file), String(await guardedRead({ path: file.c, token: 5 })))
  })
}

for (const mount of [version3, version41]) {
  t.test(`${mount.name}: a full disk or a killed update leaves the old content and no garbage`, async (t) => {
    const file = sharedFile(mount)
    await increment(file.a, 1)
    const update = (script: string) =>
      spawnSync(process.execPath, [program, 'file', 'update', '--token', '2', file.a, '--', 'sh', '-c', script], {
        encoding: 'utf8',
      })
    t.match(update('head -c 80000000 /dev/zero; true'), { status: 118, stderr: /ENOSPC/ })
    t.match(update('head -c 2000000 /dev/zero; kill -9 $PPID'), { signal: 'SIGKILL' })
    t.equal(String(await guardedRead({ path: file.b, token: 2 })), '1')
    t.match(fenceEntries(file), tidyEntries)
  })

  t.test(`${mount.name}: a write succeeds if the server restarts before its reply arrives`, async (t) => {
    const file = sharedFile(mount)
    await increment(file.a, 1)
    const routeToClient = (verb: string) => execFileSync('ip', ['route', verb, 'blackhole', `${networkOf('a')}.2/32`])
    let isFirstRename = true
    const dropReplies = (operation: string): undefined => {
      if (operation === 'rename' && isFirstRename) routeToClient('add')
      isFirstRename &&= operation !== 'rename'
    }
    const written = withPauses(dropReplies, () => guardedReplace({ path: file.a, token: 1 }, 'second'))
    await until('the server has renamed the attempt', async () =>
      fenceEntries(file).some((name) => /-version-2-/.test(name)),
    )
    execFileSync('rpc.nfsd', ['0'])
    execFileSync('rpc.nfsd', ['--grace-time', '10'])
    routeToClient('del')
    await written
    t.equal(await readFile(file.server, 'utf8'), 'second')
  })
}

/** Runs `work`, and withdraws the export during the first of its operations that `matches`, as a failover can. */
async function withOutage<Result>(
  matches: (operation: string, path?: string) => boolean,
  work: () => Promise<Result>,
): Promise<Result> {
  let state: 'waiting' | 'withdrawn' | 'over' = 'waiting'
  const endOutage = (): void => {
    if (state !== 'withdrawn') return
    execFileSync('exportfs', ['-i', '-o', 'rw,sync,insecure,no_root_squash,no_subtree_check,fsid=256', '*:/mnt/fine'])
    state = 'over'
  }
  const pause = (operation: string, path?: string): undefined => {
    endOutage()
    if (state !== 'waiting' || !matches(operation, path)) return
    execFileSync('exportfs', ['-u', '*:/mnt/fine'])
    state = 'withdrawn'
  }
  const result = await withPauses(pause, work).finally(endOutage)
  if (state === 'waiting') throw new Error('the operation did not occur')
  return result
}

t.test('an existing file is not taken for missing while the export is withdrawn', async (t) => {
  const file = sharedFile(version3)
  fs.writeFileSync(file.server, 'existing')
  const opensFile = (operation: string, path?: string) => operation === 'open' && path === file.a
  t.equal(String(await withOutage(opensFile, () => guardedRead({ path: file.a, token: 1 }))), 'existing')
})

t.test('a former holder is fenced off although the export is withdrawn while its attempt is removed', async (t) => {
  const file = sharedFile(version3)
  await increment(file.a, 1)
  const progress = new EventEmitter()
  const stalled = once(progress, 'stalled')
  const resumed = once(progress, 'resumed')
  const stallAtRename = async (operation: string): Promise<void> => {
    if (operation !== 'rename') return
    progress.emit('stalled')
    await resumed
  }
  const former = withPauses(stallAtRename, () => guardedReplace({ path: file.a, token: 1 }, 'former'))
  await stalled
  const holdsContent = (name: string) => fs.readFileSync(`${file.server}.fence/${name}`, 'utf8') === 'former'
  const attempt = `${file.b}.fence/${fenceEntries(file).find(holdsContent)}`
  const removesAttempt = (operation: string, path?: string) => operation === 'unlink' && path === attempt
  // A read starts again after ESTALE, and then removes the attempt.
  t.equal(String(await withOutage(removesAttempt, () => guardedRead({ path: file.b, token: 2 }))), '1')
  progress.emit('resumed')
  await t.rejects(former, { code: 'token_stale' })
  t.equal(stored(file), '1')
})

t.test('no call failed to publish the file', async (t) => {
  t.same(warnings, [])
})
