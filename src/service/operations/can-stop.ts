// The operation that tells supervisors and operators whether a member can be stopped without losing quorum.
import * as api from '../../api/index.ts'
import { asNodeId } from '../../base/ids.ts'
import type { NodeId } from '../../base/ids.ts'
import type { ServedNode } from '../../node/node-interface.ts'
import type { AuthContext } from '../auth/authorizer.ts'
import { noLeader } from '../core/node-status.ts'
import { ok } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Done } from './operation.ts'

/** How long a leadership transfer between distant regions can leave the nodes unready. */
const transferMs = 600

/**
 * Like the health checks, this needs no key, because a pod's hooks have none. Other members are named only to callers
 * that may read the cluster's status.
 */
export const canStopMember = operation({
  name: 'canStopMember',
  requires: null,
  summary: 'Check that the cluster keeps its quorum if a member is stopped now',
  params: api.MemberParams,
  responses: { ok: api.CanStopResponse },
  errors: ['not_found', 'majority_at_risk', 'no_leader'],
  run: ({ params, auth, backend: { node, after } }, done) => {
    const request = { node, member: asNodeId(params.id), auth }
    if ((node.setup.preferredLeaders ?? []).length === 0) return check(request, done)
    // A preferred leader takes over soon after its restart, which is when a rolling restart checks the next node.
    check(request, (result) => {
      if ('problem' in result && result.problem.code !== 'not_found') after(transferMs, () => check(request, done))
      else done(result)
    })
  },
})

interface StopRequest {
  readonly node: ServedNode
  readonly member: NodeId
  readonly auth: AuthContext
}

function check({ node, member, auth }: StopRequest, done: Done): void {
  const { replica } = node
  // A node that is not ready may have an outdated list of voters.
  if (replica?.fitness.canStartRequests !== true) return done({ problem: noLeader(node) })
  const { members } = replica.core.raft
  if (!members.includes(member)) {
    const detail = `${member} is not one of the members: ${members.join(', ')}`
    return done({ problem: { code: 'not_found', detail } })
  }
  replica.operators.statuses.checkStop(member, ({ isSafe, remaining, obstacles }) => {
    const { voters } = replica.core.raft
    if (isSafe) return done(ok({ member, voters: voters.length, remaining: remaining.length }))
    const risk = `without ${member}, only ${remaining.length} of ${voters.length} voters would be available, which is not a quorum`
    const mayList = obstacles.length > 0 && auth.permissions.onSome('read')
    done({ problem: { code: 'majority_at_risk', detail: mayList ? `${risk}: ${obstacles.join('; ')}` : risk } })
  })
}
