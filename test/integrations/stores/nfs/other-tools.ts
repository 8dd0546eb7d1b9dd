// Runs in the guest: the file guard beside the tools that restore a backup, and commands that edit the file themselves.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import { guardedRead, guardedReplace } from '../../../../src/guard/index.ts'
import { program } from '../../../support/processes/command-line.ts'
import { coarseVersion3, sharedFile, softMounts, version3, version41 } from './mounts.ts'
import type { Paths } from './mounts.ts'

const stored = (file: Paths): string => readFileSync(file.server, 'utf8')

/** Runs the host's programs, which the guest would otherwise take from BusyBox. */
function shell(script: string, variables: Readonly<Record<string, string>>): void {
  execFileSync('/bin/sh', ['-c', script], { env: { PATH: '/usr/bin:/bin', ...variables } })
}

const restores = [
  { script: 'tar -c -C "$BACKUP" . | tar -x -C "$TARGET"', isConflict: true },
  { script: 'cp -a "$BACKUP/." "$TARGET"', isConflict: true },
  { script: 'rsync -a "$BACKUP/" "$TARGET"', isConflict: true },
  { script: 'rsync -aH "$BACKUP/" "$TARGET"', isConflict: true },
  { script: 'rsync -a --delete "$BACKUP/" "$TARGET"', isConflict: true },
  { script: 'rsync -aH --delete "$BACKUP/" "$TARGET"', isConflict: false },
  { script: 'cp -r "$BACKUP/." "$TARGET"', isConflict: false },
]

for (const [mount, restorer] of [
  [version3, 'server'],
  [version41, 'c'],
] as const) {
  for (const { script, isConflict } of restores) {
    t.test(`${mount.name}: a restore on ${restorer} is kept: ${script}`, async (t) => {
      const file = sharedFile(mount)
      const directories = { BACKUP: mkdtempSync(join(tmpdir(), 'backup-')), TARGET: dirname(file[restorer]) }
      await guardedReplace({ path: file.a, token: 1 }, 'good')
      shell('cp -a "$TARGET/." "$BACKUP"', directories)
      // The restorer makes the last write, because its tool would not get past its client's caches.
      await guardedReplace({ path: file.b, token: 2 }, 'damaged')
      await guardedReplace({ path: file[restorer], token: 2 }, 'damaged again')
      shell(script, directories)
      t.equal(stored(file), 'good')
      if (isConflict) {
        const conflict = { code: 'file_conflict', message: /restored from a backup.*delete .*write-\*/ }
        await t.rejects(guardedRead({ path: file.b, token: 3 }), conflict)
        await t.rejects(guardedReplace({ path: file.a, token: 3 }, 'blind'), conflict)
        t.equal(stored(file), 'good')
        shell('rm "$FENCE"/write-*', { FENCE: `${file.server}.fence` })
      }
      t.equal(String(await guardedRead({ path: file.b, token: 3 })), 'good')
      await guardedReplace({ path: file.a, token: 4 }, 'next')
      t.equal(stored(file), 'next')
    })
  }
}

t.test('after the marks are deleted, a lower token is rejected until the fence directory is deleted too', async (t) => {
  const file = sharedFile(version41)
  const variables = { FENCE: `${file.a}.fence` }
  await guardedReplace({ path: file.a, token: 9 }, 'old')
  shell('rm "$FENCE"/token-*', variables)
  await t.rejects(guardedReplace({ path: file.a, token: 5 }, 'new'), { code: 'token_stale' })
  shell('rm -r "$FENCE"', variables)
  t.equal(String(await guardedRead({ path: file.a, token: 5 })), 'old')
  await guardedReplace({ path: file.a, token: 5 }, 'new')
  t.equal(stored(file), 'new')
})

function update(path: string, script: string) {
  const args = [program, 'file', 'update', '--token', '2', path, '--', 'sh', '-c', script]
  return spawnSync(process.execPath, args, { encoding: 'utf8' })
}

const changed = { status: 118, stderr: /changed while the command ran/ }

for (const mount of [version41, coarseVersion3]) {
  t.test(`${mount.name}: update keeps a change that was made while its command ran`, async (t) => {
    const file = sharedFile(mount)
    writeFileSync(file.server, 'first')
    t.match(update(file.a, `printf ,unversioned >> ${file.b}`), changed)
    t.match(update(file.a, 'cat && printf ,printed'), { status: 0 })
    t.match(update(file.a, `printf ,here >> ${file.a}`), changed)
    t.match(update(file.a, `cat && printf ,server >> ${file.server}`), changed)
    t.match(update(file.a, `mv ${file.a} ${file.a}.old`), changed)
    const overlapping = `'${process.execPath}' '${program}' file update --token 2 ${file.b} -- sh -c 'cat && printf ,quick'`
    t.match(update(file.a, `cat && ${overlapping}`), { status: 118, stderr: /runs inside another update/ })
    t.equal(stored(file), 'first,unversioned,printed,here,server')
  })

  t.test(`${mount.name}: updates with one token take turns across machines`, async (t) => {
    const file = sharedFile(mount)
    const append = `"$NODE" "$CLI" file update --token 2 "$path" -- sh -c 'cat; sleep 1; printf x'`
    const variables = { NODE: process.execPath, CLI: program, PATHS: [file.a, file.b, file.c, file.a].join(' ') }
    shell(`for path in $PATHS; do ${append} & done; wait`, variables)
    t.equal(stored(file), 'xxxx')
  })
}

for (const mount of softMounts) {
  t.test(`${mount.name}: the guard rejects the mount, unless the caller opts out`, async (t) => {
    const file = sharedFile(mount)
    await t.rejects(guardedReplace({ path: file.a, token: 1 }, 'soft'), { code: 'unsafe_file_system' })
    t.match(update(file.b, 'printf soft'), { status: 118, stderr: /with the option soft.* option hard/ })
    await guardedReplace({ path: file.a, token: 1, allowUnsafeFileSystem: true }, 'allowed')
    t.equal(stored(file), 'allowed')
  })
}
