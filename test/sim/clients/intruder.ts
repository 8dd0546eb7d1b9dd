// An unauthorized client that knows every token, request ID and session, and uses them at any node, including one that
// lags or has just loaded a snapshot. Locks, keys and sessions with an owner must be unaffected. The responses are
// checked here, and the lifetime checks accept none of these commands as a reason for an end. The intruder sometimes also
// tries to end an identity's waits, as revoking a key does.
import { assert } from '../../../src/base/assert.ts'
import type { ClusterTime, LockName, NodeId, Token } from '../../../src/base/ids.ts'
import type { Action, Actor, KeyChange } from '../../../src/lockfsm/state/command.ts'
import type { LockState, Request } from '../../../src/lockfsm/state/state.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { clientRequestId } from '../../../src/lockfsm/state/request-ids.ts'
import type { FinalResult } from '../../../src/node/commands/submission.ts'
import { intruders } from '../checks/intruders.ts'
import type { Random } from '../engine/random.ts'
import type { Frontend } from '../machines/frontend.ts'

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
  const action = random.pick(attacksOn(random.pick(victims), state.time))
  // Cancel anonymously, because a named identity's cancellation of an ended request would leave a tombstone.
  const by: Actor = action.kind === 'cancelRequest' ? intruders.nameless : intruders.named
  frontend.send(random.pick(nodes), {
    build: () => ({ by, ...action }),
    waitMs: 0,
    reply: (reply) => {
      if (reply.kind === 'outcome')
        assert(
          action.kind === 'changeLocks' ? reply.result.kind === 'refused' : !isSuccess(reply.result),
          () => `owners: an intruder's ${action.kind} has succeeded`,
        )
    },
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

function attacksOn(victim: Request, submittedAt: ClusterTime): readonly Action[] {
  const { token, askedTtlMs: ttlMs, options } = victim
  const requestId = clientRequestId(victim.id)
  const [lock, session] = [victim.lock.name, victim.session?.id ?? null]
  if (options.key !== undefined && token !== null)
    return attacksOnKey(lock, { token, revision: options.revision }, submittedAt)
  const call = { waitMs: 0, pollMs: 0, owner: null, metadata: null, submittedAt }
  const attacks: Action[] = [
    { kind: 'acquire', lock, session, requestId, ttlMs, ...call, ...defaultLockOptions, isMultiplexed: false },
    { kind: 'cancelRequest', lock, session, requestId },
    { kind: 'endWaits', identity: options.identity ?? '' },
  ]
  if (session !== null)
    attacks.push(
      { kind: 'closeSession', session },
      { kind: 'revokeRenewals', session, reason: null },
      { kind: 'renewSessions', renewals: [{ session, ttlMs: null }] },
    )
  if (token === null) return attacks
  return [
    ...attacks,
    { kind: 'release', lock, token, session },
    { kind: 'releaseAll', grants: [{ lock, token }], session },
    { kind: 'renewGrant', lock, token, ttlMs: null },
    { kind: 'downgrade', lock, token },
  ]
}

function attacksOnKey(
  lock: LockName,
  expected: { token: Token; revision: number },
  submittedAt: ClusterTime,
): readonly Action[] {
  const { token } = expected
  const changes: KeyChange[] = [
    { kind: 'delete' },
    { kind: 'update', value: null, ttlMs: 1 },
    { kind: 'update', value: 'intruder', ttlMs: 'keep' },
  ]
  return [
    ...changes.map((change): Action => ({
      kind: 'changeLocks',
      keys: [{ lock, expected, change }],
      owner: null,
      submittedAt,
    })),
    { kind: 'release', lock, token, session: null },
    { kind: 'renewGrant', lock, token, ttlMs: null },
  ]
}

function isSuccess(result: FinalResult): boolean {
  if (result.kind === 'released') return result.repeated !== true
  if (result.kind === 'releasedAll') return result.released.some(isSuccess)
  if (result.kind === 'sessionsRenewed') return result.renewals.some((renewal) => !('refusal' in renewal))
  return result.kind !== 'refused' && result.kind !== 'done' && result.kind !== 'requestCancelled'
}
