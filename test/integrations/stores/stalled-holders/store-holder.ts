// A holder in this process, for the guards whose rejections contain the code `LK412`.
import type { Holder, Increment, Outcome } from './adapter.ts'
import type { Relay } from './relay.ts'

export function storeHolder(relay: Relay, work: (increment: Increment) => Promise<unknown>): Holder {
  async function run(increment: Increment): Promise<Outcome> {
    try {
      await work(increment)
      return 'acknowledged'
    } catch (error) {
      if (String(error).includes('LK412')) return 'stale'
      throw error
    }
  }
  return { increment: (increment) => relay.during(increment, () => run(increment)) }
}
