// Reads the source files of the repository, and the imports in them.
import { readdirSync, readFileSync } from 'node:fs'
import { join, posix, relative } from 'node:path'
import { root } from '../support/checkout.ts'

export function sourcesIn(directory: string): string[] {
  return readdirSync(join(root, directory), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort()
}

export function read(file: string): string {
  return readFileSync(join(root, file), 'utf8')
}

/** The static imports of a file. A target is a path from the root, or the name of a package. */
export function importsOf(file: string): { target: string; isType: boolean }[] {
  const pattern = /^(?:import|export)\s+(type\s+)?[^'";]*?from\s+'([^']+)'/gm
  return [...read(file).matchAll(pattern)].map(([, type, from = '']) => ({
    target: from.startsWith('.') ? posix.join(posix.dirname(file), from) : from,
    isType: type !== undefined,
  }))
}
