// The HTTP API: the method and path of each operation.
import type { TSchema } from 'typebox'
import { NoContent } from '../api/fields.ts'
import { limits } from '../api/limits.ts'
import type { Status } from '../service/core/responder.ts'
import * as operations from '../service/operations/index.ts'
import { operation } from '../service/operations/operation.ts'
import type { Operation } from '../service/operations/operation.ts'

export interface Route {
  readonly method: 'GET' | 'POST' | 'DELETE'
  readonly path: string
  readonly operation: Operation
  /** Its section in the OpenAPI document. A route without a tag is not listed there. */
  readonly tag?:
    | 'sessions'
    | 'locks'
    | 'requests'
    | 'jobs'
    | 'partitions'
    | 'pauses'
    | 'identities'
    | 'cluster'
    | 'operation'
  readonly bodyBytesMax?: number
  /** The request id may also be sent in the header `Idempotency-Key`. */
  readonly idempotencyKey?: true
  /** HEAD is not supported, because it would do all the work of a GET. */
  readonly noHead?: true
}

type Row = readonly [
  methodAndPath: `${Route['method']} /${string}`,
  operation: Operation,
  options?: Pick<Route, 'bodyBytesMax' | 'idempotencyKey' | 'noHead'>,
]

export const muxPath = '/v1/calls'
/** The value of the header `Upgrade` that opens a multiplexed connection. */
export const muxProtocol = 'holdfast-calls'

/** An upgrade never reaches this route (mux/upgrade.ts). It explains the protocol to a request without an upgrade. */
const openCalls = operation({
  name: 'openCalls',
  requires: null,
  summary: 'Open a multiplexed connection',
  responses: {},
  errors: ['protocol_not_switched'],
  run: (_call, done) => {
    const detail = `send "Connection: Upgrade" and "Upgrade: ${muxProtocol}", and no body; if you did, a proxy has removed the headers`
    done({ problem: { code: 'protocol_not_switched', detail } })
  },
})

export const routes: readonly Route[] = [
  ...tagged('sessions', [
    ['POST /v1/sessions', operations.openSession, { idempotencyKey: true }],
    ['POST /v1/sessions/:session/renew', operations.renewSession],
    ['POST /v1/sessions/renew', operations.renewSessions, { bodyBytesMax: limits.renewalBodyBytesMax }],
    ['DELETE /v1/sessions/:session', operations.closeSession],
    ['GET /v1/sessions/:session', operations.readSession],
    ['GET /v1/sessions/:session/tokens', operations.readSessionTokens],
    ['GET /v1/sessions', operations.listSessions],
  ]),
  ...tagged('locks', [
    ['POST /v1/locks/:lock/acquire', operations.acquireLock, { idempotencyKey: true }],
    ['POST /v1/locks/:lock/renew', operations.renewLock],
    ['POST /v1/locks/:lock/release', operations.releaseLock],
    ['POST /v1/locks/:lock/downgrade', operations.downgradeLock],
    ['POST /v1/locks/:lock/revoke', operations.revokeLock],
    ['POST /v1/locks/:lock/break', operations.breakLock],
    ['POST /v1/locks/:lock/check', operations.checkToken],
    ['GET /v1/locks/:lock', operations.readLock],
    ['GET /v1/locks', operations.listLocks],
    ['GET /v1/deadlocks', operations.listDeadlocks],
    ['POST /v1/locks/acquire', operations.acquireLocks, { idempotencyKey: true }],
    ['POST /v1/locks/release', operations.releaseLocks],
    ['POST /v1/locks/:lock/proclaim', operations.proclaim],
  ]),
  ...tagged('requests', [
    ['GET /v1/locks/:lock/requests/:requestId', operations.readRequest],
    ['DELETE /v1/locks/:lock/requests/:requestId', operations.cancelRequest],
  ]),
  ...tagged('locks', [
    ['GET /v1/events', operations.listen, { noHead: true }],
    ['GET /v1/locks/:lock/events', operations.readLastEvents],
  ]),
  ...tagged('jobs', [
    ['GET /v1/jobs', operations.listJobs],
    ['GET /v1/jobs/:lock', operations.readJob],
    ['DELETE /v1/jobs/:lock', operations.forgetRuns],
    ['POST /v1/jobs/:lock/retry', operations.retryRun],
    ['POST /v1/jobs/:lock/run-now', operations.runNow],
    ['POST /v1/jobs/:lock/schedule', operations.announceSchedule],
    ['POST /v1/jobs/:lock/next', operations.nextRun],
    ['POST /v1/locks/:lock/confirm', operations.confirmRun],
  ]),
  ...tagged('partitions', [
    ['GET /v1/partitions', operations.listGroups],
    ['GET /v1/partitions/:group', operations.readGroup],
    ['DELETE /v1/partitions/:group', operations.retireGroup],
    ['POST /v1/partitions/:group/heartbeat', operations.heartbeat, { bodyBytesMax: limits.renewalBodyBytesMax }],
  ]),
  ...tagged('pauses', [
    ['POST /v1/pauses', operations.pause],
    ['DELETE /v1/pauses', operations.resume],
    ['GET /v1/pauses', operations.listPauses],
  ]),
  ...tagged('identities', [
    ['GET /v1/identities', operations.readIdentities],
    ['POST /v1/identities', operations.applyIdentities, { bodyBytesMax: limits.identitiesBodyBytesMax }],
    ['POST /v1/identities/:identity', operations.setIdentity],
    ['POST /v1/identities/:identity/keys', operations.addKey],
    ['POST /v1/identities/:identity/rotate', operations.rotateKey],
    ['POST /v1/access/revoke', operations.revokeCredentials],
    ['POST /v1/access/remove', operations.removeCredentials],
    ['POST /v1/access/replicate', operations.replicateIdentities],
  ]),
  ...tagged('cluster', [
    ['GET /v1/cluster', operations.readCluster],
    ['GET /v1/cluster/members/:id/can-stop', operations.canStopMember],
    ['POST /v1/cluster/transfer', operations.transferLeadership],
    ['POST /v1/cluster/members/:id/replace', operations.replaceMember],
    ['POST /v1/cluster/finalize-upgrade', operations.finalizeUpgrade],
    ['POST /v1/cluster/quarantine/shorten', operations.shortenQuarantine],
    ['POST /v1/cluster/members', operations.addMember],
    ['POST /v1/cluster/members/:id/remove', operations.removeMember],
    ['POST /v1/cluster/members/:id/move', operations.moveMember],
  ]),
  ...tagged('operation', [
    [`GET ${muxPath}`, openCalls],
    ['GET /v1/notices', operations.streamNotices, { noHead: true }],
    ['GET /v1/access', operations.readAccess],
    ['GET /v1/usage', operations.readUsage],
    ['GET /healthz', operations.health],
    ['GET /readyz', operations.readiness],
    ['GET /metrics', operations.metrics],
    ['GET /v1/backup', operations.backup, { noHead: true }],
  ]),
]

function tagged(tag: NonNullable<Route['tag']>, rows: readonly Row[]): Route[] {
  return rows.map(([methodAndPath, operation, options]) => {
    const [method, path] = methodAndPath.split(' ') as [Route['method'], string]
    return { method, path, operation, tag, ...options }
  })
}

export const statusCodes: Readonly<Record<Status, number>> = { ok: 200, created: 201, waiting: 202, empty: 204 }

/** The response schemas of a route, by HTTP status code. */
export function responseSchemas({ operation }: Route): Record<number, TSchema> {
  if (operation === openCalls) return { 101: NoContent }
  const responses = Object.entries(operation.responses)
  return Object.fromEntries(responses.map(([status, schema]) => [statusCodes[status as Status], schema]))
}
