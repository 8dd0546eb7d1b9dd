// The HTTP API of a node that the test can cut off from its leader or from its quorum. Its timers are virtual.
import type { Test } from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import type { ServerOptions } from '../../../src/http/server.ts'
import type { ServedNode, ServedReplica } from '../../../src/node/node-interface.ts'
import { serve, startOneMember } from './one-member.ts'

type Read = Parameters<ServedReplica['read']>[0]
type Loss = keyof typeof reachablePeers

/** With an even number of voters, a node that reaches half of them is just short of a quorum. */
const voters = ['n1', 'n2', 'n3', 'n4'].map((id) => asNodeId(id))
const reachablePeers = { leader: ['n2', 'n3'], quorum: ['n2'] }

/** Returns an object that has the given properties, and reads all others from `target`. */
export function override<Target extends object>(target: Target, properties: () => Partial<Target>): Target {
  return new Proxy(target, {
    get: (_, name) => {
      const own = properties()
      const value: unknown = Reflect.get(name in own ? own : target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

export async function serveIsolatable(t: Test, options: Partial<ServerOptions> = {}) {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const real: ServedNode = member.node
  if (real.replica === null) throw new Error('the node has no replica')
  const { core } = real.replica
  let loss: Loss | null = null
  let onRead = (read: Read): void => read.noLeader()
  const withoutLeader = {
    leader: null,
    core: override(core, () => ({ raft: { ...core.raft, voters } })),
    read: (read: Read) => onRead(read),
  }
  const replica = override(real.replica, () => (loss === null ? {} : withoutLeader))
  const isConnected = (peer: string): boolean => loss === null || reachablePeers[loss].includes(peer)
  const peers = { isConnected, httpUrlOf: () => null }

  let now = 0
  const timers = new Set<{ readonly at: number; readonly fire: () => void }>()
  const after = (delayMs: number, fire: () => void): void => void timers.add({ at: now + delayMs, fire })
  const node = override(real, () => ({ replica, peers }))
  const app = await serve(node, undefined, null, { after, ...options })
  t.teardown(() => app.close())
  return {
    app,
    lose: (lost: Loss): void => void (loss = lost),
    regain: (): void => void (loss = null),
    /** Without a leader, a read fails at once, unless the test has asked for it here. */
    nextRead: () => new Promise<Read>((resolve) => (onRead = resolve)),
    run: (durationMs: number): void => {
      for (const end = now + durationMs; now < end;) {
        now += 100
        for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.fire()
      }
    },
  }
}
