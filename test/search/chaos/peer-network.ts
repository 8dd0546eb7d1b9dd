// The fault injection interface of the network between members. A fault applies to a directed link. Several faults may
// affect the same link at once, and each is healed independently.
import type { ProxyMode } from '../../support/proxies/fault-proxy.ts'

export type LinkFaultKind = Exclude<ProxyMode, { kind: 'pass' }> | { readonly kind: 'loss'; readonly percent: number }

/** A fault on all traffic from member `from` to member `to`. */
export interface LinkFault {
  readonly from: string
  readonly to: string
  readonly how: LinkFaultKind
}

export interface ClusterPlan {
  readonly size: number
  /** The directory for data and logs. */
  readonly directory: string
  /** The path of an alternative server build, or null for the current build. */
  readonly program: string | null
}

/** Tracks the active link faults, and invokes a callback when they change. */
export class ActiveLinkFaults {
  readonly #imposed = new Set<readonly LinkFault[]>()
  readonly #apply: () => Promise<void>

  constructor(apply: () => Promise<void>) {
    this.#apply = apply
  }

  async add(troubles: readonly LinkFault[]): Promise<() => Promise<void>> {
    this.#imposed.add(troubles)
    await this.#apply()
    return () => {
      this.#imposed.delete(troubles)
      return this.#apply()
    }
  }

  /** Returns the effective fault on a link: a partition if there is one, otherwise the newest fault. */
  between(from: string, to: string): LinkFaultKind | null {
    const all = [...this.#imposed].flat().filter((trouble) => trouble.from === from && trouble.to === to)
    return (all.find(({ how }) => how.kind === 'cut') ?? all.at(-1))?.how ?? null
  }
}
