// The jobs of a simulated client that acquire nothing: it lists and inspects as an operator does, or sends a command that must not
// affect any holder. Every result is checked against the entries that were committed before its call (world/world.ts).
import { asLockName, asSessionId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Task } from '../engine/task.ts'
import type { ApiRequest } from '../machines/api.ts'
import type { Caller, ClientDeps } from './caller.ts'

/** Calls one of the linearizable reads other than those of a single lock or token. */
export function* inspect(deps: ClientDeps, caller: Caller, node: NodeId): Task {
  const { random, checks, locks, shared, operator: identity } = deps
  const lock = random.pick(locks)
  const session = shared.lastSession ?? asSessionId('s-1')
  // Only a caller without an identity sees every record.
  const options = { node, timeoutMs: 10_000, identity: null }
  const subject = random.pick(['locks', 'sessions', 'session', 'other', 'other', 'other'])
  if (subject === 'locks') {
    const response = yield* caller.call({ operation: 'listLocks' }, options)
    if (response.kind === 'ok') checks.reads.checkLocks(response.index, response.body.locks)
  } else if (subject === 'sessions') {
    const response = yield* caller.call({ operation: 'listSessions' }, options)
    if (response.kind === 'ok') checks.reads.checkSessions(response.index, response.body.sessions)
  } else if (subject === 'session') {
    const response = yield* caller.call({ operation: 'readSession', params: { session } }, options)
    if ('index' in response) checks.reads.checkIsLive(session, response.index, response.kind === 'ok')
  } else {
    const requests: readonly ApiRequest[] = [
      {
        operation: 'readRequest',
        params: { lock, requestId: shared.lastRequests.get(lock) ?? 'never-sent-0000000000' },
      },
      { operation: 'readLastEvents', params: { lock } },
      { operation: 'readSessionTokens', params: { session } },
      { operation: 'readJob', params: { lock } },
      { operation: 'readGroup', params: { group: 'group' } },
      ...(['listJobs', 'listGroups', 'listPauses', 'listDeadlocks', 'readIdentities', 'backup'] as const).map(
        (operation) => ({ operation }),
      ),
    ]
    yield* caller.call(random.pick(requests), { ...options, identity: random.pick([null, identity]) })
  }
}

/** Uses a holder's token for another lock. The checks of the holder fail if that has an effect. */
export function* misuseToken({ random, locks, shared }: ClientDeps, caller: Caller): Task {
  const held = random.pick(locks)
  const token = shared.tokens.get(held)
  if (token === undefined) return
  const lock = random.pick([asLockName('lock unused'), ...locks.filter((other) => other !== held)])
  const operation = random.pick(['releaseLock', 'renewLock', 'downgradeLock', 'breakLock'] as const)
  yield* caller.call({ operation, params: { lock }, body: { token } })
}

/** Sends an operator's commands about a job and a group without workers, and about a quarantine that does not exist. */
export function* operate({ random, timeline, checks, operator: identity }: ClientDeps, caller: Caller): Task {
  const params = { lock: 'lock scheduled' }
  const dueAt = random.chance(0.8) ? new Date(timeline.now + 1000).toISOString() : null
  const requests: readonly ApiRequest[] = [
    { operation: 'announceSchedule', params, body: { dueAt } },
    { operation: 'runNow', params },
    { operation: 'retryRun', params, body: {} },
    { operation: 'retireGroup', params: { group: 'group' } },
  ]
  for (const request of requests) if (random.chance(0.6)) yield* caller.call(request, { identity })
  // The checks of a restored cluster decide when its quarantine is shortened.
  if (checks.state.quarantineUntil === null)
    yield* caller.call({ operation: 'shortenQuarantine', body: { remainingMs: 0 } }, { identity: null })
}
