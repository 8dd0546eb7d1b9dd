// Tracks whether configuration that a node reloads while it runs is in force. A node that cannot use a changed file
// keeps the previous content, so without a report a failed key revocation would go unnoticed until the next restart
// fails. Every source appears in `/v1/cluster`, `holdfast status`, the console and `holdfast_config_in_force`.

export class ConfigSource {
  /** `access_file`, `issuer_keys:ALIAS`, `http_tls` or `peer_tls`. */
  readonly name: string
  /** Why the node cannot serve its clients for lack of this source, or null. Such a node is not ready. */
  readonly obstacle: () => string | null
  readonly #warn: (message: string) => void
  #error: string | null = null

  constructor(name: string, warn: (message: string) => void, obstacle: () => string | null = () => null) {
    this.name = name
    this.obstacle = obstacle
    this.#warn = warn
  }

  /** Why the source's current content is not in force, or null if it is. */
  get error(): string | null {
    return this.#error
  }

  /** Records that the content cannot be used. A message is logged once, however often the source is polled. */
  reject(message: string): void {
    if (message !== this.#error) this.#warn(message)
    this.#error = message
  }

  accept(): void {
    this.#error = null
  }
}

export interface ConfigSourceError {
  readonly source: string
  readonly detail: string
}

/** Keeps the errors of one node within the limits of a status frame. */
export const configErrorLimits = { count: 16, detailLength: 1000 }

export function configErrorsOf(sources: readonly ConfigSource[]): readonly ConfigSourceError[] {
  return sources
    .flatMap(({ name, error }) =>
      error === null ? [] : [{ source: name, detail: error.slice(0, configErrorLimits.detailLength) }],
    )
    .slice(0, configErrorLimits.count)
}
