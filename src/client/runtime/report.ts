// Reports the failures of background work, which has no caller to reject: to the user's callback if there is one, and
// otherwise as a process warning. Every call of a user's callback goes through `runGuarded`.
import { inspect } from 'node:util'

export function warn(message: string): void {
  process.emitWarning(message, 'HoldfastWarning')
}

/**
 * Calls a user's callback, and passes what it throws or rejects with to `onFailure`. If the callback returns a promise,
 * returns one that resolves when that has settled.
 */
export function runGuarded(
  callback: () => unknown,
  onFailure: (error: unknown, how: 'threw' | 'rejected') => void,
): Promise<unknown> | undefined {
  try {
    const result = callback()
    if (typeof Object(result).then === 'function')
      return Promise.resolve(result).catch((error: unknown) => onFailure(error, 'rejected'))
  } catch (error) {
    onFailure(error, 'threw')
  }
  return undefined
}

/**
 * Passes `error` to the callback. Without one, or if the callback throws or rejects, it emits a warning that starts with
 * `subject`. It never throws, because a faulty callback must not end the background work.
 */
export function report(subject: string, error: unknown, callback?: (error: unknown) => unknown): void {
  const warnOf = (cause: unknown): void =>
    warn(
      `${subject}: ${cause instanceof Error ? (cause.stack ?? cause.message) : typeof cause === 'string' ? cause : inspect(cause)}`,
    )
  if (callback === undefined) warnOf(error)
  else void runGuarded(() => callback(error), warnOf)
}
