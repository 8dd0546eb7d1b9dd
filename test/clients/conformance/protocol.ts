// The messages between the driver and an adapter. README.md describes them for authors of adapters.

export const recipes = ['acquire', 'withLock', 'once', 'lead'] as const
export type Recipe = (typeof recipes)[number]

/** The recipes that call the work many times. An adapter lists them in `features`. */
export const workerRecipes = ['schedule', 'partitions'] as const
export type WorkerRecipe = (typeof workerRecipes)[number]

/** The recipes that only read. They come with the feature `inspect`. */
type ReadingRecipe = 'inspect' | 'list'

/** The recipes of the cluster cells. Each comes with the feature of its name, and `listen` with `listener`. */
type ClusterRecipe = 'tryLock' | 'withLocks' | 'observe' | 'watch' | 'listen' | 'runInSession' | 'view'

/** The parts of the protocol that an adapter has only if it lists them in `features`. */
export const features = [
  'endpoints',
  'shiftClock',
  'keyFile',
  'closeInside',
  'sessions',
  'sequence',
  'inspect',
] as const
/** Like `features`, for the parts that only the cluster cells use. */
export const clusterFeatures = [
  'tryLock',
  'withLocks',
  'observe',
  'watch',
  'listener',
  'hints',
  'notices',
  'runInSession',
  'setMetadata',
  'view',
] as const
/** The parts that an adapter has unless it lists them in `without`. */
const defaultFeatures = ['modes', 'close', 'limits'] as const
export type Feature =
  | (typeof features | typeof clusterFeatures | typeof defaultFeatures)[number]
  | WorkerRecipe
  | 'environment'

/** The driver skips the cells that need a feature that the adapter lacks. */
export function hasFeature(adapter: Hello, feature: Feature): boolean {
  const declared = [...defaultFeatures, ...(adapter.features ?? [])]
  // The notice stream carries the hints.
  if (declared.includes('notices')) declared.push('hints')
  return declared.includes(feature) && adapter.without?.includes(feature) !== true
}

/** An absent option has the library's default. */
interface WorkerOptions {
  readonly count?: number
  readonly names?: readonly string[]
  readonly maxPartitions?: number
  readonly healthyAfterMs?: number
  readonly lockDelayMs?: number
  readonly cron?: string
  readonly timeZone?: string
  readonly catchUpMs?: number
  readonly jitterMs?: number
  readonly startDeadlineMs?: number
  readonly drainMs?: number
  readonly maxAttempts?: number
  readonly retryMs?: number
}

export interface Start extends WorkerOptions {
  readonly recipe: Recipe | WorkerRecipe | ReadingRecipe | ClusterRecipe
  readonly endpoint: string
  /** All endpoints of the client, starting with `endpoint`. */
  readonly endpoints: readonly string[]
  /** Absent for a cluster without access control. */
  readonly key?: string
  /** A file that the client uses instead of `key`. */
  readonly keyFile?: string
  readonly lock: string
  readonly ttlMs: number
  readonly mode: 'exclusive' | 'shared' | 'permits'
  readonly limit?: number
  readonly maxHoldMs?: number
  /** The value that `lead` publishes. */
  readonly value?: string
  /** Cells with the same name here share a session, which the first of them opens with its `ttlMs`. */
  readonly session?: string
  /** Whether the call asks for its queue position, and reports `queued`. */
  readonly reportQueue?: true
  readonly metadata?: Readonly<Record<string, unknown>>
  /** The names that `withLocks` uses instead of `lock`. */
  readonly locks?: readonly string[]
  /** Whether `runInSession` takes `lock` as its member lock, with `metadata`. */
  readonly member?: true
  /** Whether `watch` or `view` takes `lock` as a prefix. */
  readonly prefix?: true
  /** The ID of the event after which `watch` resumes. */
  readonly after?: string
}

/** With the feature `environment`: a call on the client that takes all its connection settings from variables. */
export interface EnvironmentStart extends Omit<Start, 'endpoint' | 'endpoints' | 'key' | 'keyFile'> {
  readonly environment: true
  /** The client's timeout. With it, the call waits at most a second for the lock. */
  readonly timeoutMs?: number
  /** For this long, the work keeps the process as busy as the client's documentation allows. */
  readonly busyMs?: number
  /** Only for the CLI: its `--grace`. */
  readonly graceMs?: number
}

export type Command =
  | ({ readonly command: 'start' } & Start)
  | { readonly command: 'check' | 'return' | 'throw' | 'closeInside' | 'closeSession' | 'stop' }
  | { readonly command: 'close'; readonly timeoutMs?: number }
  | { readonly command: 'shiftClock'; readonly byMs: number }
  | { readonly command: 'setMetadata'; readonly metadata: Readonly<Record<string, unknown>> }
  | { readonly command: 'proclaim'; readonly value: string }

export type EnvironmentCommand =
  | ({ readonly command: 'start' } & EnvironmentStart)
  | { readonly command: 'return'; readonly token?: number }

export interface ListedLock {
  readonly lock: string
  readonly holders: readonly { readonly token: number; readonly sequence: number; readonly metadata: unknown }[]
  /** Only from `inspect`: the sequence numbers of the queue. */
  readonly waiters?: readonly number[]
}

/** An event of a watch. A field that the event lacks is null or absent. */
export interface EventReport {
  readonly report: 'event'
  readonly type: string
  readonly id?: string | null
  readonly lock?: string | null
  readonly token?: number | null
  readonly endedBy?: string | null
}

/** A holder in a view. A holder without metadata has null or an empty object. */
export interface ViewedHolder {
  readonly lock: string
  readonly token: number
  readonly metadata: unknown
  readonly revoked: boolean
}

/** A call of a view's listener. */
export type ChangeReport =
  | ({ readonly report: 'change'; readonly type: 'added' | 'changed' | 'removed' } & ViewedHolder)
  | { readonly report: 'change'; readonly type: 'synced' | 'stale' }

/** An event of the client's listener. */
export interface ListenerReport {
  readonly report: 'heard'
  readonly event: 'grant' | 'release' | 'loss' | 'renewal_late' | 'unreachable' | 'recovered'
  readonly lock?: string | undefined
  readonly token?: number
  readonly waitedMs?: number
  readonly heldMs?: number
  readonly endedBy?: string
}

export type Report =
  | EventReport
  | ListenerReport
  | ChangeReport
  | { readonly report: 'viewing' }
  | { readonly report: 'viewed'; readonly synced: boolean; readonly holders: readonly ViewedHolder[] }
  | { readonly report: 'updated'; readonly code: string | null }
  | { readonly report: 'listening' }
  | { readonly report: 'leader'; readonly token: number | null; readonly value: unknown }
  | { readonly report: 'queued'; readonly sequence: number; readonly position: number | null }
  | { readonly report: 'listed'; readonly locks: readonly ListedLock[] }
  | {
      readonly report: 'started'
      readonly token: number
      readonly sequence?: number
      readonly tokens?: readonly number[]
      /** Only from `runInSession`: the ID of the work's session. */
      readonly session?: string
    }
  | { readonly report: 'stopped'; readonly code: string; readonly endedBy: string | null }
  | { readonly report: 'checked'; readonly held: boolean }
  | { readonly report: 'checked'; readonly reachable: boolean }
  | { readonly report: 'error'; readonly code: string; readonly message?: string }
  | { readonly report: 'settled'; readonly code: string | null; readonly message?: string }
  | { readonly report: 'closed' }

export interface WorkerCommand {
  readonly command: 'check' | 'return' | 'throw'
  readonly token: number
}

/** The fields of a worker's reports. Each call of its work is identified by its token. */
export interface WorkerReports {
  readonly started: {
    readonly token: number
    readonly partition?: string
    readonly run?: string
    readonly attempt?: number
    readonly plannedAt?: number
  }
  readonly stopped: { readonly token: number; readonly code: string; readonly endedBy: string | null }
  readonly checked: { readonly token: number; readonly held: boolean }
  readonly error: { readonly code: string; readonly message: string; readonly runs?: readonly string[] }
  readonly settled: { readonly code: string | null; readonly message?: string }
}

/** The first line of an adapter. */
export interface Hello {
  readonly recipes: readonly string[]
  readonly features?: readonly string[]
  readonly without?: readonly string[]
}

/** Every other line, in both directions, names its cell. */
export type Line<Message> = Message & { readonly cell: string }
