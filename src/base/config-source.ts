// Tracks whether the configuration of a running node has failed to reload. A node that cannot use a changed file
// keeps the previous content, so without a report a failed key revocation would go unnoticed until the next restart
// fails. Every source appears in `/v1/cluster`, `holdfast status`, the console and `holdfast_config_in_force`.
//
// A file that never reached a node causes no error there, so a source also reports values that the nodes can compare.

export class ConfigSource {
  /** `access_file`, `issuer_keys:ALIAS`, `http_tls` or `peer_tls`. */
  readonly name: string
  /** Why the node cannot serve its clients for lack of this source, or null. Such a node is not ready. */
  readonly obstacle: () => string | null
  /** The settings from this source that are in use and must be the same on all nodes. */
  sharedSettings: readonly SharedSetting[] = []
  readonly #warn: (message: string) => void
  #error: string | null = null
  #isMissing = false

  constructor(name: string, warn: (message: string) => void, obstacle: () => string | null = () => null) {
    this.name = name
    this.obstacle = obstacle
    this.#warn = warn
  }

  /** Why the source's current content failed to reload, or null if it did not. */
  get error(): string | null {
    return this.#error
  }

  /** Whether the source has failed to load, and the node has no earlier content to use instead. */
  get isMissing(): boolean {
    return this.#isMissing
  }

  /** Records that the content cannot be used. A message is logged once, however often the source is polled. */
  reject(message: string, { isMissing = false } = {}): void {
    if (message !== this.#error) this.#warn(message)
    this.#error = message
    this.#isMissing = isMissing
  }

  accept(): void {
    this.#error = null
    this.#isMissing = false
  }
}

export interface SharedSetting {
  /** `access_file`, `access_mode` or `issuer_keys:ALIAS`. */
  readonly setting: string
  /** An enum value or a digest. It is not secret. */
  readonly value: string
}

/** Keeps the settings of one node within the limits of a status frame. */
export const sharedSettingsMax = 64

export function sharedSettingsOf(sources: readonly ConfigSource[]): readonly SharedSetting[] {
  return sources.flatMap(({ sharedSettings }) => sharedSettings).slice(0, sharedSettingsMax)
}

/** The settings of a node's access control. `digest` is null without an access file. */
export function accessSettings({ mode, digest }: { mode: string; digest: string | null }): readonly SharedSetting[] {
  return [
    { setting: 'access_file', value: digest ?? 'none' },
    { setting: 'access_mode', value: mode },
  ]
}

export interface ConfigSourceError {
  readonly source: string
  readonly detail: string
}

/** Keeps the errors of one node within the limits of a status frame. */
export const configErrorLimits = { count: 16, detailLength: 1000 }

export function missingSourcesOf(sources: readonly ConfigSource[]): readonly string[] {
  return sources.flatMap(({ name, isMissing }) => (isMissing ? [name] : [])).slice(0, configErrorLimits.count)
}

export function configErrorsOf(sources: readonly ConfigSource[]): readonly ConfigSourceError[] {
  return sources
    .flatMap(({ name, error }) =>
      error === null ? [] : [{ source: name, detail: error.slice(0, configErrorLimits.detailLength) }],
    )
    .slice(0, configErrorLimits.count)
}
