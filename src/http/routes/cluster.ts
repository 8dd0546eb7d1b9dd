// Routes for the cluster: its members as this node sees them, leadership transfer, and replacing a member's disk.
import type { FastifyReply } from 'fastify'
import type { NodeId } from '../../base/ids.ts'
import { unreachable } from '../../base/assert.ts'
import { asDiskId, asNodeId } from '../../base/ids.ts'
import type { ListedMember } from '../../node/membership/roster.ts'
import type { ReplaceResult } from '../../node/operators/replacements.ts'
import { counts } from '../../lockfsm/views.ts'
import * as api from '../../api/index.ts'
import { problemsOfBodies } from '../route-schema.ts'
import { appliedIndex, clusterTime, clusterVersion } from '../../service/backend.ts'
import type { App, Backend, ServedReplica } from '../../service/backend.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import { shortageOf } from '../shortages.ts'
import { Routes } from './routes.ts'
import { upgradeView } from './upgrade.ts'

export function addClusterRoutes(app: App, backend: Backend): void {
  const routes = new Routes('cluster', app, backend)
  routes.other('GET /v1/cluster', {
    id: 'readCluster',
    needs: { right: 'read', on: 'someLock' },
    summary: 'Show the cluster as this node sees it',
    answers: { 200: api.ClusterView },
    answer: (reply) => reply.send(clusterView(backend)),
  })
  routes.other('POST /v1/cluster/transfer', {
    id: 'transferLeadership',
    needs: { right: 'administer', on: 'allLocks' },
    summary: 'Transfer leadership to another member',
    body: api.TransferBody,
    answers: { 200: api.Transferred },
    problems: [...problemsOfBodies, 'no_leader', 'outcome_unknown'],
    answer: (reply, { body }) => transfer(backend, reply, body.to),
  })
  routes.other('POST /v1/cluster/members/:id/replace', {
    id: 'replaceMember',
    needs: { right: 'administer', on: 'allLocks' },
    summary: 'Let a member take part with a new, empty disk, because its old one is lost for good',
    params: api.ReplaceParams,
    body: api.ReplaceBody,
    answers: { 200: api.Replaced },
    problems: ['not_found', ...problemsOfBodies, 'replacement_under_way', 'no_leader', 'outcome_unknown'],
    answer: (reply, { params, body }) => replace(backend, reply, { id: params.id, incarnation: body.incarnation }),
  })
}

/** `to`: the id of the new leader; undefined for any member. */
function transfer(backend: Backend, reply: FastifyReply, to: string | undefined): void {
  const { replica } = backend.node
  if (replica === null) return sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
  replica.transfer({
    to: to === undefined ? null : asNodeId(to),
    done: (result) => {
      if (reply.raw.destroyed) return
      const { leader } = replica
      if (result === 'done' && leader !== null) {
        reply.send({ leader })
      } else if (result === 'unknownMember') {
        sendProblem(reply, { code: 'invalid_request', detail: `to: ${to} is not a member that votes`, field: 'to' })
      } else if (result === 'noLeader') {
        sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
      } else {
        const detail = 'leadership did not change in time, but still may: see GET /v1/cluster'
        sendProblem(reply, { code: 'outcome_unknown', detail })
      }
    },
  })
}

function replace(
  backend: Backend,
  reply: FastifyReply,
  asked: { readonly id: string; readonly incarnation: string },
): void {
  const { replica } = backend.node
  if (replica === null) return sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
  const [member, diskId] = [asNodeId(asked.id), asDiskId(asked.incarnation)]
  replica.replace({
    member,
    diskId,
    done: (result) => {
      if (reply.raw.destroyed) return
      if (result === 'done') reply.send({ member, incarnation: diskId })
      else sendProblem(reply, replaceProblem(result, backend, asked.id))
    },
  })
}

function replaceProblem(result: Exclude<ReplaceResult, 'done'>, backend: Backend, id: string): ProblemDetails {
  switch (result) {
    case 'unknownMember':
      return { code: 'not_found', detail: `${id} is not a member, or still runs with its old disk: then stop it first` }
    case 'underWay':
      return {
        code: 'replacement_under_way',
        detail: 'nothing was done: another member is being changed. Try again when that is finished',
      }
    case 'transferring':
    case 'takingOver':
      return { code: 'no_leader', detail: 'nothing was done: leadership is changing' }
    case 'noLeader':
      return { code: 'no_leader', detail: whyNotReady(backend) }
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the replacement was not committed in time, but still may be: repeat the call',
      }
    default:
      return unreachable(result)
  }
}

function clusterView(backend: Backend) {
  const { node } = backend
  const { replica, setup } = node
  const leader = replica?.leader ?? null
  const version = clusterVersion(backend)
  return {
    clusterId: node.founding?.clusterId ?? null,
    self: setup.self,
    leader,
    term: replica?.core.raft.currentTerm ?? 0,
    members: node.members.map((member) => memberView(backend, member, leader)),
    commitIndex: replica?.core.raft.commitIndex ?? 0,
    ...(replica?.core.raft.role.kind === 'follower' && { leaderCommitIndex: replica.core.raft.role.leaderCommit }),
    appliedIndex: appliedIndex(backend),
    clusterTimeMs: clusterTime(backend),
    version,
    upgrade: upgradeView(backend, version),
    access: { mode: backend.gate.access?.mode ?? 'open', digest: backend.gate.access?.digest ?? null },
    totals: totalsView(replica),
    memory: memoryView(replica),
    log: logView(replica),
    digest: digestView(replica),
  }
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
    program: node.programs.of(id)?.release ?? null,
    memoryBytes: replica?.lock.epochs.get(id)?.memoryBytes ?? null,
    shortOf: shortageOf(node, id),
    matchIndex: replica === null ? null : matchIndex(replica, id),
  }
}

function totalsView(replica: ServedReplica | null) {
  if (replica?.hasState !== true) return { sessions: 0, held: 0, waiting: 0 }
  const { sessions, held, waiting } = counts(replica.lock)
  return { sessions, held, waiting }
}

function memoryView(replica: ServedReplica | null): { usedBytes: number; limitBytes: number | null } {
  if (replica?.hasState !== true) return { usedBytes: 0, limitBytes: null }
  return { usedBytes: counts(replica.lock).bytes, limitBytes: replica.lock.memoryLimit }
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
