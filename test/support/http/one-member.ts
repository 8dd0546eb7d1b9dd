// An in-process, one-member cluster with its HTTP API: the real node on an in-memory disk, without a network.
import { asNodeId } from '../../../src/base/ids.ts'
import type { ClusterVersion } from '../../../src/base/ids.ts'
import { hashRecord, expiredKeyRanges } from '../../../src/codec/record.ts'
import { buildServer } from '../../../src/http/server.ts'
import type { App, ServerOptions } from '../../../src/http/server.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { defaultCompaction } from '../../../src/node/checkpoints/compaction.ts'
import type { CompactionOptions } from '../../../src/node/checkpoints/compaction.ts'
import { createProcessHost } from '../../../src/node/host/process-host.ts'
import type { Volume } from '../../../src/node/host/free-space.ts'
import type { Wire } from '../../../src/node/links/wire.ts'
import { PeerVersions } from '../../../src/node/membership/peer-versions.ts'
import { HoldfastNode } from '../../../src/node/node.ts'
import type { ServedNode, ServedOperators, ServedReplica } from '../../../src/node/node-interface.ts'
import { stepMaxMs } from '../../../src/raft/cluster-time.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import { Service } from '../../../src/service/service.ts'
import type { ServiceOptions } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { addressesOf } from '../node/fake-wire.ts'

const self = asNodeId('n1')
const silent = createLog('n1', 'silent')

export interface OneMember extends AsyncDisposable {
  readonly app: App
  readonly node: HoldfastNode
}

/** The dependencies that a test can override. */
interface Given {
  readonly volume: Volume
  readonly compaction: CompactionOptions
  /** The memory for the lock table. Default: no limit. */
  readonly tableBytes: number
  /** The newest cluster version that the member supports, and so the version of its cluster. */
  readonly maxVersion: ClusterVersion
}

/** Resolves when the member is ready and has upgraded the cluster version. */
export async function startOneMember(limits: Partial<Limits> = {}, given: Partial<Given> = {}): Promise<OneMember> {
  const node = createNode({ ...defaultLimits, ...limits }, given)
  const app = await serve(node)
  node.start()
  while (
    node.replica?.fitness.canStartRequests !== true ||
    !node.replica.fitness.hasCaughtUp ||
    node.replica.table.version < node.setup.releaseInfo.maxVersion
  )
    await new Promise((resolve) => setTimeout(resolve, 5))
  return {
    app,
    node,
    [Symbol.asyncDispose]: async () => {
      await new Promise<void>((resolve) => node.stop(resolve))
      await app.close()
    },
  }
}

/** Creates a node that is not started, so its cluster is not bootstrapped. */
export function createNode(limits: Limits = defaultLimits, given: Partial<Given> = {}): HoldfastNode {
  const {
    volume = endlessVolume,
    compaction = defaultCompaction,
    maxVersion = newestClusterVersion,
    tableBytes,
  } = given
  const disk = new MemoryDisk({
    schedule: (delayMs, run) => void setTimeout(run, delayMs),
    random: Math.random,
    rules: { hashRecord, expiredKeyRanges },
  })
  const host = createProcessHost({
    report: () => {},
    fatal: ({ message }) => {
      throw new Error(message)
    },
  })
  const raft = { ...defaultRaftOptions, heartbeatMs: 10, electionTimeoutMinMs: 20, electionTimeoutMaxMs: 40 }
  return new HoldfastNode(
    {
      self,
      members: [self],
      // Clients follow this URL to the leader, so it must not be that of a developer's local cluster.
      httpUrl: 'http://127.0.0.1:1',
      addresses: addressesOf(['n1', 'n2', 'n3']),
      join: [],
      servesRedis: true,
      limits,
      raft,
      compaction,
      diskLowBytes: 1000,
      releaseInfo: { release: '0.2.0', maxVersion },
      finalizeAfterMs: 0,
      restored: null,
    },
    {
      host: { ...host, now: createClockWithoutStalls() },
      wire: noNetwork,
      store: disk.openLog(),
      state: disk.openState(),
      resetState: () => {
        throw new Error('the state of this disk must not be reset')
      },
      bootstrapStore: disk.openBootstrap(),
      volume,
      ...(tableBytes !== undefined && { memory: { ...endlessVolume, tableBytes: () => tableBytes } }),
    },
  )
}

/**
 * Real time that skips stalls of the process, as cluster time does, so that a busy machine does not make calls time out.
 * Idle time counts in full, because a running node reads its clock at every heartbeat.
 */
function createClockWithoutStalls(): () => number {
  let readAt = performance.now()
  let skippedMs = 0
  return () => {
    const now = performance.now()
    skippedMs += Math.max(0, now - readAt - stepMaxMs)
    readAt = now
    return now - skippedMs
  }
}

export function serve(
  node: ServedNode,
  log = silent,
  clientsMax: number | null = null,
  more: Partial<ServiceOptions & ServerOptions> = {},
): Promise<App> {
  return buildServer(new Service(node, { log, clientsMax, ...more }), {
    allowedOrigins: ['https://locks.example'],
    ...more,
  })
}

/** Serves a bootstrapped node whose replica is a test double with the given overrides. */
export async function serveReplica(
  double: Partial<ServedReplica & ServedOperators>,
  log = silent,
  more: Partial<ServiceOptions & ServerOptions> = {},
): Promise<App> {
  const { node, app } = await startOneMember()
  const { replica } = node
  if (replica === null) throw new Error('the node has no replica')
  const { core, calls, leaderDuties, table, backups, compaction } = replica
  const served: ServedReplica = {
    core,
    calls,
    leaderDuties,
    table,
    backups,
    compaction,
    identities: replica.identities,
    commandWaits: replica.commandWaits,
    events: replica.events,
    notices: replica.notices,
    health: replica.health,
    preference: replica.preference,
    longReads: replica.longReads,
    redis: replica.redis,
    leader: self,
    leaderChanges: replica.leaderChanges,
    clusterTime: replica.clusterTime,
    appliedIndex: replica.appliedIndex,
    call: () => () => {},
    read: (request) => request.ready(),
    operators: {
      statuses: replica.operators.statuses,
      transfer: ({ done }) => done('done'),
      replace: ({ done }) => done('done'),
      finalize: ({ done }) => done({ kind: 'done', version: table.version }),
      changeMembers: (_, done) => done({ kind: 'done', isChanged: true }),
      ...double,
    },
    hasState: true,
    fitness: {
      hasCaughtUp: true,
      canStartRequests: true,
      whyNoRequests: () => null,
      canServeClients: true,
      obstacle: () => null,
    },
    ...double,
  }
  await new Promise<void>((resolve) => node.stop(resolve))
  await app.close()
  const { setup, bootstrapRecord, peers, space } = node
  // Behave as after a restart, when this process is not the one that bootstrapped the cluster.
  const peerVersions = new PeerVersions(setup, { now: () => 0, isConnected: () => true, members: () => [self] })
  return serve(
    {
      setup,
      bootstrapRecord,
      peers,
      space,
      stalls: node.stalls,
      peerVersions,
      members: node.members,
      configSources: node.configSources,
      isLeaving: false,
      replica: served,
    },
    log,
    null,
    more,
  )
}

const endlessVolume: Volume = { freeBytes: (done) => void setTimeout(() => done(null, 1e12)) }

const noNetwork: Wire = {
  listen: () => {},
  flush: () => {},
  dial: ({ address }, handlers) => {
    setImmediate(() => handlers.onClose({ why: 'refused', detail: 'there is nobody else' }))
    return { remote: address, queuedBytes: 0, receivedBytes: 0, send: () => {}, close: () => {}, abort: () => {} }
  },
}
