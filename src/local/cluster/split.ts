// Splits and heals the network of a cluster. The split is a file that lists the nodes of one side. The relays read it
// before they forward anything, so a split is in force as soon as it is saved.
import { join } from 'node:path'
import { Failure } from '../../cli/common/failures.ts'
import { findFreeBase } from '../machine/ports.ts'
import { possibleNodes, readNumbers, saveText } from './layout.ts'
import type { Layout } from './layout.ts'

export function splitFileOf({ directory }: Layout): string {
  return join(directory, 'split')
}

/** Returns the layout of a cluster whose network can be split. */
export async function withFaults(layout: Layout): Promise<Layout> {
  const bases = Object.values({ ...layout.bases, ...layout.redisBases })
  const avoid = bases.flatMap((base) => possibleNodes.map((node) => base + node))
  return { ...layout, faults: { listenBase: await findFreeBase(possibleNodes.length, { avoid }) } }
}

/** Cuts these nodes off from the others. This replaces an earlier split. */
export function split(layout: Layout, side: readonly number[]): void {
  if (layout.faults === null)
    throw new Failure('usage', 'the cluster was started without --faults. Stop it, and start it with that flag')
  if (side.length === 0 || layout.nodes.every((node) => side.includes(node)))
    throw new Failure('usage', `specify the nodes to cut off: some of ${layout.nodes.join(', ')}, but not all`)
  saveText(splitFileOf(layout), `${side.join('\n')}\n`)
}

export function heal(layout: Layout): void {
  saveText(splitFileOf(layout), null)
}

/** Returns null if the network is not split. */
export function describeSplit(layout: Layout): string | null {
  const side = readNumbers(splitFileOf(layout))
  if (side === null) return null
  const cutOff = layout.nodes.filter((node) => side.includes(node))
  const others = layout.nodes.filter((node) => !side.includes(node))
  const names = (nodes: readonly number[]): string => nodes.map((node) => `n${node}`).join(', ')
  return `The network is split into {${names(cutOff)}} and {${names(others)}}.`
}

/** Whether two members are on different sides of the split in this file. */
export function separates(splitFile: string, members: readonly [string, string]): boolean {
  const side = (readNumbers(splitFile) ?? []).map((node) => `n${node}`)
  return side.includes(members[0]) !== side.includes(members[1])
}
