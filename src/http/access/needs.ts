// How a route says who may call it. A route that does not say so keeps the node from starting.
import type { Right } from '../../access/rights.ts'
import type { App } from '../../service/backend.ts'

/**
 * The locks that a call concerns, as they go into its command: decoded, never as they stand in the URL. For a prefix the
 * right on some lock in it is enough, and the answer must leave out the others.
 */
export type Concerned = string | readonly string[] | { readonly prefix: string }

export interface RightNeeded<Asked> {
  readonly right: Right
  /** `someLock`: on any lock at all; the answer must then leave out what the caller may not read. */
  readonly on: 'someLock' | 'allLocks' | ((asked: Asked) => Concerned)
  /**
   * The call takes nothing new: it keeps or ends what was taken before. What was taken without an identity needs none
   * for that, and a key that was revoked may still end what its identity has.
   */
  readonly only?: 'keeps' | 'ends'
}

export type Needs<Asked> = RightNeeded<Asked> | 'nothing'

export function lockInPath({ params }: { readonly params: { readonly lock: string } }): string {
  return params.lock
}

export function prefixInQuery({ query }: { readonly query: { readonly prefix?: string } }): Concerned {
  return { prefix: query.prefix ?? '' }
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** `judged` is for routes/routes.ts to say, which sends every call through the gate. */
    readonly needs?: 'judged' | 'nothing'
  }
}

/** To be called before the routes are added. */
export function demandNeeds(app: App): void {
  app.addHook('onRoute', ({ method, url, config }) => {
    if (config?.needs === undefined) throw new Error(`${String(method)} ${url} does not say which right it needs`)
  })
}
