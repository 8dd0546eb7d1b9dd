// Tells a bug in a search from a violation that it has found. The checks and the product report a violation by throwing, so a
// search catches everything, but it must not blame the product for its own mistakes.
import { pathToFileURL } from 'node:url'
import { root } from './checkout.ts'

/** A search was asked for something that it cannot do. */
export class HarnessError extends Error {}

/** Like `assert`, for what the harness expects of itself. Use `assert` wherever a bug in the product can be the cause. */
export function precondition(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new HarnessError(typeof message === 'string' ? message : message())
}

/** A check never reports a violation with one of these. */
const accidents = [HarnessError, TypeError, RangeError, ReferenceError, SyntaxError]

/** Rethrows such an error if it arose in test code, also as the cause of another. One from `src` is a violation. */
export function rethrowHarnessError(caught: unknown, context: string): void {
  for (let error = caught; error instanceof Error; error = error.cause) {
    const isAccident = accidents.some((kind) => error instanceof kind)
    if (isAccident && originOf(error) === 'test')
      throw new Error(`the search itself failed in ${context}`, { cause: error })
  }
}

/** Returns the top-level directory of the innermost stack frame that belongs to this repository. */
function originOf({ stack = '' }: Error): string | undefined {
  const relative = stack.replaceAll(pathToFileURL(root).href, '\0').replaceAll(root, '\0')
  return /^ +at .*\0(src|test)\//m.exec(relative)?.[1]
}
