// The route by which callers learn who they are, and what they may do.
import { rightNames } from '../../access/rights.ts'
import { usedBy } from '../../lockfsm/views.ts'
import { CallerView } from '../access/access-api.ts'
import { unproven } from '../access/verdict.ts'
import type { App, Backend } from '../../service/backend.ts'
import { sendProblem } from '../problem.ts'
import { Routes } from './routes.ts'

export function addAccessRoute(app: App, backend: Backend): void {
  new Routes('operation', app, backend).other('GET /v1/access', {
    id: 'readAccess',
    needs: 'nothing',
    summary: 'Show who the caller is, and what it may do',
    answers: { 200: CallerView },
    problems: ['unauthenticated', 'overloaded'],
    answer: (reply, _asked, pass) => {
      const { standing, identity, rights } = pass
      if (standing.kind !== 'proven' && standing.kind !== 'none') {
        pass.recordRefusal(unproven(standing))
        return sendProblem(reply, unproven(standing))
      }
      const { replica } = backend.node
      return reply.send({
        mode: backend.gate.access?.mode ?? 'open',
        identity,
        rights: Object.fromEntries(rightNames.map((right) => [right, rights.scopes(right)])),
        limit: standing.identity?.limit ?? null,
        used: identity === null || replica === null ? 0 : usedBy(replica.lock, identity),
      })
    },
  })
}
