// Measures a wait in a way that a busy machine cannot inflate, for tests that put an upper bound on it.

const tickMs = 50

/**
 * Returns how long the work took as the timers of this process see it: a stall of any length counts as one tick. The
 * result is never more than the wall time. Only use it for work that waits for nothing but this process.
 */
export async function timerTimeOf(work: Promise<unknown>): Promise<number> {
  let ticks = 0
  const timer = setInterval(() => ticks++, tickMs)
  await work.finally(() => clearInterval(timer))
  return ticks * tickMs
}
