// Assigns partitions to workers. Every worker computes the assignment for itself, so there is no coordinator.
//
// The result is balanced, and moves the fewest partitions that balance allows. It is also stable: releasing or
// acquiring a partition as the assignment prescribes does not change the assignment. Workers therefore agree on it even
// if they have seen different amounts of a rebalancing, and no partition moves twice.

export interface Member {
  /** The most partitions that the worker takes; `Infinity` for no limit. */
  readonly max: number
  /** The partitions that the worker holds, longest held first. */
  readonly held: readonly string[]
}

/**
 * Returns the partitions of each member. Partitions stay unassigned only if all members are at their maximum. All
 * workers must pass the partitions and the members in the same order.
 */
export function assign(partitions: readonly string[], members: readonly Member[]): Map<Member, readonly string[]> {
  const shares = sharesOf(partitions.length, members)
  const kept = new Set(shares.flatMap(({ member, size }) => member.held.slice(0, size)))
  const unassigned = partitions.filter((partition) => !kept.has(partition))
  return new Map(
    shares.map(({ member, size }) => {
      const own = member.held.slice(0, size)
      return [member, [...own, ...unassigned.splice(0, size - own.length)]]
    }),
  )
}

/** Divides `total` evenly. A member whose maximum is below an even share leaves the difference to the others. */
function sharesOf(total: number, members: readonly Member[]): { member: Member; size: number }[] {
  const uncapped = new Set(members)
  let left = total
  for (const member of members.toSorted((a, b) => Math.min(a.max, total) - Math.min(b.max, total))) {
    if (member.max > left / uncapped.size) break
    uncapped.delete(member)
    left -= member.max
  }
  const even = Math.floor(left / uncapped.size)
  // The remainder goes first to members that already hold more than an even share, which saves a move each. Ranking
  // them by their exact counts would not be stable, because the counts change during the rebalancing.
  const hasMore = (member: Member): number => Number(member.held.length > even)
  const larger = new Set([...uncapped].sort((a, b) => hasMore(b) - hasMore(a)).slice(0, left % uncapped.size))
  return members.map((member) => ({
    member,
    size: uncapped.has(member) ? even + Number(larger.has(member)) : member.max,
  }))
}
