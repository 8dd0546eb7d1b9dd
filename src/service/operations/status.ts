// The operations that inspect a node: its view of the cluster, the identity of the caller, health checks and metrics.
import { permissionNames } from '../../access/permissions.ts'
import * as api from '../../api/index.ts'
import { configErrorsOf } from '../../base/config-source.ts'
import type { ConfigSourceError } from '../../base/config-source.ts'
import { asClusterVersion, firstClusterVersion } from '../../base/ids.ts'
import type { ClusterVersion, NodeId } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { usedBy } from '../../lockfsm/state/usage.ts'
import { counts, viewQuarantine } from '../../lockfsm/views/queries.ts'
import type { ListedMember } from '../../node/membership/roster.ts'
import type { DetailedStatus, Statuses } from '../../codec/status-frame.ts'
import type { ServedReplica } from '../../node/node-interface.ts'
import { jobMetricsText } from '../../telemetry/job-metrics.ts'
import { partitionMetricsText } from '../../telemetry/partition-metrics.ts'
import { tableMetricsText } from '../../telemetry/table-metrics.ts'
import { anonymize, usageMetricsText } from '../../telemetry/usage-metrics.ts'
import type { AuthContext } from '../auth/authorizer.ts'
import { closedProblem } from '../auth/enforcement.ts'
import { unauthenticated } from '../auth/permissions.ts'
import {
  appliedIndex,
  loadedTable,
  noLeader,
  notLoaded,
  shortageOf,
  shortageProblem,
  whyMissing,
} from '../core/node-status.ts'
import { ok, RawBody } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Backend } from './operation.ts'

export const readCluster = operation({
  name: 'readCluster',
  requires: { permission: 'read', on: 'someLock' },
  summary: 'Show the cluster as this node sees it',
  responses: { ok: api.ClusterView },
  query: api.ClusterQuery,
  run: ({ auth, backend, query }, done) => {
    const { replica } = backend.node
    if (query.details !== 'true' || replica === null) return done(ok(clusterView(backend, auth)))
    replica.operators.statuses.collect((statuses) => {
      // A node without an access file may have caught up in the meantime.
      if (backend.authorizer.enforcement.isClosed) done({ problem: closedProblem })
      else done(ok(detailedClusterView(backend, auth, statuses)))
    })
  },
})

export const readAccess = operation({
  name: 'readAccess',
  requires: null,
  summary: "Show the caller's identity and permissions",
  responses: { ok: api.CallerView },
  errors: ['unauthenticated', 'overloaded', 'no_leader'],
  run: ({ auth, backend }, done) => {
    if (backend.authorizer.enforcement.isClosed) return done({ problem: closedProblem })
    const { authentication, identity, permissions } = auth
    if (authentication.kind !== 'proven' && authentication.kind !== 'none') {
      auth.recordDenial(unauthenticated(authentication))
      return done({ problem: unauthenticated(authentication) })
    }
    const table = loadedTable(backend.node)
    done(
      ok({
        mode: backend.authorizer.access?.mode ?? 'open',
        identity,
        rights: Object.fromEntries(permissionNames.map((permission) => [permission, permissions.scopes(permission)])),
        limit: authentication.identity?.limit ?? null,
        isLoaded: table !== null,
        used: identity === null || table === null ? 0 : usedBy(table, identity),
        usage: identity === null ? [] : backend.quotas.usageOf(identity),
      }),
    )
  },
})

export const readUsage = operation({
  name: 'readUsage',
  requires: { permission: 'read', on: 'someLock' },
  summary: 'Show the usage and the quotas of identities',
  responses: { ok: api.UsageView },
  errors: ['no_leader'],
  run: ({ auth: { identity, permissions }, backend: { node, quotas } }, done) => {
    if (loadedTable(node) === null) return done({ problem: notLoaded(node) })
    done(ok({ usage: identity === null || permissions.onAll('read') ? quotas.usage() : quotas.usageOf(identity) }))
  },
})

export const health = operation({
  name: 'health',
  role: 'probe',
  requires: null,
  summary: 'Check that the process is alive',
  responses: { ok: api.Health },
  run: (_call, done) => done(ok({ status: 'ok' })),
})

/** src/node/health/fitness.ts defines when a node is ready. */
export const readiness = operation({
  name: 'readiness',
  role: 'probe',
  requires: null,
  summary:
    'Check that the node is ready: it knows a leader, is up to date, and serves all clients that other nodes serve',
  responses: { ok: api.Readiness },
  errors: ['no_leader', 'disk_low', 'overloaded'],
  run: ({ backend: { node } }, done) => {
    const { replica, setup } = node
    if (replica === null) return done({ problem: noLeader(node) })
    const obstacle = replica.fitness.obstacle()
    if (obstacle?.kind === 'unavailable') return done({ problem: { code: 'no_leader', detail: obstacle.reason } })
    const shortage = shortageProblem(node, obstacle === null ? replica.leader : setup.self)
    if (shortage === null) done(ok({ ready: true }))
    else done(obstacle === null ? ok({ ready: true, refusing: shortage.detail }) : { problem: shortage })
  },
})

export const metrics = operation({
  name: 'metrics',
  requires: { permission: 'read', on: 'someLock' },
  summary: 'Get metrics in the Prometheus text format',
  responses: { ok: api.MetricsText },
  run: async ({ auth, backend: { metrics, quotas, node, wallClock } }, done) => {
    const usage = auth.permissions.onAll('read') ? quotas.usage() : anonymize(quotas.usage())
    const isReadable = (lock: string): boolean => auth.permissions.on('read', lock)
    const table = loadedTable(node)
    // Some alerts need all nodes to agree, so a node that has not loaded its lock table must not report zeros for it.
    const ofTable =
      table === null
        ? []
        : [
            tableMetricsText(table),
            jobMetricsText(table, wallClock(), isReadable),
            partitionMetricsText(table, isReadable),
          ]
    const texts = await Promise.all([metrics.text(), usageMetricsText(usage), ...ofTable])
    done(ok(new RawBody(metrics.contentType, texts.join('\n'))))
  },
})

function clusterView(backend: Backend, auth: AuthContext) {
  const { node } = backend
  const { replica, setup } = node
  const leader = replica?.leader ?? null
  const table = loadedTable(node)
  return {
    clusterId: node.bootstrapRecord?.clusterId ?? null,
    self: setup.self,
    leader,
    term: replica?.core.raft.currentTerm ?? 0,
    members: node.members.map((member) => memberView(backend, member, leader)),
    commitIndex: replica?.core.raft.commitIndex ?? 0,
    ...(replica?.core.raft.role.kind === 'follower' && { leaderCommitIndex: replica.core.raft.role.leaderCommit }),
    appliedIndex: appliedIndex(node),
    clusterTimeMs: replica?.clusterTime ?? 0,
    isLoaded: table !== null,
    ...(table === null ? { upgrade: null, quarantine: null } : tableView(backend, auth, table)),
    preferredLeaders: setup.preferredLeaders ?? [],
    access: { mode: backend.authorizer.access?.mode ?? 'open', digest: backend.authorizer.access?.digest ?? null },
    configErrors: configErrorViews(configErrorsOf(node.configSources()), auth.permissions.onAll('administer')),
    nearLimits: backend.limits.near({ showsNames: auth.permissions.onAll('read') }),
    log: logView(replica),
    digest: digestView(replica),
  }
}

/** Adds what the members have reported: their certificates and configuration and, from the leader, their replication lag. */
function detailedClusterView(backend: Backend, auth: AuthContext, statuses: Statuses) {
  const view = clusterView(backend, auth)
  const lags = view.leader === null ? undefined : statuses.get(view.leader)?.lags
  const members = view.members.map((member) => ({
    ...member,
    lagEntries: lags?.find((lag) => lag.member === member.id)?.entries,
    certificates: statuses.get(member.id)?.certificates.map(({ port, expiresAt }) => ({
      port,
      expiresAt: new Date(expiresAt).toISOString(),
      expiresInMs: Math.floor(expiresAt - backend.wallClock()),
    })),
    sharedSettings: statuses.get(member.id)?.sharedSettings,
    configErrors: reportedErrors(backend, auth, statuses.get(member.id)),
  }))
  return { ...view, members }
}

/** A caller who has all permissions only because this node lacks its access file is no administrator of the member. */
function reportedErrors({ authorizer }: Backend, auth: AuthContext, status: DetailedStatus | undefined) {
  if (status === undefined) return undefined
  const isTrusted = !authorizer.enforcement.isContradictedBy(status.sharedSettings)
  return configErrorViews(status.configErrors, isTrusted && auth.permissions.onAll('administer'))
}

/** The cause can name paths and other identities, so only administrators see it. */
function configErrorViews(
  errors: readonly ConfigSourceError[],
  isAdministrator: boolean,
): readonly ConfigSourceError[] {
  if (isAdministrator) return errors
  return errors.map(({ source }) => ({ source, detail: "it cannot be used. The node's log has the cause" }))
}

function memberView({ node }: Backend, { id, diskId, address, isLearner }: ListedMember, leader: NodeId | null) {
  const { replica, setup, peers } = node
  const isSelf = id === setup.self
  const httpUrl = isSelf ? setup.httpUrl : peers.httpUrlOf(id)
  const reachable = isSelf || peers.isConnected(id)
  return {
    id,
    httpUrl,
    peerUrl: `tcp://${address ?? ''}`,
    learner: isLearner,
    role: id === leader ? 'leader' : isSelf ? ownRole(replica) : reachable && leader !== null ? 'follower' : 'unknown',
    incarnation: diskId,
    reachable,
    program: node.peerVersions.releaseOf(id)?.release ?? null,
    memoryBytes: loadedTable(node)?.epochs.get(id)?.memoryBytes ?? null,
    shortOf: shortageOf(node, id),
    slowness: replica?.health.causeOf(id) ?? undefined,
    matchIndex: replica === null ? null : matchIndex(replica, id),
  }
}

function tableView(backend: Backend, auth: AuthContext, table: LockState) {
  const { sessions, held, waiting, bytes } = counts(table)
  return {
    version: table.version,
    upgrade: upgradeView(backend, table.version),
    quarantine: viewQuarantine(table, (name) => auth.permissions.on('read', name)),
    totals: { sessions, held, waiting },
    memory: { usedBytes: bytes, limitBytes: table.memoryLimit },
  }
}

function logView(replica: ServedReplica | null) {
  if (replica === null) return { firstIndex: 0, lastIndex: 0, bytes: 0 }
  const { start, lastIndex } = replica.core.raft.log
  return { firstIndex: start.index + 1, lastIndex, bytes: replica.compaction.logBytes }
}

/** S7: the digest of the last checkpoint, and the members that agree. */
function digestView(replica: ServedReplica | null) {
  const newest = replica?.compaction.digests.newest ?? null
  if (replica === null || newest === null) return null
  const { agreeing, differences } = replica.compaction.digests
  const value = newest.digest.toString(16).padStart(12, '0')
  return { index: newest.index, value, agreeing: [...agreeing].sort(), differences }
}

function ownRole(replica: ServedReplica | null): 'leader' | 'follower' | 'candidate' | 'unknown' {
  if (replica === null) return 'unknown'
  const { kind } = replica.core.raft.role
  return kind === 'preCandidate' ? 'candidate' : kind
}

/** How much of the log a member has on disk, if this node leads and knows. */
function matchIndex({ core: { raft } }: ServedReplica, id: NodeId): number | null {
  if (raft.role.kind !== 'leader') return null
  return id === raft.self ? raft.durability.durableIndex : (raft.role.progress.get(id)?.matchIndex ?? null)
}

/** The progress of a version upgrade, or null if this node's release supports no later version than the current one. */
function upgradeView({ node }: Backend, current: ClusterVersion) {
  const { peerVersions } = node
  const { self } = node.setup
  const to = peerVersions.releaseOf(self)?.maxVersion ?? firstClusterVersion
  if (to <= current) return null
  // Every member must support `to`, and not just the version after the current one.
  const missing = peerVersions.upgradeBlocker(asClusterVersion(to - 1), [])
  return { to, finalizedInMs: peerVersions.dueInMs(current), waitingFor: missing === null ? null : whyMissing(missing) }
}
