// Routes by which operators add, remove and move members, and the words in which they are told why not.
import type { FastifyReply } from 'fastify'
import { isWildcard, readAddress } from '../../base/address.ts'
import { unreachable } from '../../base/assert.ts'
import { asNodeId } from '../../base/ids.ts'
import type { NodeId } from '../../base/ids.ts'
import type { MemberRequest, MemberResult } from '../../node/operators/member-requests.ts'
import type { App, Backend } from '../../service/backend.ts'
import * as api from '../cluster-api.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import { problemsOfBodies } from '../route-schema.ts'
import { Routes } from './routes.ts'

export function addMemberRoutes(app: App, backend: Backend): void {
  const routes = new Routes('cluster', app, backend)
  const needs = { right: 'administer', on: 'allLocks' } as const
  const answers = { 200: api.MemberChanged }
  const problems = [
    ...problemsOfBodies,
    'member_change_refused',
    'upgrade_incomplete',
    'no_leader',
    'outcome_unknown',
  ] as const
  routes.other('POST /v1/cluster/members', {
    id: 'addMember',
    needs,
    summary: 'Add a node that was started with --join; it votes as soon as it keeps up',
    body: api.AddMemberBody,
    answers,
    problems: [...problems, 'majority_at_risk'],
    answer: (reply, { body: { id, address, force = false } }) =>
      change(backend, reply, { kind: 'add', member: asNodeId(id), address, isForced: force }),
  })
  routes.other('POST /v1/cluster/members/:id/remove', {
    id: 'removeMember',
    needs,
    summary: 'Remove a member, whether it runs or not',
    params: api.MemberParams,
    body: api.RemoveMemberBody,
    answers,
    problems: ['not_found', ...problems, 'majority_at_risk'],
    answer: (reply, { params, body: { force = false } }) =>
      change(backend, reply, { kind: 'remove', member: asNodeId(params.id), isForced: force }),
  })
  routes.other('POST /v1/cluster/members/:id/move', {
    id: 'moveMember',
    needs,
    summary: 'Give a member another peer address',
    params: api.MemberParams,
    body: api.MoveMemberBody,
    answers,
    problems: ['not_found', ...problems],
    answer: (reply, { params, body: { address, force = false } }) =>
      change(backend, reply, { kind: 'move', member: asNodeId(params.id), address, isForced: force }),
  })
}

function change(backend: Backend, reply: FastifyReply, request: MemberRequest): void {
  const { replica } = backend.node
  const { member } = request
  if (request.kind !== 'remove' && !isReachable(request.address)) {
    const detail = `address: ${JSON.stringify(request.address)} is not the host:port at which other members reach a node`
    return sendProblem(reply, { code: 'invalid_request', detail, field: 'address' })
  }
  if (replica === null) return sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
  replica.changeMembers(request, (result) => {
    if (reply.raw.destroyed) return
    // The log of a node that was asked to remove itself does not have that entry.
    const voters = replica.core.raft.voters.filter((voter) => request.kind !== 'remove' || voter !== member)
    if (result.kind === 'done') reply.send({ member, changed: result.isChanged, voters })
    else sendProblem(reply, problemOf(result, member, voters))
  })
}

function isReachable(text: string): boolean {
  const address = readAddress(text)
  return address !== null && !isWildcard(address)
}

/** `voters`: those that there would be after the change. */
function problemOf(
  result: Exclude<MemberResult, { kind: 'done' }>,
  member: NodeId,
  voters: readonly NodeId[],
): ProblemDetails {
  const refused = (detail: string): ProblemDetails => ({ code: 'member_change_refused', detail })
  const silent = 'silent' in result ? result.silent.filter((voter) => voter !== member).join(' and ') : ''
  switch (result.kind) {
    case 'unfit':
      return refused(result.why)
    case 'addressTaken':
      return refused(`that is the address of ${result.by}. If that member is gone, remove it first`)
    case 'alreadyMember':
      return refused(
        `${member} is a member already. If it has a new address, move it. If its data is lost, remove it first`,
      )
    case 'tooMany':
      return refused('the cluster has as many members as it can have: remove one first')
    case 'lastVoter':
      return refused(`${member} is the last member that votes`)
    case 'underWay':
    case 'notCaughtUp':
      return refused('another change of members is not committed yet. Try again when that is finished')
    case 'unknownMember':
      return { code: 'not_found', detail: `${member} is not a member` }
    case 'removeFirst':
      return {
        code: 'majority_at_risk',
        detail: `the leader cannot count on ${silent} (down, cut off or behind). If ${member} is to take the place of a member that is gone, remove that one first: it would go on counting, and the cluster would bear fewer failures than its size promises`,
      }
    case 'noMajority':
      return {
        code: 'majority_at_risk',
        detail: `without ${member} the voters are ${voters.join(', ')}, and the leader cannot count on ${silent} (down, cut off or behind). The rest is no majority: no lock would be granted or renewed and no member changed until more are back, and if they never are, only a backup helps. Remove members that are gone first`,
      }
    case 'oldVersion':
      return {
        code: 'upgrade_incomplete',
        detail: 'members can change once all of them are upgraded, and the upgrade is final',
      }
    case 'notLeader':
    case 'transferring':
    case 'takingOver':
      return { code: 'no_leader', detail: 'nothing was done: members can change only while a majority has a leader' }
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the change was not committed in time, but still may be: see GET /v1/cluster',
      }
    default:
      return unreachable(result)
  }
}
