// The base ports of `cluster.sh`. They come from the environment, and are saved with the cluster so that later commands
// do not depend on it.
import { Failure } from '../../cli/common/failures.ts'
import { defaultBases, isBootstrapped, possibleNodes } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { isListening, portMax } from '../machine/ports.ts'

type PortKind = keyof typeof defaultBases

/** Returns the base port in the environment, or else `fallback`. `checkBases` rejects an invalid one. */
function baseOf(kind: PortKind, fallback: number = defaultBases[kind]): number {
  const text = process.env[variableOf(kind)] || String(fallback)
  return /^[1-9]\d*$/.test(text) ? Number(text) : Number.NaN
}

function variableOf(kind: string): string {
  return `HOLDFAST_${kind.toUpperCase()}_BASE`
}

export function chooseBases({ bases }: Layout): Layout['bases'] {
  return { http: baseOf('http', bases.http), peer: baseOf('peer', bases.peer) }
}

export function chooseRedisBases({ redisBases }: Layout): Layout['redisBases'] {
  return { redis: baseOf('redis', redisBases?.redis), sentinel: baseOf('sentinel', redisBases?.sentinel) }
}

export function hasBootstrapped(layout: Layout): boolean {
  return possibleNodes.some((node) => isBootstrapped(layout, node))
}

/** Other ports than the saved ones usually mean that the user has another cluster in mind. */
export function requireSavedBases(layout: Layout): void {
  const { directory, nodes, bases } = layout
  const { http, peer } = chooseBases(layout)
  if (nodes.length === 0 || (http === bases.http && peer === bases.peer)) return
  const wipe = 'To use other ports, first run ./cluster.sh wipe'
  const advice = hasBootstrapped(layout)
    ? `For a second cluster, set HOLDFAST_FOLDER to another directory.\n${wipe} without these variables, which deletes the cluster's data`
    : wipe
  throw new Failure(
    'usage',
    `the cluster in ${directory} uses base ports ${bases.http} and ${bases.peer}. Unset HOLDFAST_HTTP_BASE and HOLDFAST_PEER_BASE.\n${advice}`,
  )
}

/** Fails unless the base ports give every node valid ports of its own. */
export function checkBases(layout: Layout): void {
  const baseMax = portMax - Math.max(...layout.nodes)
  const ports = new Set<number>()
  for (const { variable, base } of basesOf(layout)) {
    if (Number.isNaN(base) || base > baseMax)
      throw new Failure('usage', `${variable} must be a number from 1 to ${baseMax}, but is ${process.env[variable]}`)
    for (const port of layout.nodes.map((node) => base + node)) {
      if (ports.has(port))
        throw new Failure('usage', `the nodes would use port ${port} twice. Set ${variable} to another value`)
      ports.add(port)
    }
  }
}

/** Fails if a port of these nodes is in use. The message names all such ports, so that one change of the variables is enough. */
export async function checkPortsAreFree(layout: Layout, nodes: readonly number[], advice: string): Promise<void> {
  let conflicts = ''
  for (const { variable, base } of basesOf(layout)) {
    const taken: number[] = []
    for (const node of nodes) if (await isListening(base + node)) taken.push(base + node)
    if (taken.length > 0) conflicts += `  ${taken.join(', ')} (from ${variable}=${base})\n`
  }
  if (conflicts === '') return
  throw new Failure(
    'usage',
    `these ports are in use by another program, so nothing was changed:\n${conflicts}${advice}`,
  )
}

export const adviceForNewCluster = 'Stop that program, or set these variables to other base ports'

export function adviceToMove({ redisBases }: Layout): string {
  const lines = [
    'Stop that program, or move this cluster to other ports:',
    '  HTTP and peer: run ./cluster.sh wipe, which deletes its data, and set HOLDFAST_HTTP_BASE and HOLDFAST_PEER_BASE',
  ]
  if (redisBases !== null)
    lines.push(
      '  Redis: run ./cluster.sh down, set HOLDFAST_REDIS_BASE and HOLDFAST_SENTINEL_BASE, and run ./cluster.sh up --redis',
    )
  return lines.join('\n')
}

function basesOf({ bases, redisBases }: Layout): readonly { variable: string; base: number }[] {
  return Object.entries({ ...bases, ...redisBases }).map(([kind, base]) => ({ variable: variableOf(kind), base }))
}
