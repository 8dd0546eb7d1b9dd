// The cluster and the commands of the scripted Redis histories.
import type { Test } from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import type { Word } from '../../../modules/redis/resp.ts'
import { RedisCluster } from './cluster.ts'
import type { RedisNode } from './cluster.ts'
import type { Wire } from './wire.ts'

export const acquire = ['SET', 'x', 'alice', 'NX']
export const release = ['DELEX', 'x', 'IFEQ', 'alice']

export async function start(t: Test) {
  const cluster = await RedisCluster.start(1)
  t.teardown(() => cluster.remove())
  const { time, leader } = cluster
  const [follower, other] = cluster.nodes.filter((node) => node !== leader)
  assert(leader !== null && follower !== undefined && other !== undefined, 'there are three nodes')

  async function call(wire: Wire, words: readonly Word[], timeoutMs?: number): Promise<string> {
    let reply: string | null = null
    void wire.call(words, timeoutMs).then((text) => (reply = text))
    await time.until(() => reply !== null, 'the call has ended')
    return reply ?? ''
  }
  const open = async (node: RedisNode): Promise<Wire> => {
    const wire = cluster.connect(node)
    await call(wire, ['PING'])
    return wire
  }
  /** Sends a command on a new connection. */
  const callAt = (node: RedisNode, words: readonly Word[]) => call(cluster.connect(node), words)
  const settledValue = async () => {
    await time.advance(3000)
    return cluster.read('x').value
  }

  // A key with a TTL keeps cluster time running.
  await callAt(leader, ['SET', 'clock', 'running', 'NX', 'EX', 600])
  await time.advance(200)
  t.equal(leader.member.node?.replica?.table.version, newestClusterVersion)
  return { cluster, time, leader, follower, other, call, open, callAt, settledValue }
}
