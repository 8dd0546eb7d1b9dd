// What the HTTP side knows of the node behind it, and the headers of every answer: the log index that it reflects, the
// cluster it comes from, and the address of the leader.
import type { FastifyBaseLogger, FastifyInstance, FastifyReply } from 'fastify'
import { asClusterTime, firstClusterVersion } from '../base/ids.ts'
import type { ClusterTime, ClusterVersion } from '../base/ids.ts'
import type { HoldfastNode } from '../node/node.ts'
import type { Peers } from '../node/links/peers.ts'
import type { Replica } from '../node/replica.ts'
import type { Metrics } from '../http/metrics.ts'
import type { Gate } from '../http/access/gate.ts'
import type { ErrorCode } from '../api/errors.ts'
import type { ReadBarrier } from '../http/read-barrier.ts'

export type ServedReplica = Pick<
  Replica,
  | 'call'
  | 'read'
  | 'transfer'
  | 'readiness'
  | 'hasState'
  | 'leader'
  | 'leaderChanges'
  | 'clusterTime'
  | 'appliedIndex'
  | 'lock'
  | 'core'
  | 'calls'
  | 'events'
  | 'leaderDuties'
  | 'backups'
  | 'compaction'
  | 'replace'
  | 'changeMembers'
  | 'finalize'
>

/** A HoldfastNode, or a test's replacement for one. */
export interface ServedNode extends Pick<HoldfastNode, 'setup' | 'founding' | 'space' | 'programs' | 'members'> {
  /** Null until the cluster is founded. */
  readonly replica: ServedReplica | null
  readonly peers: Pick<Peers, 'isConnected' | 'httpUrlOf'>
}

export interface Backend {
  readonly node: ServedNode
  readonly log: FastifyBaseLogger
  readonly metrics: Metrics
  /** Milliseconds since 1970, for the times at which runs of jobs are shown. */
  readonly wallClock: () => number
  readonly gate: Gate
  readonly barrier: ReadBarrier
  /** The number of reads that wait for a read round, or for their turn. */
  readonly reads: { open: number }
}

export type App = FastifyInstance

/** The last entry that this node's lock table has applied. A read reflects exactly the entries up to it. */
export function appliedIndex({ node }: Backend): number {
  return node.replica?.appliedIndex ?? 0
}

/** The cluster version that this node has applied. Only what it brings may be sent to the other members. */
export function clusterVersion({ node }: Pick<Backend, 'node'>): ClusterVersion {
  return node.replica?.lock.version ?? firstClusterVersion
}

/** Whether the cluster has this version. A negative result is decided after a read barrier. Throws NotReady. */
export function hasVersion(backend: Backend, needed: ClusterVersion): boolean {
  if (clusterVersion(backend) >= needed) return true
  backend.barrier.require()
  return false
}

/** The cluster time that this node has applied. */
export function clusterTime({ node }: Backend): ClusterTime {
  return node.replica?.clusterTime ?? asClusterTime(0)
}

/** The leader's address for clients; null if there is no leader, or this node has not met it yet. */
export function leaderUrl({ node }: Backend): string | null {
  const leader = node.replica?.leader ?? null
  if (leader === null) return null
  return leader === node.setup.self ? node.setup.httpUrl : node.peers.httpUrlOf(leader)
}

/**
 * Writes the headers of every answer. From where the client is, the leader's address may lead to another cluster; the
 * cluster id tells the client.
 */
export function writeStandingHeaders(
  backend: Backend,
  index: number,
  write: (name: string, value: string) => void,
): void {
  const { founding } = backend.node
  const leader = leaderUrl(backend)
  write('holdfast-index', String(index))
  if (founding !== null) write('holdfast-cluster', founding.clusterId)
  if (leader !== null) write('holdfast-leader', leader)
}

declare module 'fastify' {
  interface FastifyReply {
    /** The log index that this answer reflects; null: what this node has applied when it is sent. */
    logIndex: number | null
    /** Null unless the answer is a problem. */
    problemCode: ErrorCode | null
  }
}

/** Adds the standing headers to every answer. */
export function stampAnswers(app: App, backend: Backend): void {
  app.decorateReply('logIndex', null)
  app.decorateReply('problemCode', null)
  app.addHook('onSend', (_request, reply, _payload, done) => {
    stamp(backend, reply)
    done()
  })
}

export function stamp(backend: Backend, reply: FastifyReply): void {
  writeStandingHeaders(
    backend,
    reply.logIndex ?? appliedIndex(backend),
    (name, value) => void reply.header(name, value),
  )
  // Caches may store any answer to a GET that does not forbid it, and would then report former holders. Only the pages
  // at /docs have a rule of their own.
  if (!reply.hasHeader('cache-control')) reply.header('cache-control', 'no-store')
}
