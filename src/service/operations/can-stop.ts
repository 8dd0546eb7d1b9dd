// The operation that tells supervisors and operators whether a member can be stopped without losing quorum.
import * as api from '../../api/index.ts'
import { asNodeId } from '../../base/ids.ts'
import { noLeader } from '../core/node-status.ts'
import { ok } from '../core/responder.ts'
import { operation } from './operation.ts'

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
  run: ({ params, auth, backend: { node } }, done) => {
    const { replica } = node
    // A node that is not ready may have an outdated list of voters.
    if (replica?.fitness.canStartRequests !== true) return done({ problem: noLeader(node) })
    const member = asNodeId(params.id)
    if (!replica.core.raft.members.includes(member))
      return done({ problem: { code: 'not_found', detail: `${member} is not a member` } })
    replica.operators.statuses.checkStop(member, ({ isSafe, remaining, obstacles }) => {
      const { voters } = replica.core.raft
      if (isSafe) return done(ok({ member, voters: voters.length, remaining: remaining.length }))
      const risk = `without ${member}, only ${remaining.length} of ${voters.length} voters would be available, which is not a quorum`
      const mayList = obstacles.length > 0 && auth.permissions.onSome('read')
      done({ problem: { code: 'majority_at_risk', detail: mayList ? `${risk}: ${obstacles.join('; ')}` : risk } })
    })
  },
})
