// Writes the files of a build while nodes and commands may be running from it.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

/**
 * Leaves an unchanged file alone, because another process may be loading it, and the build may be read-only.
 * @param {string} path
 * @param {string | Uint8Array} content
 */
export function update(path, content) {
  if (existsSync(path) && readFileSync(path).equals(Buffer.from(content))) return
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}
