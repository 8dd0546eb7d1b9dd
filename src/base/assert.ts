/** Thrown when an invariant is violated. It means a bug, never a rejection or an outage, and stops the process. */
export class AssertionFailure extends Error {
  override readonly name = 'AssertionFailure'
}

/**
 * Throws AssertionFailure with `message` unless `condition` holds. Assertions stay on in production, so pass a function
 * where building the message costs more than the check.
 */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionFailure(typeof message === 'string' ? message : message())
}

/** For the default case of an exhaustive switch, so that an unhandled case is a compile error. */
export function unreachable(value: never): never {
  throw new AssertionFailure(`unreachable: ${JSON.stringify(value)}`)
}

/** Converts a caught value, which may be of any type, to an Error. */
export function asError(caught: unknown): Error {
  return caught instanceof Error ? caught : new Error(String(caught))
}
