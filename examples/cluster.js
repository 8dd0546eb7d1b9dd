// Three real nodes in a temporary directory, for the examples that inject faults. `holdfast dev --nodes 3` runs the same
// code. It is internal to Holdfast, so use that command for your own tests.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startAttached, stopAttached } from '../build/src/local/attached-cluster.js'
import { readLayout, urlOf } from '../build/src/local/cluster/layout.js'
import { heal, split, withFaults } from '../build/src/local/cluster/split.js'
import { pollUntil } from '../build/src/local/machine/polling.js'
import { findFreeBase } from '../build/src/local/machine/ports.js'

/**
 * @typedef {import('../src/local/attached-cluster.ts').AttachedNode} AttachedNode
 * @typedef {AttachedNode & { id: string, url: string, sentinelPort: number }} Node
 */

/** @param {{ faults?: boolean, redis?: boolean }} options */
export async function startCluster({ faults = false, redis = false }) {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-example-'))
  const base = await findFreeBase(12)
  const redisBases = { redis: base + 6, sentinel: base + 9 }
  const plain = {
    ...readLayout(directory),
    nodes: [1, 2, 3],
    bases: { http: base, peer: base + 3 },
    redisBases: redis ? redisBases : null,
  }
  const layout = faults ? await withFaults(plain) : plain
  /** @type {Node[]} */
  const nodes = []
  cleanUpAtExit(nodes, directory)
  for (const node of await startAttached(layout)) {
    const { number } = node
    nodes.push({ id: `n${number}`, url: urlOf(layout, number), sentinelPort: redisBases.sentinel + number, ...node })
  }
  return {
    nodes,
    /** @param {Node} node Clients can still reach it. */
    isolate: (node) => split(layout, [node.number]),
    heal: () => heal(layout),
    stop: () => stopAttached(nodes, 'SIGKILL'),
  }
}

/**
 * Waits until these nodes agree that one of them is the leader, and returns it.
 * @param {Node[]} nodes
 * @returns {Promise<Node>}
 */
export function leaderOf(nodes) {
  return until('the nodes agree on a leader', async () => {
    const views = await Promise.all(nodes.map(async ({ url }) => (await fetch(`${url}/v1/cluster`)).json()))
    return nodes.find(({ id }) => views.every(({ leader }) => leader === id))
  })
}

/**
 * Calls `find` until it returns a truthy value, for at most a minute.
 * @template Value
 * @param {string} what
 * @param {() => Promise<Value | undefined | false>} find
 * @returns {Promise<Value>}
 */
export async function until(what, find) {
  let found
  const isFound = async () => {
    found = await find().catch(() => false)
    return Boolean(found)
  }
  if (await pollUntil(isFound, 60_000)) return found
  throw new Error(`timed out waiting until ${what}`)
}

/**
 * Leaves no node and no data behind, even if the example fails or is interrupted.
 * @param {Node[]} nodes
 * @param {string} directory
 */
function cleanUpAtExit(nodes, directory) {
  // By default, these signals end the process without an `exit` event.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  process.once('exit', () => {
    for (const { child } of nodes) child.kill('SIGKILL')
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })
}
