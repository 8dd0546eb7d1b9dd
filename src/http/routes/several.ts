// Routes for several locks at once: take all or none, and release them together.
import { asLockName, asSessionId, asToken } from '../../base/ids.ts'
import type { Granted } from '../../lockfsm/state/outcome.ts'
import { since } from '../../lockfsm/state/version.ts'
import type { FinalResult } from '../../node/commands/submission.ts'
import type { App, Backend } from '../../service/backend.ts'
import { sendResult } from '../outcomes.ts'
import type { ResultCode } from '../outcomes.ts'
import { InvalidRequest } from '../problem.ts'
import type { Reply } from '../reply.ts'
import * as api from '../several-api.ts'
import { acquireCommand, checkVersion } from './locks.ts'
import { Routes } from './routes.ts'

export function addSeveralRoutes(app: App, backend: Backend): void {
  const routes = new Routes('locks', app, backend)
  routes.command('POST /v1/locks/acquire', {
    id: 'acquireLocks',
    metric: 'acquire_several',
    summary: 'Take several exclusive locks, all or none, or wait until all are free',
    body: api.AcquireAllBody,
    needs: { right: 'hold', on: ({ body }) => body.locks },
    answers: { 200: api.AllGranted, 202: api.StillWaitingForAll },
    idempotencyKey: true,
    problems: [
      'lock_held',
      'wait_timeout',
      'already_released',
      'request_cancelled',
      'session_ended',
      'session_unknown',
      'request_mismatch',
      'quota_exceeded',
    ],
    command: ({ body, query, headers, url }) => {
      checkDistinct(body.locks)
      checkVersion('locks', since.several, backend)
      const [lock = '', ...others] = body.locks
      const command = acquireCommand({ params: { lock }, body, query, headers, url }, backend)
      return others.length === 0 ? command : { ...command, others: others.map(asLockName) }
    },
    send: sendGrants,
  })
  routes.command('POST /v1/locks/release', {
    id: 'releaseLocks',
    metric: 'release_several',
    summary: 'Release several locks together, each by its token',
    body: api.ReleaseAllBody,
    needs: { right: 'hold', on: ({ body }) => body.locks.map(({ lock }) => lock), only: 'ends' },
    answers: { 200: api.AllReleased },
    command: ({ body: { locks, session } }) => {
      checkDistinct(locks.map(({ lock }) => lock))
      checkVersion('locks', since.several, backend)
      return {
        kind: 'releaseAll',
        grants: locks.map(({ lock, token }) => ({ lock: asLockName(lock), token: asToken(token) })),
        session: session === undefined ? null : asSessionId(session),
      }
    },
  })
}

function checkDistinct(names: readonly string[]): void {
  const twice = names.find((name, place) => names.indexOf(name) < place)
  if (twice !== undefined) throw new InvalidRequest('locks', `names ${JSON.stringify(twice)} twice`)
}

function sendGrants(reply: Reply, result: FinalResult, index: number): ResultCode {
  if (result.kind !== 'granted') return sendResult(reply, result, index)
  reply.send(200, grantsBody(result), index)
  return 'ok'
}

/** A repeat may come after some of the locks were renewed, so the shortest time counts. */
function grantsBody(first: Granted): object {
  const { session, requestId, sequence, ttlMs, maxValidForMs, others = [] } = first
  const locks = [first, ...others]
  const validForMs = Math.min(...locks.map((grant) => grant.validForMs))
  return { locks, session, requestId, sequence, ttlMs, validForMs, maxValidForMs }
}
