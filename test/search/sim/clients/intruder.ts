// An unauthorized client that knows every token, request ID and session, and uses them at any node, including one that
// lags or has just loaded a snapshot. Locks, keys and sessions with an owner must be unaffected. The responses are
// checked here, and the lifetime checks accept none of these commands as a reason for an end.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { clientRequestId } from '../../../../src/lockfsm/state/request-ids.ts'
import type { LockState, Request } from '../../../../src/lockfsm/state/state.ts'
import type { Keys } from '../../../../src/service/redis/key-transaction.ts'
import { intruder } from '../checks/intruders.ts'
import type { Random } from '../../../support/random.ts'
import type { ApiRequest, ApiResponse } from '../machines/api.ts'
import type { Frontend } from '../machines/frontend.ts'
import { anonymous } from '../machines/services.ts'

export interface IntruderDeps {
  readonly random: Random
  readonly frontend: Frontend
  readonly nodes: readonly NodeId[]
  /** Returns the leader's lock table; null if there is no leader. */
  readonly leaderTable: () => LockState | null
}

export function intrude({ random, frontend, nodes, leaderTable }: IntruderDeps): void {
  const state = leaderTable()
  const victims = state === null ? [] : ownedRequests(state)
  if (state === null || victims.length === 0) return
  const victim = random.pick(victims)
  const node = random.pick(nodes)
  const identity = random.chance(0.25) ? anonymous : intruder
  if (victim.options.key !== undefined && random.chance(0.6)) {
    const { name } = victim.lock
    const change = random.pick([(keys: Keys) => keys.delete(name), (keys: Keys) => keys.expire(name, 1)])
    const body = (keys: Keys): boolean => keys.get(name)?.token === victim.token && change(keys)
    frontend.transact(node, {
      ...{ owner: intruder, identity, body },
      reply: ({ result }) => assert(result.kind !== 'done' || !result.value, 'owners: an intruder has changed a key'),
    })
    return
  }
  const requests = requestsAgainst(victim)
  if (requests.length === 0) return
  const request = random.pick(requests)
  frontend.call(node, request, {
    // A named identity's cancellation of an ended request would leave a tombstone.
    identity: request.operation === 'cancelRequest' ? anonymous : identity,
    reply: (response) =>
      assert(!isSuccess(request, response), () => `owners: an intruder's ${request.operation} has succeeded`),
  })
}

/**
 * Lists the requests that always have an owner. A waiter without a session is excluded: it may end and be retried
 * through a node that does not support owners yet.
 */
function ownedRequests({ sessions, sessionless }: LockState): readonly Request[] {
  const inSessions = [...sessions.values()].flatMap(({ identity, requests }) =>
    identity === null ? [] : [...requests.values()],
  )
  const grants = [...sessionless.values()].filter(({ token, options }) => token !== null && options.identity !== null)
  return [...inSessions, ...grants].sort((a, b) => a.sequence - b.sequence)
}

function requestsAgainst(victim: Request): readonly ApiRequest[] {
  const { token } = victim
  const lock = victim.lock.name
  const session = victim.session?.id
  const params = { lock }
  const byToken: ApiRequest[] = [
    { operation: 'releaseLock', params, body: { token, session } },
    { operation: 'renewLock', params, body: { token } },
  ]
  const requestId = clientRequestId(victim.id)
  // Keys, cooldowns and the further locks of a multi-lock have ids that no client can send.
  if (/[^\w.:-]/.test(requestId)) return token === null ? [] : byToken
  const requests: ApiRequest[] = [
    { operation: 'acquireLock', params, body: { session, requestId, ttlMs: victim.askedTtlMs ?? undefined } },
    { operation: 'cancelRequest', params: { lock, requestId }, query: { session } },
  ]
  if (session !== undefined)
    requests.push(
      { operation: 'closeSession', params: { session } },
      { operation: 'closeSession', params: { session }, query: { revoke: 'true' } },
      { operation: 'renewSession', params: { session } },
    )
  if (token === null) return requests
  return [
    ...requests,
    ...byToken,
    { operation: 'releaseLocks', body: { locks: [{ lock, token }], session } },
    { operation: 'downgradeLock', params, body: { token } },
  ]
}

/** Closing, canceling and releasing also succeed if the target has already ended. */
function isSuccess({ operation }: ApiRequest, response: ApiResponse): boolean {
  if (response.kind !== 'ok' || operation === 'closeSession' || operation === 'cancelRequest') return false
  const { released } = Object(response.body)
  const grants: readonly { repeated?: true }[] = Array.isArray(released) ? released : [Object(response.body)]
  return grants.some(({ repeated }) => repeated !== true)
}
