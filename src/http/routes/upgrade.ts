// Routes and views for upgrades: which program each member runs, which version the cluster has, and the call that
// closes the way back before the leader does.
import type { FastifyReply } from 'fastify'
import { asNodeId, firstClusterVersion } from '../../base/ids.ts'
import type { ClusterVersion, NodeId } from '../../base/ids.ts'
import type { FinalizeResult } from '../../node/operators/finalizations.ts'
import type { MissingProgram } from '../../node/membership/programs.ts'
import { unreachable } from '../../base/assert.ts'
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import { problemsOfBodies } from '../route-schema.ts'
import { Routes } from './routes.ts'

export function addUpgradeRoute(app: App, backend: Backend): void {
  new Routes('cluster', app, backend).other('POST /v1/cluster/finalize-upgrade', {
    id: 'finalizeUpgrade',
    needs: { right: 'administer', on: 'allLocks' },
    summary: 'Begin to use what the newest programs bring, without waiting any longer',
    body: api.FinalizeBody,
    answers: { 200: api.Finalized },
    problems: [...problemsOfBodies, 'upgrade_incomplete', 'no_leader', 'outcome_unknown'],
    answer: (reply, { body }) => finalize(backend, reply, body.without ?? []),
  })
}

function finalize(backend: Backend, reply: FastifyReply, without: readonly string[]): void {
  const { replica } = backend.node
  if (replica === null) return sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
  const left = without.map(asNodeId)
  replica.finalize({
    without: left,
    done: (result) => {
      if (reply.raw.destroyed) return
      if (result.kind === 'done') reply.send({ version: result.version })
      else sendProblem(reply, problemOf(result, backend, left))
    },
  })
}

function problemOf(
  result: Exclude<FinalizeResult, { kind: 'done' }>,
  backend: Backend,
  without: readonly NodeId[],
): ProblemDetails {
  switch (result.kind) {
    case 'missing':
      return { code: 'upgrade_incomplete', detail: `nothing was done: ${whyMissing(result, without)}` }
    case 'unknownMember':
      return { code: 'invalid_request', detail: `without: ${result.member} is not a member`, field: 'without' }
    case 'noLeader':
      return { code: 'no_leader', detail: whyNotReady(backend) }
    case 'unknown':
      return {
        code: 'outcome_unknown',
        detail: 'the version was not raised in time, but still may be: repeat the call',
      }
    default:
      return unreachable(result)
  }
}

function whyMissing({ member, program, isConnected }: MissingProgram, without: readonly NodeId[] = []): string {
  if (!isConnected) {
    return `${member} cannot be reached. Start it with the new program or, if it is gone for good, name it in \`without\``
  }
  const release = program === null ? 'a program that has not told its version yet' : `Holdfast ${program.release}`
  if (without.includes(member))
    return `${member} runs ${release}: only members that are gone for good can be named in \`without\``
  return `${member} runs ${release}. Upgrade it first`
}

/** What can be said of an upgrade; null while all members know no more than the cluster uses. */
export function upgradeView({ node }: Backend, current: ClusterVersion) {
  const { programs } = node
  const { self } = node.setup
  const to = programs.of(self)?.knows ?? firstClusterVersion
  // Without a state a node does not know the version of its cluster.
  if (to <= current || node.replica?.hasState !== true) return null
  const missing = programs.missing(current, [])
  return { to, finalizedInMs: programs.dueInMs(current), waitingFor: missing === null ? null : whyMissing(missing) }
}
