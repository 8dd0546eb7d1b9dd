// Divides the time of `npm run sim -- --seconds N` among its searches. They take turns seed by seed, so a bug that one of them
// finds quickly is found early, however long the whole search is.
import type { SearchName } from './searches.ts'

export type Shares = Readonly<Partial<Record<SearchName, number>>>

/** In percent. Whole nodes get the most, because their seeds are the slowest and cover the most code. */
export const defaultShares: Shares = { table: 12, dense: 50, calls: 15, access: 13, limits: 5, redis: 5 }

export interface Turn {
  readonly search: SearchName
  readonly seed: number
}

interface Progress {
  readonly search: SearchName
  readonly share: number
  seeds: number
  spentMs: number
}

export class Turns {
  readonly progress: readonly Progress[]
  readonly #from: number
  readonly #count: number

  /** Each search runs at most `count` seeds, starting at `from`. */
  constructor(shares: Shares, { from, count }: { readonly from: number; readonly count: number }) {
    this.progress = Object.entries(shares).map(([search, share]) => ({
      search: search as SearchName,
      share,
      seeds: 0,
      spentMs: 0,
    }))
    this.#from = from
    this.#count = count
  }

  /** Returns the next seed of the search that is furthest behind its share, or null if no seed is left. */
  take(): Turn | null {
    const [next] = this.progress
      .filter(({ seeds }) => seeds < this.#count)
      .toSorted((a, b) => a.spentMs / a.share - b.spentMs / b.share || a.seeds - b.seeds)
    return next === undefined ? null : { search: next.search, seed: this.#from + next.seeds++ }
  }

  charge({ search }: Turn, elapsedMs: number): void {
    for (const each of this.progress) if (each.search === search) each.spentMs += elapsedMs
  }
}
