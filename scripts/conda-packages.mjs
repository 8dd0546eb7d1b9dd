// Programs for tests that Debian does not have, from conda-forge.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** It is gone when npm installs its packages anew. */
export const cache = fileURLToPath(new URL('../node_modules/.cache', import.meta.url))

/** Installs packages into a folder of the cache, unless it has `program`. False if micromamba is missing or fails. */
export function installFromConda({ folder, program, packages }) {
  const place = join(cache, folder)
  if (existsSync(join(place, 'bin', program))) return true
  const words = ['create', '-y', '-q', '-p', place, '-c', 'conda-forge', ...packages]
  return spawnSync('micromamba', words, { stdio: ['ignore', 'ignore', 'inherit'] }).status === 0
}

/** The latest Node.js of a major version. */
export function installNode(major) {
  return installFromConda({ folder: `holdfast-node/${major}`, program: 'node', packages: [`nodejs=${major}`] })
}
