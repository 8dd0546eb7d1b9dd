// A cluster whose nodes are children of this process, and die with it. `holdfast dev --nodes` and the examples use it.
import { saveLayout } from './cluster/layout.ts'
import type { Layout } from './cluster/layout.ts'
import { launchNode, lockNode } from './cluster/node-process.ts'
import type { NodeProcess } from './cluster/node-process.ts'
import { waitUntilReady } from './cluster/readiness.ts'
import { heal } from './cluster/split.ts'

export interface AttachedNode extends NodeProcess {
  readonly number: number
}

/** Saves the layout of a cluster that is down, starts its nodes, and waits until they are ready. */
export async function startAttached(layout: Layout): Promise<readonly AttachedNode[]> {
  saveLayout(layout)
  heal(layout)
  const nodes = await Promise.all(layout.nodes.map((number) => launch(layout, number)))
  for (const number of layout.nodes) await waitUntilReady(layout, number)
  return nodes
}

export async function stopAttached(nodes: readonly AttachedNode[], signal: NodeJS.Signals): Promise<void> {
  for (const { child } of nodes) {
    child.kill(signal)
    // The user may have paused the node with SIGSTOP, to see how the cluster copes.
    child.kill('SIGCONT')
  }
  await Promise.all(nodes.map(({ exited }) => exited))
}

async function launch(layout: Layout, number: number): Promise<AttachedNode> {
  await using _lock = await lockNode(layout, number)
  const launched = await launchNode(layout, number, { isAttached: true, flags: ['--disposable'] })
  return { number, ...launched }
}
