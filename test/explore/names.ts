// Each member calls itself n1, the next one in the circle n2 and the last one n3. So members in the same situation are
// equal, and what one of them does is known for all.
import { asNodeId } from '../../src/base/ids.ts'
import type { NodeId } from '../../src/base/ids.ts'
import { ascending } from '../../src/raft/configuration.ts'
import type { Configuration } from '../../src/raft/entry.ts'

export const self = asNodeId('n1')
export const next = asNodeId('n2')
export const last = asNodeId('n3')
export const everybody: readonly NodeId[] = [self, next, last]

/** New names for n1, n2 and n3. */
export type Naming = readonly string[]

export const unchanged: Naming = ['n1', 'n2', 'n3']
/** For a circle in the opposite direction. */
export const mirrored: Naming = ['n1', 'n3', 'n2']

/** The names from the view of the member that sits that many places earlier. */
export function turnedBy(places: number): Naming {
  return unchanged.map((name, place) => unchanged[(place + places) % 3] ?? name)
}

/** A copy of plain data with renamed members and disks. */
export function renamed<Data>(data: Data, naming: Naming): Data
export function renamed(data: unknown, naming: Naming): unknown {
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

/** A configuration is in the order of the names. */
function inOrder(list: readonly unknown[]): readonly unknown[] {
  const isMember = (each: unknown): each is Configuration[number] =>
    typeof each === 'object' && each !== null && 'isLearner' in each
  return list.every(isMember) ? ascending(list) : list
}

function renamedText(text: string, naming: Naming): string {
  const place = ['n1', 'n2', 'n3'].indexOf(text.slice(0, 2))
  return place < 0 ? text : `${naming[place]}${text.slice(2)}`
}
