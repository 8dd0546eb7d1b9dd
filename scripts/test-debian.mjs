// Tests the Debian package and the container image on a clean Debian (test/install/*.debian.ts).
import { execFileSync } from 'node:child_process'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { cache, installNode } from './conda-packages.mjs'
import { isInPath, requirePackages } from './debian-packages.mjs'
import { runTests } from './run-tests.mjs'

if (process.getuid?.() !== 0 || !installNode(24)) {
  process.stderr.write('These tests need root, and micromamba to install Node.js 24.\n')
  process.exit(1)
}
requirePackages([
  { name: 'debootstrap', isThere: () => isInPath('debootstrap') },
  { name: 'systemd-container', isThere: () => isInPath('systemd-nspawn') },
  { name: 'buildah', isThere: () => isInPath('buildah') },
])

const debian = join(cache, 'holdfast-debian')
if (!existsSync(debian)) {
  process.stderr.write('making a clean Debian (only the first time)\n')
  const unfinished = `${debian}.${process.pid}`
  const include = '--include=systemd,systemd-sysv,dbus,man-db,bash-completion,curl'
  // What it mounts is gone with it, however it ends.
  execFileSync('unshare', ['--mount', 'debootstrap', '--variant=minbase', include, 'bookworm', unfinished])
  renameSync(unfinished, debian)
}
runTests('install', 'debian')
