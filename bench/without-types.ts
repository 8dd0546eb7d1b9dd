// Prepares the programs whose memory or start time is measured. Node.js would load its type stripper into their
// processes, and the measurement would include it.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { transformSync } from 'esbuild'

const copies = new Map<string, string>()

/** Returns the path of a temporary JavaScript copy of a module that imports only built-in modules and types. */
export function withoutTypes(file: string): string {
  return copies.getOrInsertComputed(file, writeCopy)
}

function writeCopy(file: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-bench-program-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const copy = join(directory, `${basename(file, '.ts')}.mjs`)
  writeFileSync(copy, transformSync(readFileSync(file, 'utf8'), { loader: 'ts' }).code)
  return copy
}
