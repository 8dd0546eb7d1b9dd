// Reports the failures of background work, which has no caller to reject: to the user's callback if there is one, and
// otherwise as a process warning.

export function warn(message: string): void {
  process.emitWarning(message, 'HoldfastWarning')
}

/**
 * Passes `error` to the callback. Without one, or if the callback throws or rejects, it emits a warning that starts with
 * `subject`. It never throws, because a faulty callback must not end the background work.
 */
export function report(subject: string, error: unknown, callback: ((error: unknown) => unknown) | undefined): void {
  const warnOf = (cause: unknown): void =>
    warn(`${subject}: ${cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)}`)
  if (callback === undefined) warnOf(error)
  else new Promise((resolve) => resolve(callback(error))).catch(warnOf)
}
