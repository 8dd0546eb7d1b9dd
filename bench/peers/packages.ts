// Detects which of the compared systems are installed. As root on Debian, installs the missing ones without starting
// their services. Their client libraries are installed into a cache on first use, so that contributors need not have them.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { thisBuild } from '../builds.ts'
import type { Contender } from './system.ts'

const installer = fileURLToPath(new URL('../../scripts/system-packages.mjs', import.meta.url))

const libraries = ['etcd3@1.1.2', 'node-zookeeper-client@1.2.1']
const cache = join(thisBuild.directory, 'node_modules/.cache/holdfast-bench', libraries.join('+'))

export function installLibraries(): void {
  // npm writes the lock file last.
  if (existsSync(join(cache, 'package-lock.json'))) return
  const flags = ['--prefix', cache, '--package-lock', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']
  execFileSync('npm', ['install', ...flags, ...libraries], { stdio: 'inherit' })
}

/** Loads an installed library. The caller declares the types, because the library is absent at compile time. */
export function library<Exports>(name: string): Exports {
  return createRequire(join(cache, 'package.json'))(name)
}

/** Returns the systems that can be measured, and prints why the others are skipped. */
export function installMissing<Kind extends Contender>(contenders: readonly Kind[]): readonly Kind[] {
  const missing = new Set(
    contenders.flatMap(({ needs }) => (needs === null || isInstalled(needs) ? [] : [needs.package])),
  )
  if (missing.size > 0) installPackages([...missing])
  return contenders.filter(({ name, needs }) => {
    if (needs === null || isInstalled(needs)) return true
    console.log(`${name} is left out because ${needs.file} is missing. On Debian: apt-get install ${needs.package}`)
    return false
  })
}

/** Does nothing except as root on Debian. */
export function installPackages(names: readonly string[]): void {
  spawnSync(process.execPath, [installer, ...names], { stdio: 'inherit' })
}

function isInstalled({ file }: { readonly file: string }): boolean {
  return existsSync(file)
}
