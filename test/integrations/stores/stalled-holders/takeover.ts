// Successors for holders that get their locks and tokens from a real node, and so ignore the suite's tokens.
import type { TestCluster } from '../../../../src/testing/index.ts'
import type { Holder } from './adapter.ts'

/** A holder with this TTL sends no renewal during a history, and so does not notice that it has lost its lock. */
export const ttlMs = 600_000

/**
 * Returns a successor that first takes the counter's lock away from the former holder. It does not stall, because the
 * order of the steps inside a store does not depend on the kind of lock.
 */
export function takingOver(cluster: TestCluster, holder: Holder, lockOf = (resource: string) => resource): Holder {
  const observer = cluster.client()
  return {
    async increment(increment) {
      const name = lockOf(increment.resource)
      // The former holder may have released the lock, even while it is stalled: a driver does not wait for the message
      // that closes its connection.
      await cluster.loseLock(name).catch(async (error: unknown) => {
        const { holders } = await observer.inspect(name)
        if (holders.length > 0) throw error
      })
      return holder.increment({ ...increment, step: async () => {} })
    },
  }
}

/** Returns a successor that takes over only the counter's lock, and passes its token to `holder`. */
export function takingOneLock(cluster: TestCluster, holder: Holder): Holder {
  const client = cluster.client()
  return takingOver(cluster, {
    increment: (increment) =>
      client.withLock(increment.resource, { ttlMs }, ({ token }) => holder.increment({ ...increment, token })),
  })
}
