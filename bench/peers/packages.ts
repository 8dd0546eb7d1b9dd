// Detects which of the compared systems are installed. As root on Debian, installs the missing ones without starting
// their services.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Contender } from './system.ts'

const installer = fileURLToPath(new URL('../../../scripts/system-packages.mjs', import.meta.url))

/** Returns the systems that can be measured, and prints why the others are skipped. */
export function installMissing<Kind extends Contender>(contenders: readonly Kind[]): readonly Kind[] {
  const missing = new Set(
    contenders.flatMap(({ needs }) => (needs === null || isInstalled(needs) ? [] : [needs.package])),
  )
  if (missing.size > 0) spawnSync(process.execPath, [installer, ...missing], { stdio: 'inherit' })
  return contenders.filter(({ name, needs }) => {
    if (needs === null || isInstalled(needs)) return true
    console.log(`${name} is left out because ${needs.file} is missing. On Debian: apt-get install ${needs.package}`)
    return false
  })
}

function isInstalled({ file }: { readonly file: string }): boolean {
  return existsSync(file)
}
