// Compares node_modules with package-lock.json, so that npm is started only when it has something to do.
import { existsSync, readFileSync } from 'node:fs'

/** npm writes this list of the installed packages last. */
const record = 'node_modules/.package-lock.json'

/**
 * Returns whether an installation has finished, and has every package of the lock file at its version.
 * @param {{ omitsDev?: boolean }} options
 */
export function isInstalled({ omitsDev = false } = {}) {
  return existsSync(record) && missingPackages().every(({ dev }) => omitsDev && dev)
}

/**
 * The packages of the lock file that are absent, have another version, or were left by an unfinished installation.
 * @returns {{ path: string, dev: boolean }[]}
 */
export function missingPackages() {
  const recorded = readJson(record)?.packages ?? {}
  const isPresent = (path, { version, link, optional, os }) => {
    // The lock file lists the binaries of every platform.
    if (!existsSync(path)) return optional && os !== undefined
    return path in recorded && (link || readJson(`${path}/package.json`)?.version.replace(/^v/, '') === version)
  }
  return Object.entries(JSON.parse(readFileSync('package-lock.json', 'utf8')).packages)
    .filter(([path, locked]) => path.includes('node_modules/') && !isPresent(path, locked))
    .map(([path, { dev = false }]) => ({ path, dev }))
}

/** @param {string} path Returns null if a killed installation has left the file missing or truncated. */
function readJson(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    return null
  }
}
