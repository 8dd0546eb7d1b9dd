// Polls for a step of a node's startup that has no event of its own.

const pollMs = 100

/** Runs the action once, as soon as the condition holds. The wait does not keep the process alive. */
export function runWhen(condition: () => boolean, action: () => void): void {
  if (condition()) action()
  else setTimeout(runWhen, pollMs, condition, action).unref()
}
