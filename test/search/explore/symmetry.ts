// Relative member IDs for symmetry reduction. Each member calls itself n1, the next member in the ring n2 and the last
// one n3. Members in the same situation then have equal states and share cached transitions.
import { asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { sortedById } from '../../../src/raft/configuration.ts'
import type { Configuration } from '../../../src/raft/entry.ts'

export const self = asNodeId('n1')
export const next = asNodeId('n2')
export const last = asNodeId('n3')
export const allMembers: readonly NodeId[] = [self, next, last]

/** A permutation of member IDs: the new IDs of n1, n2 and n3. */
export type Permutation = readonly string[]

export const unchanged: Permutation = ['n1', 'n2', 'n3']
/** The permutation that reverses the direction of the ring. */
export const mirrored: Permutation = ['n1', 'n3', 'n2']

/** Returns the permutation that gives the IDs as seen by the member that many positions earlier in the ring. */
export function rotatedBy(places: number): Permutation {
  return unchanged.map((name, place) => unchanged[(place + places) % 3] ?? name)
}

/** A copy of plain data with renamed members and disks. */
export function renamed<Data>(data: Data, naming: Permutation): Data
export function renamed(data: unknown, naming: Permutation): unknown {
  if (typeof data === 'string') return renamedText(data, naming)
  if (typeof data !== 'object' || data === null || data instanceof Uint8Array) return data
  if (Array.isArray(data)) return inOrder(data.map((each: unknown) => renamed(each, naming)))
  if (data instanceof Set) return new Set([...data].map((each: unknown) => renamed(each, naming)))
  if (data instanceof Map) {
    const entries = [...data].map((entry: readonly unknown[]) => renamed(entry, naming))
    // The core iterates over members in the order of their names.
    return new Map(entries.sort(([a], [b]) => (String(a) < String(b) ? -1 : 1)) as [unknown, unknown][])
  }
  const copy: Record<string, unknown> = {}
  for (const [key, value] of Object.entries(data)) copy[key] = renamed(value, naming)
  return copy
}

/** Re-sorts a list if it is a configuration, because configurations are ordered by member ID. */
function inOrder(list: readonly unknown[]): readonly unknown[] {
  const isMember = (each: unknown): each is Configuration[number] =>
    typeof each === 'object' && each !== null && 'isLearner' in each
  return list.every(isMember) ? sortedById(list) : list
}

function renamedText(text: string, naming: Permutation): string {
  const place = ['n1', 'n2', 'n3'].indexOf(text.slice(0, 2))
  return place < 0 ? text : `${naming[place]}${text.slice(2)}`
}
