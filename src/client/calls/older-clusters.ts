// What older clusters lack, and how the client and the CLI handle it. The client does not ask for a cluster's version,
// which changes while it runs. It sends a request, and this table says which rejection means that the cluster is too old.
import { adviceIn } from './gateway-advice.ts'
import { elapsedMs } from '../shared/clock.ts'
import type { Clock, Instant } from '../shared/clock.ts'
import { HoldfastError, isHoldfastError } from '../shared/errors.ts'
import type { ErrorCode } from '../shared/errors.ts'

interface Feature {
  /** The cluster version (lockfsm/state/version.ts), or the release if a node offers the feature before it is finalized. */
  readonly needs: { readonly version: number } | { readonly release: string }
  /**
   * `omit` sends the request again without the feature. `explain` fails with an error that says what to upgrade.
   * `emulate` leaves it to the caller to get the result in another way.
   */
  readonly handling: 'omit' | 'explain' | 'emulate'
  /** The fields that an older cluster rejects with `invalid_request`. Default: the feature's key. */
  readonly fields?: readonly string[]
  /** The errors of a node that does not know the feature's route. */
  readonly codes?: readonly ErrorCode[]
  /** For `omit`: every request tries the feature first, even just after a rejection, because it changes the outcome. */
  readonly isAlwaysTried?: true
  /** For `explain`: the name in the message. Default: the feature's key. */
  readonly name?: string
  /** For `explain`: the error keeps the node's code, because released programs see it. Otherwise it is `invalid_request`. */
  readonly keepsCode?: true
}

export const features = {
  pollMs: { needs: { version: 2 }, handling: 'omit' },
  minHoldMs: { needs: { version: 2 }, handling: 'omit' },
  confirm: { needs: { version: 5 }, handling: 'omit' },
  retryMs: { needs: { version: 5 }, handling: 'omit' },
  expression: { needs: { version: 9 }, handling: 'omit' },
  supportsRevoke: { needs: { release: '0.3.0' }, handling: 'omit' },
  // An older node has no pages of runs, and returns all of its at most 100.
  limit: { needs: { release: '0.3.0' }, handling: 'omit' },
  // An interrupted attempt is reported as a failed one, without its cause.
  cause: { needs: { version: 5 }, handling: 'omit', fields: ['outcome', 'cause'], isAlwaysTried: true },
  // An older cluster has no lock delays, so a plain close has the same effect.
  force: { needs: { release: '0.2.0' }, handling: 'omit', isAlwaysTried: true },
  // An older cluster would replace a pause that ends later, so the client then looks for one first.
  shorten: { needs: { version: 11 }, handling: 'omit', isAlwaysTried: true },

  // An older node reads the route as the path of a lock named `acquire`.
  locks: {
    needs: { version: 4 },
    handling: 'explain',
    fields: [],
    codes: ['method_not_allowed'],
    name: 'a multi-lock',
  },
  // This field is a guarantee, so it must not be omitted.
  keep: { needs: { version: 5 }, handling: 'explain' },
  revoke: { needs: { version: 5 }, handling: 'explain', codes: ['not_found'] },
  pause: { needs: { version: 7 }, handling: 'explain', codes: ['not_found'] },
  // Without this field, the name would be read as a prefix.
  exact: { needs: { version: 11 }, handling: 'explain', name: 'pausing one lock whose name ends in * or /' },
  retireGroup: {
    needs: { version: 7 },
    handling: 'explain',
    codes: ['not_found', 'method_not_allowed'],
    keepsCode: true,
  },
  finalizeUpgrade: { needs: { release: '0.2.0' }, handling: 'explain', codes: ['not_found'], name: 'finalize-upgrade' },
  history: { needs: { release: '0.3.0' }, handling: 'explain', codes: ['not_found'] },
  partitions: { needs: { release: '0.4.0' }, handling: 'explain', codes: ['not_found'] },
  deadlocks: { needs: { release: '0.4.0' }, handling: 'explain', codes: ['not_found'] },
  // No request fails without it, but `holdfast status` warns.
  owners: { needs: { version: 4 }, handling: 'explain', fields: [] },

  // A single lock is polled instead.
  events: { needs: { release: '0.2.0' }, handling: 'emulate', codes: ['not_found'], name: 'watching a prefix' },
  // The CLI counts the members that a node reaches instead.
  canStop: { needs: { release: '0.3.0' }, handling: 'emulate', codes: ['not_found'] },
} as const satisfies Record<string, Feature>

export type FeatureName = keyof typeof features
type HandledBy<Handling> = {
  [Name in FeatureName]: (typeof features)[Name]['handling'] extends Handling ? Name : never
}[FeatureName]

export type GatedField = HandledBy<'omit'>

/** Whether the error of a request that used the feature means that the cluster lacks it. */
export function showsLackOf(feature: FeatureName, error: unknown): boolean {
  if (!isHoldfastError(error)) return false
  const { fields = [feature], codes = [] }: Feature = features[feature]
  return error.code === 'invalid_request' ? fields.includes(error.details.field ?? '') : codes.includes(error.code)
}

/** A gateway that changes paths causes the same error as an older node, so any advice on that in `cause` is kept. */
export function describeLackOf(feature: FeatureName, cause?: unknown): string {
  const { needs, name = feature }: Feature = features[feature]
  const advice = cause instanceof Error ? adviceIn(cause.message) : ''
  return 'version' in needs
    ? `${name} needs cluster version ${needs.version}: upgrade every node, then finalize the upgrade${advice}`
    : `${name} needs release ${needs.release} or later: upgrade every node${advice}`
}

/** Returns an error handler, which rethrows the error with an explanation if the cluster lacks the feature. */
export function explainLackOf(field: HandledBy<'explain'>): (cause: unknown) => never {
  return (cause) => {
    if (!isHoldfastError(cause) || !showsLackOf(field, cause)) throw cause
    const { keepsCode }: Feature = features[field]
    const { code, details } = keepsCode ? cause : ({ code: 'invalid_request', details: { field } } as const)
    throw new HoldfastError(code, `${code}: ${describeLackOf(field, cause)}`, { details, cause })
  }
}

const omitMs = 3000

/**
 * Tracks the request fields that an older cluster has rejected. Such a field is omitted for a few seconds and then tried
 * again, so that a running client uses a new feature soon after the upgrade has been finalized.
 */
export class GatedFields {
  readonly #clock: Clock
  readonly #rejectedAt = new Map<GatedField, Instant>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSupported(field: GatedField): boolean {
    const from = this.#rejectedAt.get(field)
    return from === undefined || elapsedMs({ from, to: this.#clock.now() }) > omitMs
  }

  /** Returns the sent field that the error rejects, or null. */
  noteRejection(error: unknown, sent: readonly GatedField[]): GatedField | null {
    const rejected = sent.find((field) => showsLackOf(field, error)) ?? null
    if (rejected !== null && !('isAlwaysTried' in features[rejected])) this.#rejectedAt.set(rejected, this.#clock.now())
    return rejected
  }

  /** Sends a request with the field if the cluster supports it, and otherwise without. */
  async send<Result>(field: GatedField, send: (isSupported: boolean) => Promise<Result>): Promise<Result> {
    try {
      if (this.isSupported(field)) return await send(true)
    } catch (error) {
      if (this.noteRejection(error, [field]) === null) throw error
    }
    return send(false)
  }
}
