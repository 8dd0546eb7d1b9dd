// The operations that pause and resume locks, and list the pauses.
import type { Static } from 'typebox'
import * as api from '../../api/index.ts'
import { requestedScope } from '../../base/name-scope.ts'
import type { NameScope } from '../../base/name-scope.ts'
import * as views from '../../lockfsm/views/pauses.ts'
import { ok } from '../core/responder.ts'
import { operation } from './operation.ts'
import { isShort } from './pages.ts'
import { showPause } from './views.ts'

export const pause = operation({
  name: 'pause',
  metric: 'pause',
  summary: 'Pause a lock or a prefix: holders keep their locks, but no new grant is made',
  body: api.PauseBody,
  requires: { permission: 'operate', on: ({ body }) => ({ whole: requestedScope(body) }) },
  responses: { ok: api.PauseResponse },
  errors: ['quota_exceeded'],
  command: ({ body, backend }) => ({
    kind: 'pause',
    ...requestedScope(body),
    durationMs: body.durationMs ?? null,
    reason: body.reason ?? null,
    owner: body.owner ?? null,
    at: Math.max(0, Math.floor(backend.wallClock())),
    ...(body.shorten === true && body.durationMs !== undefined && { mayShorten: true }),
  }),
})

export const resume = operation({
  name: 'resume',
  metric: 'resume',
  summary: 'End the pause that has exactly this scope',
  query: api.ResumeQuery,
  requires: { permission: 'operate', on: ({ query }) => ({ whole: resumedScope(query) }) },
  responses: { ok: api.ResumeResponse },
  command: ({ query }) => ({ kind: 'resume', ...resumedScope(query) }),
})

function resumedScope({ scope, exact }: Static<typeof api.ResumeQuery>): NameScope {
  return requestedScope({ scope, exact: exact === 'true' })
}

export const listPauses = operation({
  name: 'listPauses',
  metric: 'list_pauses',
  summary: 'List the pauses, sorted by scope',
  requires: { permission: 'read', on: 'someLock' },
  query: api.ReadQuery,
  responses: { ok: api.PausesView },
  view: (call) => (state, isLong) => {
    const { permissions } = call.auth
    const readable = views.listPauses(state, ({ name, isPrefix }) =>
      isPrefix ? permissions.within('read', name).length > 0 : permissions.on('read', name),
    )
    if (!isLong && !isShort(readable)) return 'long'
    return ok({ pauses: readable.map((each) => showPause(each, call)) })
  },
})
