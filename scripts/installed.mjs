// By a mark in node_modules we know whether the packages of the lock file are installed, and `npm ci` is not needed.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'

export const installedMark = 'node_modules/.holdfast-installed'

/** What the mark contains. Hashes rather than file times: a fresh clone gives every file the time of the checkout. */
export function hashOfLock() {
  return createHash('sha256').update(readFileSync('package-lock.json')).digest('hex')
}
