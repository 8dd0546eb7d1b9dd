// A worker's list of partitions, and the state of its group. src/base/partition-groups.ts describes the locks that make
// up a group.
import { createHash } from 'node:crypto'
import { partitionPrefixOf, partitionsMax } from '../../base/partition-groups.ts'
import type { MemberRecord } from '../../base/partition-groups.ts'
import { printableJson } from '../../base/printable-json.ts'
import type { SettingErrors } from '../setting-errors.ts'

/** Leaves room in a lock name for a session ID. */
const nameBytesMax = 256

export interface Group {
  readonly name: string
  /** The caller's partitions by their names, in the order of the caller's list. */
  readonly partitions: ReadonlyMap<string, number | string>
  /** The names, sorted, so that the order of a list does not matter. */
  readonly names: readonly string[]
  readonly isNumbered: boolean
  readonly digest: string
}

export interface ListChecks extends SettingErrors<'name' | 'partitions'> {
  /** Throws if no lock can have this name. */
  readonly checkLockName: (name: string) => void
}

/** Throws an error of `checks`. */
export function parseGroup(name: string, list: number | readonly string[], checks: ListChecks): Group {
  const { invalid, mustBe, checkLockName } = checks
  if (Buffer.byteLength(name) > nameBytesMax) throw mustBe('name', `at most ${nameBytesMax} bytes long`, name)
  const count = Array.isArray(list) ? list.length : Number.isInteger(list) ? Number(list) : 0
  if (count < 1 || count > partitionsMax)
    throw mustBe('partitions', `a whole number from 1 to ${partitionsMax}, or an array of that many names`, list)
  const prefix = partitionPrefixOf(name)
  const isNumbered = typeof list === 'number'
  const partitions = new Map<string, number | string>()
  for (const partition of isNumbered ? Array(list).keys() : list) {
    if (!isNumbered && (typeof partition !== 'string' || partition === ''))
      throw mustBe('partitions', 'an array of non-empty strings', list)
    checkLockName(prefix + partition)
    if (partitions.has(String(partition))) throw invalid('partitions', `${JSON.stringify(partition)} is named twice`)
    partitions.set(String(partition), partition)
  }
  const names = [...partitions.keys()].sort()
  const digest = hashOf(names.map((partition) => prefix + partition).join('\n')).slice(0, 16)
  return { name, partitions, names, isNumbered, digest }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

export interface Member extends MemberRecord {
  readonly session: string
  readonly owner: string | null
  /** The token of the member lock, which orders the members by the time at which they joined. */
  readonly token: number
  /** A pseudorandom number on which all workers agree. */
  readonly lot: number
}

export function lotOf(memberLock: string): number {
  return Number.parseInt(hashOf(memberLock).slice(0, 8), 16)
}

/** The members, holders and waiters of a group. */
export interface Snapshot {
  /** In the order in which they joined. */
  readonly members: readonly Member[]
  /** The holder of each partition, including partitions that are not in this worker's list. */
  readonly holders: ReadonlyMap<string, { readonly session: string | null; readonly token: number }>
  /** For each partition with a queue, the sessions of the waiters by their sequence numbers. */
  readonly queues: ReadonlyMap<string, ReadonlyMap<number, string | null>>
  /** The latest roll call that is known to have ended. */
  readonly closedRound: number
}

/** Returns a warning if another member has a different list, and otherwise null. */
export function describeDissent({ name, names, digest }: Group, { members }: Snapshot, session: string): string | null {
  const other = members.find((member) => member.digest !== digest && member.session !== session)
  if (other === undefined) return null
  const counts = `${names.length} here, ${other.partitions} at ${printableJson(other.owner)}`
  return `the workers of ${name} have different partitions (${counts}), which is normal only during a deployment`
}
