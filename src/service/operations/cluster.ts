// The operations that administer a cluster: leadership transfer, membership changes, version upgrades, backups and
// the quarantine.
import { Readable } from 'node:stream'
import * as api from '../../api/index.ts'
import type { ProblemDetails } from '../../api/problem.ts'
import { isWildcard, readAddress } from '../../base/address.ts'
import { unreachable } from '../../base/assert.ts'
import { asDiskId, asNodeId } from '../../base/ids.ts'
import type { NodeId } from '../../base/ids.ts'
import type { Backup } from '../../node/checkpoints/backup.ts'
import type { FinalizeResult } from '../../node/operators/finalizations.ts'
import type { MemberRequest, MemberResult } from '../../node/operators/member-requests.ts'
import type { ReplaceResult } from '../../node/operators/replacements.ts'
import type { TransferCall } from '../../node/operators/transfers.ts'
import type { ServedNode, ServedReplica } from '../../node/node-interface.ts'
import type { Log } from '../../telemetry/log.ts'
import { administer } from '../auth/permissions.ts'
import { loadedTable, noLeader, notLoaded, whyMissing } from '../core/node-status.ts'
import { ok, RawBody } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Backend, Done } from './operation.ts'

export const transferLeadership = operation({
  name: 'transferLeadership',
  requires: administer,
  summary: 'Transfer leadership to another member',
  body: api.TransferBody,
  responses: { ok: api.TransferResponse },
  errors: ['no_leader', 'outcome_unknown'],
  run: ({ body: { to }, backend: { node } }, done) =>
    withReplica(node, done, (replica) =>
      replica.operators.transfer({
        to: to === undefined ? null : asNodeId(to),
        done: (result) => {
          const { leader } = replica
          if (result !== 'done' || leader === null) return done({ problem: transferProblem(result, node, to) })
          replica.preference.findSuccessorOf(leader, (preferredLeader) =>
            done(ok(preferredLeader === null ? { leader } : { leader, preferredLeader })),
          )
        },
      }),
    ),
})

export const replaceMember = operation({
  name: 'replaceMember',
  requires: administer,
  summary: "Replace a member's permanently lost disk with a new, empty one",
  params: api.ReplaceParams,
  body: api.ReplaceBody,
  responses: { ok: api.ReplaceResponse },
  errors: ['not_found', 'replacement_under_way', 'no_leader', 'outcome_unknown'],
  run: ({ params: { id }, body: { incarnation }, backend: { node } }, done) =>
    withReplica(node, done, (replica) =>
      replica.operators.replace({
        member: asNodeId(id),
        diskId: asDiskId(incarnation),
        done: (result) =>
          done(result === 'done' ? ok({ member: id, incarnation }) : { problem: replaceProblem(result, node, id) }),
      }),
    ),
})

export const finalizeUpgrade = operation({
  name: 'finalizeUpgrade',
  requires: administer,
  summary: 'Finalize a version upgrade now, without waiting for automatic finalization',
  body: api.FinalizeBody,
  responses: { ok: api.FinalizeResponse },
  errors: ['upgrade_incomplete', 'no_leader', 'outcome_unknown'],
  run: ({ body, backend: { node } }, done) =>
    withReplica(node, done, (replica) => {
      const without = (body.without ?? []).map(asNodeId)
      replica.operators.finalize({
        without,
        done: (result) =>
          done(
            result.kind === 'done'
              ? ok({ version: result.version })
              : { problem: upgradeProblem(result, node, without) },
          ),
      })
    }),
})

export const shortenQuarantine = operation({
  name: 'shortenQuarantine',
  metric: 'shorten_quarantine',
  requires: administer,
  summary: 'Shorten or end the quarantine of a recovered cluster; it is never extended',
  body: api.ShortenQuarantineBody,
  responses: { ok: api.ShortenQuarantineResponse },
  command: ({ body: { remainingMs } }) => ({ kind: 'shortenQuarantine', remainingMs }),
})

const memberErrors = ['member_change_refused', 'no_leader', 'outcome_unknown'] as const

export const addMember = operation({
  name: 'addMember',
  requires: administer,
  summary: 'Add a node that was started with --join; it becomes a voter once it has caught up',
  body: api.AddMemberBody,
  responses: { ok: api.MembershipChange },
  errors: [...memberErrors, 'majority_at_risk'],
  run: ({ body: { id, address, force = false }, backend }, done) =>
    changeMembers(backend.node, { kind: 'add', member: asNodeId(id), address, isForced: force }, done),
})

export const removeMember = operation({
  name: 'removeMember',
  requires: administer,
  summary: 'Remove a member, whether or not it is running',
  params: api.MemberParams,
  body: api.RemoveMemberBody,
  responses: { ok: api.MembershipChange },
  errors: ['not_found', ...memberErrors, 'majority_at_risk'],
  run: ({ params, body: { force = false }, backend }, done) =>
    changeMembers(backend.node, { kind: 'remove', member: asNodeId(params.id), isForced: force }, done),
})

export const moveMember = operation({
  name: 'moveMember',
  requires: administer,
  summary: "Change a member's peer address",
  params: api.MemberParams,
  body: api.MoveMemberBody,
  responses: { ok: api.MembershipChange },
  errors: ['not_found', ...memberErrors],
  run: ({ params, body: { address, force = false }, backend }, done) =>
    changeMembers(backend.node, { kind: 'move', member: asNodeId(params.id), address, isForced: force }, done),
})

/**
 * A backup is streamed at the pace of its reader. It begins with a read round, so it contains every change that was
 * acknowledged before the call. A stale backup contains this node's state, and is the only kind possible without a quorum.
 */
export const backup = operation({
  name: 'backup',
  metric: 'backup',
  requires: administer,
  summary: 'Download a backup of all committed state, for restoring into a new cluster; one at a time per node',
  query: api.ReadQuery,
  responses: { ok: api.BackupFile },
  errors: ['no_leader', 'overloaded'],
  run: ({ query, backend }, done) => {
    const { node, metrics } = backend
    const { replica } = node
    const finish: Done = (result, index) => {
      metrics.meter('backup').count('problem' in result ? result.problem.code : 'ok')
      done(result, index)
    }
    const fail = (): void => finish({ problem: noLeader(node) })
    if (replica?.hasState !== true) fail()
    else if (query.consistency !== 'stale')
      replica.read({ ready: () => sendBackup(backend, replica, finish), noLeader: fail })
    else if (loadedTable(node) === null) finish({ problem: nothingToBackUp(node) })
    else sendBackup(backend, replica, finish)
  },
})

/** The backup would pass verification, but lack everything since the node's last checkpoint. */
function nothingToBackUp(node: ServedNode): ProblemDetails {
  const { code, detail } = notLoaded(node)
  return { code, detail: `${detail}. Ask another node, or stop this one and run \`holdfast backup --data DIR\`` }
}

function withReplica(node: ServedNode, done: Done, run: (replica: ServedReplica) => void): void {
  if (node.replica === null) done({ problem: noLeader(node) })
  else run(node.replica)
}

function transferProblem(
  result: Parameters<TransferCall['done']>[0],
  node: ServedNode,
  to: string | undefined,
): ProblemDetails {
  if (result === 'unknownMember')
    return { code: 'invalid_request', detail: `to: ${to} is not a member, or is not a voter`, field: 'to' }
  if (result === 'noLeader') return noLeader(node)
  return { code: 'outcome_unknown', detail: 'leadership did not change in time, but still may: see GET /v1/cluster' }
}

function replaceProblem(result: Exclude<ReplaceResult, 'done'>, node: ServedNode, id: string): ProblemDetails {
  switch (result) {
    case 'unknownMember':
      return {
        code: 'not_found',
        detail: `${id} is not a member, or is still running with its old disk and must be stopped first`,
      }
    case 'underWay':
      return {
        code: 'replacement_under_way',
        detail: 'nothing was done: another membership change is in progress. Retry when it has finished',
      }
    case 'transferring':
    case 'takingOver':
      return { code: 'no_leader', detail: 'nothing was done: leadership is changing' }
    case 'noLeader':
      return noLeader(node)
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the replacement was not committed in time, but still may be: retry the request',
      }
    default:
      return unreachable(result)
  }
}

function upgradeProblem(
  result: Exclude<FinalizeResult, { kind: 'done' }>,
  node: ServedNode,
  without: readonly NodeId[],
): ProblemDetails {
  switch (result.kind) {
    case 'missing':
      return { code: 'upgrade_incomplete', detail: `nothing was done: ${whyMissing(result, without)}` }
    case 'unknownMember':
      return { code: 'invalid_request', detail: `without: ${result.member} is not a member`, field: 'without' }
    case 'noLeader':
      return noLeader(node)
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the version upgrade was not committed in time, but still may be: retry the request',
      }
    default:
      return unreachable(result)
  }
}

function changeMembers(node: ServedNode, request: MemberRequest, done: Done): void {
  const { replica } = node
  const { member } = request
  if (request.kind !== 'remove' && !isReachable(request.address)) {
    const detail = `address: ${JSON.stringify(request.address)} is not the host:port at which other members reach a node`
    return done({ problem: { code: 'invalid_request', detail, field: 'address' } })
  }
  if (replica === null) return done({ problem: noLeader(node) })
  replica.operators.changeMembers(request, (result) => {
    // A node that was asked to remove itself never receives the entry that removes it.
    const voters = replica.core.raft.voters.filter((voter) => request.kind !== 'remove' || voter !== member)
    if (result.kind === 'done') done(ok({ member, changed: result.isChanged, voters }))
    else done({ problem: memberProblem(result, member, voters) })
  })
}

function isReachable(text: string): boolean {
  const address = readAddress(text)
  return address !== null && !isWildcard(address)
}

/** `voters`: the voters as they would be after the change. */
function memberProblem(
  result: Exclude<MemberResult, { kind: 'done' }>,
  member: NodeId,
  voters: readonly NodeId[],
): ProblemDetails {
  const rejected = (detail: string): ProblemDetails => ({ code: 'member_change_refused', detail })
  const unreachableVoters = 'silent' in result ? result.silent.filter((voter) => voter !== member).join(' and ') : ''
  switch (result.kind) {
    case 'unfit':
      return rejected(result.why)
    case 'addressTaken':
      return rejected(`that is the address of ${result.by}. If that member is gone, remove it first`)
    case 'alreadyMember':
      return rejected(
        `${member} is already a member. If it has a new address, move it. If its data is lost, remove it first`,
      )
    case 'tooMany':
      return rejected('the cluster has the maximum number of members: remove one first')
    case 'lastVoter':
      return rejected(`${member} is the last voter`)
    case 'underWay':
    case 'notCaughtUp':
      return rejected('another membership change is not committed yet. Retry when it has finished')
    case 'unknownMember':
      return { code: 'not_found', detail: `${member} is not a member` }
    case 'removeFirst':
      return {
        code: 'majority_at_risk',
        detail:
          `these voters are down, unreachable or lagging: ${unreachableVoters}. If ${member} is to replace a lost ` +
          'member, remove that member first. Otherwise it still counts toward quorum, and the cluster tolerates ' +
          'fewer failures than its size suggests',
      }
    case 'noMajority':
      return {
        code: 'majority_at_risk',
        detail:
          `without ${member} the voters are ${voters.join(', ')}, and these are down, unreachable or lagging: ` +
          `${unreachableVoters}. The rest are not a quorum: no lock would be granted or renewed and no member ` +
          'changed until more voters return. If they never return, you must run `holdfast recover`. Remove lost members ' +
          'first',
      }
    case 'notLeader':
    case 'transferring':
    case 'takingOver':
      return {
        code: 'no_leader',
        detail: 'nothing was done: this node found no leader that can change the membership now',
      }
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the change was not committed in time, but still may be: see GET /v1/cluster',
      }
    default:
      return unreachable(result)
  }
}

function sendBackup({ node, log }: Backend, replica: ServedReplica, done: Done): void {
  const backup = replica.backups.begin(replica.core.raft.commitIndex)
  if (backup === 'busy') {
    const detail = 'this node is already sending a backup: ask another node, or try again later'
    return done({ problem: { code: 'overloaded', detail } })
  }
  if (backup === 'stateMissing')
    return done({ problem: { code: 'no_leader', detail: 'this node has no state yet: ask another node' } })
  const fileName = `holdfast-${node.bootstrapRecord?.clusterId.slice(0, 8)}-${backup.to}.backup`
  done(ok(new RawBody('application/octet-stream', streamOf(backup, log), fileName)), backup.to)
}

/** The backup ends if the client disconnects, and the connection is closed if the backup fails. */
function streamOf(backup: Backup, log: Log): Readable {
  return new Readable({
    read() {
      backup.read((error, piece) => {
        if (error === null) this.push(piece)
        else if (!this.destroyed) this.destroy(error)
      })
    },
    destroy(error, done) {
      if (error !== null) log.warn({ reason: error.message }, 'a backup was aborted before it was complete')
      backup.close()
      done(error)
    },
  })
}
