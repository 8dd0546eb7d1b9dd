// Real node processes with their Redis and Sentinel ports.
import type { Test } from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { freePortRange, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { openRaw } from './in-process.ts'
import type { RawClient } from './in-process.ts'
import { programsAt } from './programs.ts'
import type { Word } from './resp.ts'

/** Prepares three nodes without starting them. */
export async function prepareRedisCluster(t: Test) {
  const cluster = await ProcessCluster.prepare(t, 3)
  const redisBase = await freePortRange(3)
  const sentinelBase = await freePortRange(3)
  const redisPort = ({ id }: ClusterNode) => redisBase + Number(id.slice(1))
  const sentinelPort = ({ id }: ClusterNode) => sentinelBase + Number(id.slice(1))

  function start(node: ClusterNode, flags: Readonly<Record<string, string>> = {}): void {
    node.start({ redis: `127.0.0.1:${redisPort(node)}`, sentinel: `127.0.0.1:${sentinelPort(node)}`, ...flags })
  }

  const addressOf = (node: ClusterNode) => new RegExp(`^\\*2 \\$9 127.0.0.1 \\$\\d ${redisPort(node)}$`)

  /** Waits until the nodes have answered several more commands on keys, so that a polling client has been rejected. */
  async function polled(): Promise<void> {
    const total = async () => {
      const pages = await Promise.all(cluster.nodes.map(({ url }) => call(`${url}/metrics`, { method: 'GET' })))
      const counts = pages.flatMap(({ text }) => [...text.matchAll(/^\w+_total\{.*"key_transaction".*\} (\d+)$/gm)])
      return counts.reduce((sum, [, value]) => sum + Number(value), 0)
    }
    const before = await total()
    await until('a client has polled', async () => (await total()) >= before + 3, 100)
  }

  /** Waits until every node is ready and its sentinel names the leader, and returns the leader. */
  async function settled(t: Test): Promise<ClusterNode> {
    await Promise.all(cluster.nodes.map((node) => node.ready()))
    const sentinels = await Promise.all(cluster.nodes.map((node) => openRaw(t, sentinelPort(node))))
    return until('all sentinels name the leader', async () => {
      const leader = await cluster.leader()
      const replies = await Promise.all(sentinels.map(({ send }) => send('SENTINEL', 'get-master-addr-by-name', 'any')))
      return replies.every((reply) => addressOf(leader).test(reply)) && leader
    })
  }

  const programs = programsAt((kind, number) => (kind === 'redis' ? redisBase : sentinelBase) + number)
  return { cluster, redisPort, sentinelPort, start, settled, polled, ...programs }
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
