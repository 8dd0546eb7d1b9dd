// A GET request to one node with a short timeout, from which commands conclude whether the node is up.
import { elapsedMs, ExchangeError } from '../../client/internal.ts'
import type { Environment } from '../../client/internal.ts'

/** A timeout that fires this late shows that this process was stalled. */
const stalledAfterMs = 500

export type ProbeEnvironment = Pick<Environment, 'clock' | 'exchange'>

/**
 * Rejects with an ExchangeError. A timeout during a stall of this process says nothing about the node, and neither does
 * an idle connection that was closed. The request is then sent once more.
 */
export async function probe(
  environment: ProbeEnvironment,
  request: { readonly endpoint: string; readonly path: string; readonly timeoutMs: number },
): ReturnType<Environment['exchange']> {
  const send = () => environment.exchange({ method: 'GET', ...request })
  const from = environment.clock.now()
  try {
    return await send()
  } catch (error) {
    if (!(error instanceof ExchangeError)) throw error
    const lateMs = elapsedMs({ from, to: environment.clock.now() }) - request.timeoutMs
    if (error.wasStale || (error.isTimeout && lateMs >= stalledAfterMs)) return await send()
    throw error
  }
}
