// Finds the file and line at which an error arose.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../../support/checkout.ts'

/** Is set for a process that runs in a copy with a mutant. It names the checkout, whose files have no mutant. */
export const checkoutVariable = 'TEST_MUTANT_CHECKOUT'

const checkout = process.env[checkoutVariable] ?? root

/** The innermost frame of this repository outside `assert`, as in `src/raft/log.ts:12`; null if there is none. */
export function sourceLocationOf({ stack = '' }: Error): string | null {
  const relative = stack.replaceAll(pathToFileURL(root).href, '\0').replaceAll(root, '\0')
  const frames = relative.matchAll(/^ +at .*\0((?:src|test)\/.+):(\d+):\d+/gm)
  for (const [, file = '', line] of frames) {
    if (file === 'src/base/assert.ts') continue
    return `${file}:${indexInCheckout(file, Number(line) - 1) + 1}`
  }
  return null
}

/** A mutant can add or remove lines, so this looks for the nearest equal line in the checkout's file. */
function indexInCheckout(file: string, index: number): number {
  const linesIn = (directory: string) => readFileSync(join(directory, file), 'utf8').split('\n')
  const text = linesIn(root)[index]
  const equal = linesIn(checkout).flatMap((each, position) => (each === text ? position : []))
  return equal.toSorted((a, b) => Math.abs(a - index) - Math.abs(b - index))[0] ?? index
}
