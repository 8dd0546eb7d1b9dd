// How a partition group is stored in the cluster. Workers write this format, and nodes read it to show a group to
// operators. The group `orders` consists of ordinary locks:
//
// - `orders/partitions/<partition>`, held by the worker that runs the partition;
// - `orders/workers/<session>`, held by each member, with a `MemberRecord` as its metadata.

/** Every worker receives the events of all partitions, and recomputes the whole assignment when they change. */
export const partitionsMax = 10_000

export function partitionPrefixOf(group: string): string {
  return `${group}/partitions/`
}

/** A name that no lock can have, and that only a pause of all the group's partitions covers. */
export function anyPartitionOf(group: string): string {
  return `${partitionPrefixOf(group)}\0`
}

export function memberLockOf(group: string, session: string): string {
  return `${group}/workers/${session}`
}

/** Returns the group in which this lock is the session's member lock, or null if it is any other lock. */
export function groupOfMemberLock(lock: string, session: string): string | null {
  const suffix = memberLockOf('', session)
  return lock.length > suffix.length && lock.endsWith(suffix) ? lock.slice(0, -suffix.length) : null
}

/**
 * - `joining`: it has not completed its first roll call, and gets no partitions.
 * - `probation`: it joined while another member was unresponsive, so it may be that member's restarted process.
 * - `active`: it takes an even share.
 * - `standby`: its work hangs or keeps failing, so it takes only partitions for which no active member has room.
 */
const memberStatuses = ['joining', 'probation', 'active', 'standby'] as const
export type MemberStatus = (typeof memberStatuses)[number]

/** The states in which nodes show workers and partitions. src/api/partitions.ts explains them. */
export const workerStates = [...memberStatuses, 'unresponsive'] as const
export type WorkerState = (typeof workerStates)[number]
export const partitionStates = [
  'running',
  'stopping',
  'failing',
  'unresponsive',
  'hung',
  'unassigned',
  'paused',
] as const
export type PartitionState = (typeof partitionStates)[number]

/** What a member publishes about itself. */
export type MemberRecord = {
  /** The length of the member's list. */
  readonly partitions: number
  /** A hash of the list, which can be too long to publish. */
  readonly digest: string
  readonly maxPartitions: number | undefined
  /** Undefined if the record has no known status. Such a member gets no partitions. */
  readonly status: MemberStatus | undefined
  /** The latest roll call that the member has answered. */
  readonly round: number
  /** The latest roll call that the member has closed. */
  readonly closedRound: number
  /** Whether the member's client also works in other groups. */
  readonly hasOtherGroups: boolean
  /** Whether the list consists of the numbers from 0 to `partitions` - 1. */
  readonly isNumbered: boolean
  /** The names in the list, or as many as fit. */
  readonly names: readonly string[]
  /** Partitions whose work keeps failing on this member, or as many as fit. Those that it holds come first. */
  readonly failing: readonly string[]
  /** The number of failing partitions that the member holds and that do not fit into `failing`. */
  readonly unnamedFailing: number
  /** Why the first partitions in `failing` last failed. An empty string repeats the cause before it. */
  readonly causes: readonly string[]
  /** Partitions whose work is still running on this member although their locks were lost. */
  readonly hung: readonly string[]
}

/**
 * Reads a member's metadata. Any client can write it, so a missing or malformed field gets a harmless default. The lock
 * table stores `partitions`, so a change to how it is read requires a new cluster version.
 */
export function parseMemberRecord(metadata: Readonly<Record<string, unknown>> | null | undefined): MemberRecord {
  const { partitions, digest, maxPartitions, status, round, closedRound, names, failing, hung } = metadata ?? {}
  return {
    partitions: Math.min(countOf(partitions), partitionsMax),
    digest: typeof digest === 'string' ? digest : '',
    maxPartitions: countOf(maxPartitions) || undefined,
    status: memberStatuses.find((known) => known === status),
    round: countOf(round),
    closedRound: countOf(closedRound),
    hasOtherGroups: metadata?.['hasOtherGroups'] === true,
    isNumbered: metadata?.['isNumbered'] === true,
    names: namesOf(names),
    failing: namesOf(failing),
    unnamedFailing: countOf(metadata?.['unnamedFailing']),
    causes: namesOf(metadata?.['causes']),
    hung: namesOf(hung),
  }
}

/** Whether the member has missed a roll call: it has crashed, its event loop is blocked, or it gets no events. */
export function isUnresponsive({ status, round }: MemberRecord, closedRound: number): boolean {
  return status !== undefined && round < closedRound
}

/** Returns the published causes by partition. */
export function causesOf({ failing, causes }: MemberRecord): ReadonlyMap<string, string> {
  let cause = ''
  return new Map(failing.slice(0, causes.length).map((name, index) => [name, (cause = causes[index] || cause)]))
}

function countOf(value: unknown): number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0 ? value : 0
}

function namesOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((name) => typeof name === 'string') : []
}
