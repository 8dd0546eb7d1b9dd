// Describes a pause in the same words in the errors of a node, the client and the command line.
import { printableJson } from './printable-json.ts'

/** An operator's pause, during which the cluster makes no new grant for a lock or a prefix. */
export interface Pause {
  /** The lock name or the prefix that is paused. A lock name that ends in `*` or `/` is followed by ` (exact)`. */
  readonly scope: string
  /** Set only for the pause of one lock whose name ends in `*` or `/`: that name. */
  readonly lock?: string | undefined
  /** The reason that the operator gave. */
  readonly reason: string | null
  /** Who paused the scope, as the operator stated it. */
  readonly owner: string | null
  /** The authenticated identity that paused the scope; null without access control. */
  readonly identity: string | null
  /** When the scope was first paused, as an ISO 8601 string in UTC. */
  readonly pausedAt: string
  /** When the pause is expected to end, as an ISO 8601 string in UTC; null if it lasts until it is resumed. */
  readonly endsAt: string | null
  /** The time until `endsAt`. */
  readonly endsInMs: number | null
}

type DescribedPause = Pick<Pause, 'reason' | 'owner' | 'identity' | 'endsAt'>

/**
 * Returns a phrase such as `paused by ops ("dana") until it is resumed: "release freeze"`. The operator chose the owner
 * and the reason, so both are quoted, which keeps a line break from injecting a line into a log.
 */
export function describePause({ reason, owner, identity, endsAt }: DescribedPause): string {
  const label = owner === null ? null : printableJson(owner)
  const who = identity !== null && label !== null ? `${identity} (${label})` : (identity ?? label)
  const until = endsAt === null ? 'it is resumed' : endsAt.replace(/\.\d+Z$/, 'Z')
  return `paused${who === null ? '' : ` by ${who}`} until ${until}${reason === null ? '' : `: ${printableJson(reason)}`}`
}
