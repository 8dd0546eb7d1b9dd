// The messages between the driver and an adapter. README.md describes them for authors of adapters.

export const recipes = ['acquire', 'withLock', 'once', 'lead'] as const
export type Recipe = (typeof recipes)[number]

export interface Start {
  readonly recipe: Recipe
  readonly endpoint: string
  readonly key: string
  readonly lock: string
  readonly ttlMs: number
  readonly mode: 'exclusive' | 'shared' | 'permits'
  readonly limit?: number
  readonly maxHoldMs?: number
}

export type Command =
  | ({ readonly command: 'start' } & Start)
  | { readonly command: 'check' | 'return' | 'throw' | 'close' }

export type Report =
  | { readonly report: 'started'; readonly token: number }
  | { readonly report: 'stopped'; readonly code: string; readonly endedBy: string | null }
  | { readonly report: 'checked'; readonly held: boolean }
  | { readonly report: 'error'; readonly code: string }
  | { readonly report: 'settled'; readonly code: string | null }
  | { readonly report: 'closed' }

/** The first line of an adapter. */
export interface Hello {
  readonly recipes: readonly string[]
}

/** Every other line, in both directions, names its cell. */
export type Line<Message> = Message & { readonly cell: string }
