const pageMax = 1000

export interface PageRequest {
  readonly limit: number
  readonly cursor?: string
}

interface Page<Item> {
  readonly items: readonly Item[]
  readonly cursor: string | null
}

/** Reads pages of a list until it has `limit` items. `isCut` is true if the list has more items than that. */
export async function readPages<Item>(
  limit: number,
  read: (request: PageRequest) => Promise<Page<Item>>,
): Promise<{ readonly items: readonly Item[]; readonly isCut: boolean }> {
  const items: Item[] = []
  let cursor: string | null = null
  do {
    const page: Page<Item> = await read({
      limit: Math.min(pageMax, limit - items.length),
      ...(cursor === null ? {} : { cursor }),
    })
    items.push(...page.items)
    cursor = page.cursor
  } while (cursor !== null && items.length < limit)
  return { items, isCut: cursor !== null }
}
