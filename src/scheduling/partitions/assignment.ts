// Divides partitions evenly among workers. plan.ts decides which workers and partitions take part.
//
// The result is balanced, and moves the fewest partitions that balance allows. It is also stable: releasing or
// acquiring a partition as the assignment prescribes does not change the assignment. Workers therefore agree on it even
// if they have seen different amounts of a rebalancing, and no partition moves twice.

export interface Taker {
  /** The most partitions that the worker takes; `Infinity` for no limit. */
  readonly max: number
  /** The partitions that the worker holds, longest held first. */
  readonly held: readonly string[]
  /**
   * If the partitions do not divide evenly, the workers with the lowest rank get one more. Without ranks, the workers
   * that already have one more keep it, which can save one move.
   */
  readonly rank?: number | undefined
}

/**
 * Returns the partitions of each worker. Partitions stay unassigned only if all workers are at their maximum. All
 * workers must pass the partitions and the takers in the same order.
 */
export function assign<Worker extends Taker>(
  partitions: readonly string[],
  takers: readonly Worker[],
): Map<Worker, string[]> {
  const shares = [...sharesOf(partitions.length, takers)]
  // With `flatMap`, a plan for 2,000 partitions takes half as long again.
  const kept = new Set<string>()
  for (const [{ held }, size] of shares) for (const partition of held.slice(0, size)) kept.add(partition)
  const unassigned = partitions.filter((partition) => !kept.has(partition))
  return new Map(
    shares.map(([taker, size]) => {
      const own = taker.held.slice(0, size)
      return [taker, [...own, ...unassigned.splice(0, size - own.length)]]
    }),
  )
}

/** Divides `total` evenly. A worker whose maximum is below an even share leaves the difference to the others. */
export function sharesOf<Worker extends Taker>(total: number, takers: readonly Worker[]): Map<Worker, number> {
  const uncapped = new Set(takers)
  let left = total
  for (const taker of takers.toSorted((a, b) => Math.min(a.max, total) - Math.min(b.max, total))) {
    if (taker.max > left / uncapped.size) break
    uncapped.delete(taker)
    left -= taker.max
  }
  const even = Math.floor(left / uncapped.size)
  // Ranking workers by their exact counts would not be stable, because the counts change during the rebalancing.
  const rankOf = ({ rank, held }: Worker): number => rank ?? Number(held.length <= even)
  const larger = new Set([...uncapped].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, left % uncapped.size))
  return new Map(takers.map((taker) => [taker, uncapped.has(taker) ? even + Number(larger.has(taker)) : taker.max]))
}
