/** Thrown when the program contradicts itself: that is a bug, never a refusal or an outage. The shell stops the process. */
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

/** Ends an exhaustive switch: a new kind must fail to compile wherever it is not handled. */
export function unreachable(value: never): never {
  throw new AssertionFailure(`unreachable: ${JSON.stringify(value)}`)
}

/** Anything may be thrown; this makes an Error of it. */
export function asError(caught: unknown): Error {
  return caught instanceof Error ? caught : new Error(String(caught))
}
