// Compares node_modules with package-lock.json, so that `npm ci` can be skipped when it would change nothing.
import { existsSync, readFileSync } from 'node:fs'

/** Returns whether an installation has finished, and has every package of the lock file at its version. */
export function isInstalled() {
  // npm writes this file last.
  if (!existsSync('node_modules/.package-lock.json')) return false
  const { '': _root, ...packages } = readJson('package-lock.json').packages
  return Object.entries(packages).every(([path, { version, optional, os }]) => {
    const manifest = `${path}/package.json`
    // The lock file lists the binaries of every platform.
    if (!existsSync(manifest)) return optional && os !== undefined
    return readJson(manifest).version.replace(/^v/, '') === version
  })
}

function readJson(path) {
  return JSON.parse(readFileSync(path, 'utf8'))
}
