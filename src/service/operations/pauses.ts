// The operations that pause and resume locks, and list the pauses.
import type { Static } from 'typebox'
import * as api from '../../api/index.ts'
import { isSameScope, needsExactForm, requestedScope } from '../../base/name-scope.ts'
import type { NameScope } from '../../base/name-scope.ts'
import { describePause } from '../../base/pause-text.ts'
import { since } from '../../lockfsm/state/version.ts'
import * as views from '../../lockfsm/views/pauses.ts'
import { isVersionUncertain, needsBarrier, requestBarrier } from '../core/barrier.ts'
import type { NeedsBarrier } from '../core/barrier.ts'
import { clusterVersion } from '../core/node-status.ts'
import { InvalidRequest } from '../core/rejections.ts'
import { ok } from '../core/responder.ts'
import { operation } from './operation.ts'
import type { Call } from './operation.ts'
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
  command: (call) => {
    const { body, backend, isPastBarrier } = call
    const { node } = backend
    const scope = requestedScope(body)
    if (checkScopeVersion(scope, call) === needsBarrier) return needsBarrier
    const isTimed = body.durationMs !== undefined
    if (isTimed && isVersionUncertain(node, since.keptPauses, isPastBarrier)) return requestBarrier(node)
    const isOlderTable = isTimed && clusterVersion(node) < since.keptPauses
    if (isOlderTable && body.shorten !== true) rejectShorterPause(call)
    return {
      kind: 'pause',
      ...scope,
      durationMs: body.durationMs ?? null,
      reason: body.reason ?? null,
      owner: body.owner ?? null,
      at: Math.max(0, Math.floor(backend.wallClock())),
      ...(body.shorten === true && isTimed && !isOlderTable && { mayShorten: true }),
    }
  },
})

/** Below version 11, a member would report the pause of this lock as that of a prefix, and could not resume it. */
function checkScopeVersion(scope: NameScope, { backend: { node }, isPastBarrier }: Call): NeedsBarrier | null {
  if (!needsExactForm(scope)) return null
  if (isVersionUncertain(node, since.exactPauses, isPastBarrier)) return requestBarrier(node)
  if (clusterVersion(node) >= since.exactPauses) return null
  const versions = `exact needs cluster version ${since.exactPauses}, and this cluster has ${clusterVersion(node)}`
  throw new InvalidRequest('exact', `${versions}: upgrade every node, then finalize the upgrade`)
}

/**
 * Below version 11 the lock table always replaces a pause, so the node checks first. It has passed the read barrier, and
 * can only miss a pause that is made at the same moment.
 */
function rejectShorterPause(call: Call<unknown, unknown, Static<typeof api.PauseBody>>): void {
  const { body, backend } = call
  const table = backend.node.replica?.table
  if (table === undefined) return
  const scope = requestedScope(body)
  const [earlier] = views.listPauses(table, (each) => isSameScope(each, scope))
  if (earlier === undefined || (earlier.endsInMs ?? Infinity) <= (body.durationMs ?? Infinity)) return
  const longer = `${earlier.scope} is already ${describePause(showPause(earlier, call))}`
  throw new InvalidRequest('shorten', `must be true to replace a pause that ends later. ${longer}`)
}

export const resume = operation({
  name: 'resume',
  metric: 'resume',
  summary: 'End the pause that has exactly this scope',
  query: api.ResumeQuery,
  requires: { permission: 'operate', on: ({ query }) => ({ whole: resumedScope(query) }) },
  responses: { ok: api.ResumeResponse },
  command: (call) => {
    const scope = resumedScope(call.query)
    return checkScopeVersion(scope, call) ?? { kind: 'resume', ...scope }
  },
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
