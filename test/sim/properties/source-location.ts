// Finds the file and line in the sources at which an error arose, although the tests run compiled code.
import { existsSync, readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../support/compiled.ts'

/** Is set for a process that runs in a copy of the build. It names the checkout, whose files have no mutant. */
export const checkoutVariable = 'TEST_MUTANT_CHECKOUT'

const checkout = process.env[checkoutVariable] ?? root

/** The innermost frame of this repository outside `assert`, as in `src/raft/log.ts:12`; null if there is none. */
export function sourceLocationOf({ stack = '' }: Error): string | null {
  const relative = stack.replaceAll(pathToFileURL(root).href, '\0').replaceAll(root, '\0')
  const frames = relative.matchAll(/^ +at .*\0((?:build|src|test)\/.+):(\d+):(\d+)/gm)
  for (const [, file = '', line, column] of frames) {
    if (/\/base\/assert\.[jt]s$/.test(file)) continue
    return inSource(file, { line: Number(line), column: Number(column) })
  }
  return null
}

/** Lines and columns count from 1. A file without a source map keeps its own location. */
function inSource(file: string, { line, column }: { line: number; column: number }): string {
  const mapPath = join(checkout, `${file}.map`)
  if (!existsSync(mapPath)) return `${file}:${line}`
  const map = new SourceMap(JSON.parse(readFileSync(mapPath, 'utf8')))
  const entry = map.findEntry(indexInCheckout(file, line - 1), column - 1)
  if (!('originalLine' in entry)) return `${file}:${line}`
  return `${file.replace(/^build\/(.+)\.js$/, '$1.ts')}:${entry.originalLine + 1}`
}

/** A mutant can add or remove lines, so this looks for the nearest equal line in the checkout's file. */
function indexInCheckout(file: string, index: number): number {
  const linesIn = (directory: string) => readFileSync(join(directory, file), 'utf8').split('\n')
  const text = linesIn(root)[index]
  const equal = linesIn(checkout).flatMap((each, position) => (each === text ? position : []))
  return equal.toSorted((a, b) => Math.abs(a - index) - Math.abs(b - index))[0] ?? index
}
