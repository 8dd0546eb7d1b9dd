// Every limit that a cluster or a node can fill up to. The metrics, the alert, `holdfast status`, the log and the errors
// all derive from this table. A limit has the name that its rejection or its quota has.
import type { Access } from '../../access/access.ts'
import { documentBytes, documentBytesMax } from '../../access/replicated-document.ts'
import type { QuotaLimit } from '../../lockfsm/state/outcome.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { usedBy } from '../../lockfsm/state/usage.ts'
import * as views from '../../lockfsm/views/limits.ts'
import type { LimitUsage } from '../../lockfsm/views/limits.ts'
import type { TableResource } from '../../lockfsm/views/shares.ts'
import type { SpaceMonitor } from '../../node/host/free-space.ts'
import type { Connections } from '../auth/connections.ts'
import type { NodeResource, Quotas } from '../auth/quotas.ts'

export type LimitName = QuotaLimit | NodeResource | 'identityJobs' | 'identitiesDocument' | 'disk'

export interface LimitSources {
  /** Null until the node has loaded its state. */
  readonly table: LockState | null
  readonly access: Pick<Access, 'limitOf'> | null
  readonly pools: Quotas['pools']
  readonly connections: Pick<Connections, 'count' | 'max'>
  readonly disk: Pick<SpaceMonitor, 'freeBytes' | 'sizeBytes' | 'lowBytes'>
}

export interface Limit {
  readonly scope: 'cluster' | 'node'
  /** What the limit counts. It follows an amount, as in "10000 jobs" or "16 MiB of memory". */
  readonly unit: string
  readonly isBytes?: true
  /** The likely mistake and its remedy, in whole sentences without the last period. */
  readonly advice: string
  /** Returns null while the limit does not apply. */
  readonly measure: (sources: LimitSources) => LimitUsage | null
}

type Measure = Pick<Limit, 'scope' | 'measure'>

function inTable(measure: (table: LockState) => LimitUsage | null): Measure {
  return { scope: 'cluster', measure: ({ table }) => (table === null ? null : measure(table)) }
}

function inTablePool(resource: TableResource): Measure {
  return inTable((table) => views.poolUsage(table, resource))
}

function inNodePool(resource: NodeResource): Measure {
  return { scope: 'node', measure: ({ pools }) => ({ used: pools[resource].total, max: pools[resource].max }) }
}

/** Measures the identity that is nearest to its configured `limit`. */
function ofFullestIdentity(usageOf: (table: LockState, identity: string) => number): Measure {
  const measure: Limit['measure'] = ({ table, access }) => {
    if (table === null) return null
    let found: LimitUsage | null = null
    for (const identity of table.accounts.keys()) {
      const usage = { used: usageOf(table, identity), max: access?.limitOf(identity) ?? 0, fullest: identity }
      if (usage.max > 0 && (found === null || shareOf(usage) > shareOf(found))) found = usage
    }
    return found
  }
  return { scope: 'cluster', measure }
}

/** Only the last part of a large disk counts, because other programs may use most of it and still leave ample room. */
const diskCountedBytesMax = 5 * 2 ** 30

function diskUsage({ disk: { freeBytes, sizeBytes, lowBytes } }: LimitSources): LimitUsage | null {
  if (freeBytes === null || sizeBytes === null || lowBytes === 0 || lowBytes >= sizeBytes) return null
  const max = Math.min(sizeBytes - lowBytes, diskCountedBytesMax)
  return { used: max - Math.min(max, Math.max(0, freeBytes - lowBytes)), max }
}

const itemInJobName =
  'If job names contain the ID of an item, deduplicate the items in your database instead. Delete finished jobs with ' +
  '`holdfast forget-jobs PREFIX --older-than AGE`'
const tooManyCalls = 'Limit the concurrency of the clients, or spread them over the nodes'

export const limitTable: Readonly<Record<LimitName, Limit>> = {
  memory: {
    ...inTablePool('memory'),
    unit: 'of memory for locks and sessions',
    isBytes: true,
    advice:
      'Release leaked locks and sessions, whose memory is freed within 70 s, or give the smallest member more ' +
      'memory. `holdfast members` shows which that is',
  },
  jobs: { ...inTablePool('jobs'), unit: 'jobs', advice: `A finished job stays until it is deleted. ${itemInJobName}` },
  keptRuns: {
    ...inTablePool('kept_runs'),
    unit: 'of job runs with `keep`',
    isBytes: true,
    advice:
      'Use `keep` only for runs that are requested indefinitely. Forget runs that are no longer requested, or give the members more memory',
  },
  remembered: {
    ...inTablePool('tombstones'),
    unit: 'deduplication records',
    advice: 'Each request has one for 70 s after it ends. Look for a client that acquires locks in a tight loop',
  },
  sessions: {
    ...inTablePool('sessions'),
    unit: 'sessions',
    advice: 'An application may open sessions without closing them. Find it with `holdfast sessions`',
  },
  sessionless: {
    ...inTablePool('sessionless'),
    unit: 'requests without a session',
    advice: 'An application may acquire locks or set Redis keys without releasing them. Find them with `holdfast ls`',
  },
  severalAwaited: {
    ...inTablePool('multi_lock_waits'),
    unit: 'locks in waiting multi-lock requests',
    advice: 'Look for a stuck holder with `holdfast top`',
  },
  pauses: { ...inTable(views.pauseUsage), unit: 'pauses', advice: 'Resume some, or pause their common prefix' },
  perSession: {
    ...inTable(views.fullestSession),
    unit: 'locks in one session',
    advice: 'Its application may acquire locks without releasing them. Find it with `holdfast sessions`',
  },
  waitersPerLock: {
    ...inTable(views.longestQueue),
    unit: 'waiters for one lock',
    advice: 'Its holder may be stuck, or requests arrive faster than they finish. Find it with `holdfast top`',
  },
  severalPerLock: {
    ...inTable(views.longestMultiLockQueue),
    unit: 'multi-lock waiters for one lock',
    advice: 'Its holder may be stuck, or requests arrive faster than they finish. Find it with `holdfast top`',
  },
  requestedRuns: {
    ...inTable(views.mostRequestedRuns),
    unit: 'requested runs of one job',
    advice: 'Check that its schedulers are running, and wait for them to finish these runs',
  },
  attempts: {
    // These are the retries of one request. They end with it, so the cluster does not fill up with them.
    ...inTable(() => null),
    unit: 'waiting calls with the same request id',
    advice: 'Give each request its own id',
  },
  identity: {
    ...ofFullestIdentity(usedBy),
    unit: 'sessions, locks and waiting requests per identity',
    advice: "Look for leaked locks and sessions, or raise the identity's `limit`",
  },
  identityJobs: {
    ...ofFullestIdentity(({ jobs }, identity) => jobs.owned.get(identity) ?? 0),
    unit: 'jobs per identity',
    advice: `The identity's \`limit\` also applies to its jobs. ${itemInJobName}`,
  },
  identitiesDocument: {
    ...inTable(({ identities }) => identities && { used: documentBytes(identities.document), max: documentBytesMax }),
    unit: 'of replicated identities',
    isBytes: true,
    advice: 'Remove keys that are no longer used',
  },
  disk: {
    scope: 'node',
    measure: diskUsage,
    unit: 'of disk space just above the reserve',
    isBytes: true,
    advice: 'Free space on the file system of the data directory, or enlarge it',
  },
  connections: {
    scope: 'node',
    // The pool has only the connections of identities.
    measure: ({ connections }) => ({ used: connections.count, max: connections.max }),
    unit: 'client connections',
    advice:
      "An application may create clients without closing them. Otherwise raise the node's open file limit and memory",
  },
  listeners: {
    ...inNodePool('listeners'),
    unit: 'event streams',
    advice: 'An application may start watches without stopping them. Watch a prefix instead of many locks',
  },
  calls: { ...inNodePool('calls'), unit: 'new requests in progress', advice: tooManyCalls },
  upkeep_calls: { ...inNodePool('upkeep_calls'), unit: 'renewals and releases in progress', advice: tooManyCalls },
  waiting_calls: {
    ...inNodePool('waiting_calls'),
    unit: 'waiting requests',
    advice: 'Look for a stuck holder with `holdfast top`',
  },
  reads: { ...inNodePool('reads'), unit: 'reads in progress', advice: tooManyCalls },
  long_reads: {
    ...inNodePool('long_reads'),
    unit: 'long reads in progress',
    advice: 'Poll lists and crowded locks less often',
  },
  audit_lines: {
    ...inNodePool('audit_lines'),
    unit: 'audit events in ten seconds',
    advice: 'The audit log shows which callers cause them',
  },
}

export function shareOf({ used, max }: LimitUsage): number {
  return used / max
}

/** An amount with the unit of its limit. */
export function amountText({ unit, isBytes }: Limit, amount: number): string {
  if (isBytes !== true) return `${amount} ${unit}`
  return amount < 2 ** 20 ? `${amount} bytes ${unit}` : `${Math.round(amount / 2 ** 20)} MiB ${unit}`
}
