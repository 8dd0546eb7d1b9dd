// A marker file in node_modules records which package-lock.json is installed, so that `npm ci` can be skipped.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'

export const installedMark = 'node_modules/.holdfast-installed'

/** Returns the marker's content. It is a hash rather than a modification time, which a fresh clone would reset. */
export function hashOfLock() {
  return createHash('sha256').update(readFileSync('package-lock.json')).digest('hex')
}
