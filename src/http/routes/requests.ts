// Routes for a single request: read what became of it, or end it, whatever its state.
import { asLockName, asRequestId, asSessionId } from '../../base/ids.ts'
import { viewRequest } from '../../lockfsm/views.ts'
import { lockInPath } from '../access/needs.ts'
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { endedByFields } from '../caller-words.ts'
import { shownObstacles } from '../shown.ts'
import { Routes } from './routes.ts'

const { RequestParams: params } = api

export function addRequestRoutes(app: App, backend: Backend): void {
  const routes = new Routes('requests', app, backend)
  routes.read('GET /v1/locks/:lock/requests/:requestId', {
    id: 'readRequest',
    needs: { right: 'read', on: lockInPath },
    metric: 'read_request',
    summary: 'Show what became of a request',
    params,
    query: api.RequestReadQuery,
    answers: { 200: api.RequestView },
    problems: ['not_found'],
    view: ({ params, query, headers }, pass) => {
      const asked = namedBy(params, query)
      return (state) => {
        const request = viewRequest(state, asked)
        if (request?.state === 'waiting')
          return { body: { ...request, blockedBy: shownObstacles(request.blockedBy, headers, pass) } }
        if (request !== null) {
          const endedBy = 'endedBy' in request ? request.endedBy : null
          return { body: endedBy === null ? request : { ...request, ...endedByFields(headers, endedBy) } }
        }
        const detail = 'nothing is known of this request: it never arrived, was refused, or ended too long ago'
        return { problem: { code: 'not_found', detail, requestId: asked.requestId } }
      }
    },
  })
  routes.command('DELETE /v1/locks/:lock/requests/:requestId', {
    id: 'cancelRequest',
    needs: { right: 'hold', on: lockInPath, only: 'ends' },
    metric: 'cancel_request',
    summary: 'End a request: it no longer waits or holds, and copies that are still on their way are refused',
    params,
    query: api.RequestQuery,
    answers: { 200: api.RequestCancelled },
    problems: ['session_unknown', 'request_mismatch', 'quota_exceeded'],
    command: ({ params, query }) => ({ kind: 'cancelRequest', ...namedBy(params, query) }),
  })
}

function namedBy(
  { lock, requestId }: { readonly lock: string; readonly requestId: string },
  { session }: { readonly session?: string },
) {
  return {
    lock: asLockName(lock),
    session: session === undefined ? null : asSessionId(session),
    requestId: asRequestId(requestId),
  }
}
