// Real node processes with their Redis and Sentinel ports.
import type { Test } from 'tap'
import { freePortRange, ProcessCluster, until } from '../support/processes/process-cluster.ts'
import type { ClusterNode } from '../support/processes/process-cluster.ts'
import type { RawClient } from './in-process.ts'
import { programsAt } from './programs.ts'
import type { Word } from './resp.ts'

/** Prepares three nodes without starting them. */
export async function prepareRedisCluster(t: Test) {
  const cluster = await ProcessCluster.prepare(t, 3)
  const [redisBase, sentinelBase] = [await freePortRange(3), await freePortRange(3)]
  const redisPort = ({ id }: ClusterNode) => redisBase + Number(id.slice(1))
  const sentinelPort = ({ id }: ClusterNode) => sentinelBase + Number(id.slice(1))

  function start(node: ClusterNode, flags: Readonly<Record<string, string>> = {}): void {
    node.start({ redis: `127.0.0.1:${redisPort(node)}`, sentinel: `127.0.0.1:${sentinelPort(node)}`, ...flags })
  }

  const programs = programsAt((kind, number) => (kind === 'redis' ? redisBase : sentinelBase) + number)
  return { cluster, redisPort, sentinelPort, start, ...programs }
}

/**
 * Sends commands over one connection, and returns it with the replies. A node closes the connections of its Redis port after
 * a stall or an election, and the commands are then sent again, as a library would.
 */
export function exchange(open: () => Promise<RawClient>, ...commands: (readonly Word[])[]) {
  return until('the node replies to every command', async () => {
    const client = await open()
    const replies = []
    for (const words of commands) replies.push(await client.send(...words))
    return !replies.includes('closed') && { client, replies }
  })
}
