// `cluster.sh up`: creates a cluster or completes an existing one, and starts its nodes. Nothing is saved before every
// check has passed.
import { isDeepStrictEqual } from 'node:util'
import { Failure } from '../../cli/common/failures.ts'
import { firstNodes, saveLayout } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { waitUntilReady } from '../cluster/readiness.ts'
import { createCredentials, useCredentials } from '../cluster/security.ts'
import { describeSplit, heal, withFaults } from '../cluster/split.ts'
import {
  adviceForNewCluster,
  adviceToMove,
  checkBases,
  checkPortsAreFree,
  chooseBases,
  chooseRedisBases,
} from './base-ports.ts'
import { say, sayWelcome } from './messages.ts'
import { ensureStarted, forEachNode } from './nodes.ts'
import { isAnyRunning } from './preconditions.ts'

export interface UpOptions {
  /** The number of nodes, as the user has typed it. */
  readonly size?: string | undefined
  readonly secure?: boolean
  readonly redis?: boolean
  readonly faults?: boolean
  /** The backup from which a new cluster bootstraps. */
  readonly restore?: string
}

const wipeAdvice = 'Run ./cluster.sh wipe to delete it'

/** Returns the layout of the running cluster. */
export async function up(saved: Layout, options: UpOptions): Promise<Layout> {
  const isRunning = await isAnyRunning(saved)
  const layout = await planLayout(saved, options, isRunning)
  const isNew = saved.nodes.length === 0
  // An existing cluster otherwise starts every node whose ports are free.
  if (isNew || !isDeepStrictEqual(layout.redisBases, saved.redisBases)) {
    if (isRunning) throw needsDown('these Redis ports')
    checkBases(layout)
    await checkPortsAreFree(layout, layout.nodes, isNew ? adviceForNewCluster : adviceToMove(layout))
  }

  if (layout.isSecure && !saved.isSecure) await createCredentials(layout)
  useCredentials(layout)
  if (!isRunning) {
    saveLayout(layout)
    heal(layout)
  }
  const flags = options.restore === undefined ? [] : ['--restore', options.restore]
  await forEachNode(layout.nodes, (node) => ensureStarted(layout, node, flags))

  const split = describeSplit(layout)
  if (split === null) {
    for (const node of layout.nodes) await waitUntilReady(layout, node)
    sayWelcome(layout)
  } else {
    say(`All nodes are running. ${split} Run ./cluster.sh heal to reconnect them.`)
  }
  return layout
}

async function planLayout(saved: Layout, options: UpOptions, isRunning: boolean): Promise<Layout> {
  const { secure = false, redis = false, faults = false } = options
  const nodes = chooseNodes(saved, options.size)
  const isSecure = saved.isSecure || secure
  if (isSecure && !saved.isSecure && saved.nodes.length > 0)
    throw new Failure('usage', `the cluster in ${saved.directory} was created without --secure. ${wipeAdvice}`)
  if (faults && isSecure)
    throw new Failure('usage', '--faults needs a cluster without --secure, because its relays cannot read TLS')
  if (faults && isRunning && saved.faults === null) throw needsDown('--faults')
  const layout = {
    ...saved,
    nodes,
    isSecure,
    bases: chooseBases(saved),
    redisBases: redis ? chooseRedisBases(saved) : saved.redisBases,
    faults: isRunning ? saved.faults : null,
  }
  return faults && !isRunning ? withFaults(layout) : layout
}

function chooseNodes({ directory, nodes }: Layout, size: string | undefined): readonly number[] {
  if (nodes.length > 0 && (!size || size === String(nodes.length))) return nodes
  if (size && !['1', '3', '5'].includes(size))
    throw new Failure('usage', 'a new local cluster must have 1, 3 or 5 nodes')
  if (nodes.length > 0)
    throw new Failure('usage', `a cluster of ${nodes.length} nodes already exists in ${directory}. ${wipeAdvice}`)
  return firstNodes(Number(size || 3))
}

function needsDown(missing: string): Failure {
  const advice = 'Run ./cluster.sh down first, which keeps their data'
  return new Failure('refused', `the nodes are running without ${missing}. ${advice}`)
}
