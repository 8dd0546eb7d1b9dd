// Makes one request for each of many items, for commands that act on a whole selection.

/** Concurrent requests: enough to fill batched log entries, and few enough not to starve other clients. */
const concurrencyMax = 64

/** Runs `call` concurrently for the items. After a failure it starts no more calls and awaits those in flight. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  call: (item: Item) => Promise<void>,
): Promise<void> {
  const rest = items.values()
  const failures: unknown[] = []
  const work = async (): Promise<void> => {
    for (const item of rest) {
      if (failures.length > 0) return
      await call(item).catch((error: unknown) => failures.push(error))
    }
  }
  await Promise.all(Array.from({ length: concurrencyMax }, work))
  if (failures.length > 0) throw failures[0]
}
