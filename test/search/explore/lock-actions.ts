// The transitions of the lock table model: the possible actions of clients, nodes and time, the log entry for each, and
// how it changes what the clients know.
import { assert, unreachable } from '../../../src/base/assert.ts'
import { asClusterTime, asProcessEpoch } from '../../../src/base/ids.ts'
import type { Token } from '../../../src/base/ids.ts'
import type { TableEntry } from '../../../src/lockfsm/apply.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import { hasBacklog } from '../../../src/lockfsm/rules/work-budget.ts'
import { hasSessionEnded } from '../../../src/lockfsm/state/deadlines.ts'
import type { GrantResult, Outcome } from '../../../src/lockfsm/state/outcome.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import {
  at,
  dropRequestLeases,
  dropLease,
  lockDelayMs,
  locks,
  nodes,
  profiles,
  renewed,
  requestIdOf,
  receiveGrant,
  addAttempt,
  withdrawAttempt,
} from './lock-clients.ts'
import type { Client } from './lock-clients.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'
import { grantOf } from '../../../src/lockfsm/rules/holders.ts'
import { keyActions, keyCommand } from './lock-keys.ts'
import type { KeyAction, KeyClient } from './lock-keys.ts'
import { theRun } from './lock-runs.ts'
import type { KnownRun } from './lock-runs.ts'
import type { LockOptions } from '../../../src/lockfsm/state/lock-options.ts'

/** For each command, the reason why it is not explored, or null if it is. */
export const whyNotExplored: Readonly<Record<Command['kind'], string | null>> = {
  nodeStarted: null,
  nodeLost: 'it takes out the same attempts as `nodeStarted`',
  openSession: null,
  renewSessions: null,
  closeSession: null,
  forceCloseSession: 'it ends a session as `closeSession` does, and lets locks rest as `breakLock` does',
  acquire: null,
  release: null,
  releaseAll: null,
  renewGrant: null,
  cancelRequest: null,
  withdraw: null,
  requireAccess: 'it affects no lock',
  setIdentities: 'it affects no lock',
  recordKeyUses: 'it affects no lock',
  endWaits: 'it ends waits as their deadlines do',
  downgrade: null,
  releaseFailed: null,
  confirmRun: 'it only decides whether a grant counts as an attempt',
  forgetRuns: null,
  retireGroup: 'no rule for locks depends on the record of a group',
  announceSchedule: 'no rule for locks depends on a schedule',
  runNow: 'it changes only a schedule',
  retryRun: 'it only allows another attempt, as `forgetRuns` does',
  nodeCapacity: 'it only makes the table refuse what is new',
  proclaim: null,
  revokeLock: null,
  revokeRenewals: 'it stops renewals as `revokeLock` does for a session that does not support it',
  breakLock: null,
  pause: 'it only withholds grants, which the model test and the simulator cover',
  resume: 'it has no effect without `pause`',
  startQuarantine: 'it occurs only before all other commands, and the simulator covers it',
  shortenQuarantine: 'it has no effect without `startQuarantine`',
  restoreRuns: 'it occurs only before all other commands, and the simulator covers it',
  changeLocks: null,
}

/** The remaining number of commands, and of advances of time to the next deadline. */
export interface LockBounds {
  readonly commands: number
  readonly passes: number
  /** The work limit per phase of an entry. If absent, the production limit applies, which exploration never reaches. */
  readonly phaseWorkMax?: number
  /**
   * - `mixed`: some clients use shared mode, and the others may downgrade to it.
   * - `runs`: all clients request the same run of a job.
   * - `pair`: some clients request both locks as a multi-lock, some share one, and locks can be broken.
   * - `timed`: locks have maximum hold times and lock delays, and can be broken.
   * - `revoked`: locks have lock delays, and can be revoked.
   * - `keys`: as `revoked`, and a Redis client sets, changes and deletes keys.
   */
  readonly modes: 'exclusive' | 'mixed' | 'runs' | 'pair' | 'timed' | 'revoked' | 'keys'
}

/** The model state outside the lock table. */
export interface LockModelState {
  readonly clients: readonly Client[]
  readonly bookkeeping: Bookkeeping
}

export interface Bookkeeping {
  readonly left: LockBounds
  /** For each node, its process epoch and the number of its last command. */
  readonly seen: readonly { readonly number: number; readonly epoch: number }[]
  /** The highest token granted so far. */
  readonly lastToken: number
  /**
   * Whether a lock has been used yet. Without multi-locks the locks are symmetric, so the first one used is always `a`.
   */
  readonly isFirstNamed: boolean
  readonly run: KnownRun
  readonly keyClient: KeyClient
}

interface OnLock {
  readonly kind: 'acquire' | 'release' | 'cancel' | 'withdraw' | 'downgrade' | 'releaseFailed' | 'forget' | 'proclaim'
  readonly client: number
  readonly lock: number
}

export type LockAction =
  | OnLock
  | KeyAction
  | { readonly kind: 'renew' | 'close' | 'releaseAll'; readonly client: number }
  | { readonly kind: 'break'; readonly lock: number }
  | { readonly kind: 'revoke'; readonly lock: number }
  | { readonly kind: 'startNode'; readonly node: number }
  | { readonly kind: 'pass' }

export function actionsIn({
  clients,
  bookkeeping: { left, isFirstNamed, keyClient },
}: LockModelState): readonly LockAction[] {
  const actions: LockAction[] = []
  if (left.passes > 0) actions.push({ kind: 'pass' })
  if (left.commands === 0) return actions
  nodes.forEach((_, node) => actions.push({ kind: 'startNode', node }))
  if (isFirstNamed && (left.modes === 'pair' || left.modes === 'timed'))
    locks.forEach((_, lock) => actions.push({ kind: 'break', lock }))
  if ((isFirstNamed && left.modes === 'revoked') || left.modes === 'keys') actions.push({ kind: 'revoke', lock: 0 })
  if (left.modes === 'keys') actions.push(...keyActions(keyClient))
  clients.forEach(({ session, attempts, leases }, client) => {
    if (session !== null || leases.some((lease) => lease !== null)) actions.push({ kind: 'renew', client })
    if (session !== null) actions.push({ kind: 'close', client })
    if (left.modes === 'pair' && !leases.includes(null)) actions.push({ kind: 'releaseAll', client })
    locks.forEach((_, lock) => {
      if (lock > 0 && left.modes !== 'pair' && (!isFirstNamed || left.modes === 'runs')) return
      actions.push({ kind: 'acquire', client, lock }, { kind: 'cancel', client, lock })
      if (at(leases, lock) !== null) actions.push({ kind: 'release', client, lock })
      if (at(leases, lock) !== null && left.modes === 'mixed' && !at(profiles, client).shares)
        actions.push({ kind: 'downgrade', client, lock })
      if (left.modes === 'runs' && at(leases, lock) !== null) actions.push({ kind: 'releaseFailed', client, lock })
      if (left.modes === 'runs' && client === 0) actions.push({ kind: 'forget', client, lock })
      if (at(leases, lock) !== null && left.modes === 'mixed' && client === 0)
        actions.push({ kind: 'proclaim', client, lock })
      if (at(attempts, lock).length > 0) actions.push({ kind: 'withdraw', client, lock })
    })
  })
  return actions
}

/** Returns the log entry for an action, and the model state after sending it but before any outcome. */
export function prepareAction(
  world: LockModelState,
  state: LockState,
  action: LockAction,
): { entry: TableEntry; asked: LockModelState } {
  const { bookkeeping, clients } = world
  const { left, seen } = bookkeeping
  if (action.kind === 'pass') {
    const due = nextDeadline(state)
    const time = asClusterTime(due === null ? state.time + 1_000 : Math.max(due, state.time))
    // An entry that only continues deferred work does not count as an advance of time.
    const passes = left.passes - (hasBacklog(state) ? 0 : 1)
    const asked = { clients, bookkeeping: { ...bookkeeping, left: { ...left, passes } } }
    return { entry: { time, commands: [] }, asked }
  }
  const place = senderOf(action)
  const { epoch, number } = at(seen, place)
  const sent = action.kind === 'startNode' ? { epoch: epoch + 1, number: 1 } : { epoch, number: number + 1 }
  const commandId = { node: at(nodes, place), epoch: asProcessEpoch(sent.epoch), number: sent.number }
  return {
    entry: { time: state.time, commands: [{ commandId, command: commandOf(world, state, action) }] },
    asked: {
      clients: clients.map((client, each) => afterSending(client, each, { state, action, number: sent.number })),
      bookkeeping: {
        ...bookkeeping,
        left: { ...left, commands: left.commands - 1 },
        seen: seen.with(place, sent),
        isFirstNamed: bookkeeping.isFirstNamed || 'lock' in action,
      },
    },
  }
}

function senderOf(action: Exclude<LockAction, { kind: 'pass' }>): number {
  if (action.kind === 'break' || action.kind === 'revoke' || action.kind === 'key') return 0
  return action.kind === 'startNode' ? action.node : at(profiles, action.client).node
}

function lockOptionsOf({ modes }: LockBounds, { client, lock }: OnLock): LockOptions {
  const { shares, pairsAt, maxHoldMs } = at(profiles, client)
  if (modes === 'runs') return { ...defaultLockOptions, once: theRun }
  if (modes === 'timed') return { ...defaultLockOptions, maxHoldMs, lockDelayMs }
  if (modes === 'revoked' || modes === 'keys') return { ...defaultLockOptions, lockDelayMs }
  if (modes === 'pair' && lock === pairsAt) return { ...defaultLockOptions, others: locks.toSpliced(lock, 1) }
  return modes !== 'exclusive' && shares ? { ...defaultLockOptions, mode: 'shared' } : defaultLockOptions
}

function commandOf(
  { clients, bookkeeping }: LockModelState,
  state: LockState,
  action: Exclude<LockAction, { kind: 'pass' }>,
): Command {
  if (action.kind === 'startNode') return { kind: 'nodeStarted' }
  if (action.kind === 'key') return keyCommand(bookkeeping.keyClient, state, action)
  if (action.kind === 'break') return { kind: 'breakLock', lock: at(locks, action.lock), token: null, reason: null }
  if (action.kind === 'revoke')
    return { kind: 'revokeLock', lock: at(locks, action.lock), token: null, reason: null, mayRevokeAnySession: true }
  const { session, leases, attempts } = at(clients, action.client)
  if (action.kind === 'releaseAll') {
    const grants = locks.map((lock, place) => ({ lock, token: known(at(leases, place)).token }))
    return { kind: 'releaseAll', grants, session }
  }
  if (!('lock' in action)) {
    if (session === null) {
      const held = leases.findIndex((lease) => lease !== null)
      return { kind: 'renewGrant', lock: at(locks, held), token: known(at(leases, held)).token, ttlMs: null }
    }
    if (action.kind === 'close') return { kind: 'closeSession', session }
    return { kind: 'renewSessions', renewals: [{ session, ttlMs: null }] }
  }
  const lock = at(locks, action.lock)
  const requestId = requestIdOf(action.client, action.lock)
  switch (action.kind) {
    case 'acquire': {
      const ttlMs = session === null ? at(profiles, action.client).ttlMs : null
      const waiting = { waitMs: 10_000, pollMs: 3_000, owner: null, metadata: null, submittedAt: state.time }
      return {
        kind: 'acquire',
        isMultiplexed: false,
        ...lockOptionsOf(bookkeeping.left, action),
        lock,
        session,
        requestId,
        ttlMs,
        ...waiting,
      }
    }
    case 'cancel':
      return { kind: 'cancelRequest', lock, session, requestId }
    case 'forget':
      return { kind: 'forgetRuns', lock, run: null }
    case 'release':
      return { kind: 'release', lock, token: known(at(leases, action.lock)).token, session }
    case 'releaseFailed':
      return {
        kind: 'releaseFailed',
        lock,
        token: known(at(leases, action.lock)).token,
        session,
        cause: null,
        isInterrupted: false,
      }
    case 'downgrade':
      return { kind: 'downgrade', lock, token: known(at(leases, action.lock)).token }
    case 'proclaim':
      return { kind: 'proclaim', lock, token: known(at(leases, action.lock)).token, metadata: '{}', revision: 1 }
    case 'withdraw': {
      const { number } = known(at(attempts, action.lock).at(-1) ?? null)
      return { kind: 'withdraw', attempts: [{ of: 'acquire', session, requestId, number }] }
    }
    default:
      return unreachable(action)
  }
}

function known<Each>(each: Each | null): Each {
  assert(each !== null, 'an action uses only what its client knows')
  return each
}

function afterSending(
  client: Client,
  place: number,
  { state, action, number }: { number: number; state: LockState; action: Exclude<LockAction, { kind: 'pass' }> },
): Client {
  if (action.kind === 'startNode') {
    // Calls that were pending when the node restarted get no response.
    return at(profiles, place).node === action.node ? { ...client, attempts: locks.map(() => []) } : client
  }
  // Breaking a lock voids its holders' leases.
  if (action.kind === 'break') return dropLease(client, action.lock)
  // Revoking a lock does not shorten existing leases.
  if (action.kind === 'revoke' || action.kind === 'key' || action.client !== place) return client
  switch (action.kind) {
    case 'renew':
    case 'proclaim':
    case 'downgrade':
    case 'forget':
      return client
    case 'close':
    case 'releaseAll':
      return dropLease(client, 'all')
    case 'acquire':
      return addAttempt(client, action.lock, { number, at: state.time })
    case 'withdraw':
      return withdrawAttempt(client, action.lock)
    case 'release':
    case 'releaseFailed':
      return dropLease(client, action.lock)
    case 'cancel':
      return dropRequestLeases(client, action.lock)
    default:
      return unreachable(action)
  }
}

/** Returns the model state after the outcomes have been delivered to the clients. */
export function deliverOutcomes(world: LockModelState, state: LockState, outcomes: readonly Outcome[]): LockModelState {
  let { clients, bookkeeping } = world
  for (const { to, result } of outcomes) {
    // No time passes between a renewal and its outcome, so the renewed lease starts now.
    const isFrom = (place: number): boolean => at(nodes, at(profiles, place).node) === to.node
    if (result.kind === 'granted') {
      const { sequence, others = [] } = result
      for (const grant of [result, ...others]) bookkeeping = checkGrant(bookkeeping, state, { ...grant, sequence })
      clients = clients.map((client, place) =>
        isFrom(place) ? receiveGrant(client, place, result, to.number) : client,
      )
    } else if (result.kind === 'grantRenewed') {
      const holds = ({ leases }: Client): boolean => leases.some((lease) => lease?.token === result.token)
      clients = clients.map((client) => (holds(client) ? renewed(client, state.time + result.validForMs) : client))
    } else if (result.kind === 'sessionsRenewed') {
      for (const renewal of result.renewals) {
        if (!('validForMs' in renewal)) continue
        const until = state.time + renewal.validForMs
        clients = clients.map((client, place) => {
          if (client.session !== renewal.session) return client
          if (!at(profiles, place).supportsRevoke) return renewed(client, until)
          const isTaken = (token: Token): boolean => renewal.taken?.some((each) => each.token === token) === true
          return renewed(client, until, (lease) => lease.until > state.time && !isTaken(lease.token))
        })
      }
    }
  }
  return { clients, bookkeeping }
}

/** S2, L2: tokens increase, waiters are served in order, and no request of an ended session is granted. */
function checkGrant(
  bookkeeping: Bookkeeping,
  state: LockState,
  { lock, token, sequence, session }: GrantResult,
): Bookkeeping {
  const found = state.locks.get(lock)
  if (token <= bookkeeping.lastToken && found !== undefined && grantOf(found, token) !== null) return bookkeeping
  assert(token > bookkeeping.lastToken, `token ${token} is granted after token ${bookkeeping.lastToken}`)
  const record = session === null ? null : state.sessions.get(session)
  const isLive = record === null || (record !== undefined && !hasSessionEnded(record, state.time))
  assert(isLive, `a request of ${session}, which has ended, is granted`)
  const passedOver = found?.queue.findLast((waiting) => waiting.sequence < sequence)
  assert(passedOver === undefined, `waiter ${sequence} is served before waiter ${passedOver?.sequence}`)
  return { ...bookkeeping, lastToken: token }
}

export function describeAction({ clients }: LockModelState, action: LockAction): string {
  switch (action.kind) {
    case 'pass':
      return 'time advances to the next deadline'
    case 'startNode':
      return `${at(nodes, action.node)} restarts`
    case 'break':
      return `somebody breaks ${at(locks, action.lock)}`
    case 'revoke':
      return `an operator revokes ${at(locks, action.lock)}`
    case 'key':
      return `the Redis client: ${action.change}`
    case 'releaseAll':
      return `${at(profiles, action.client).name}: release both`
    case 'renew':
    case 'close':
      return `${at(profiles, action.client).name}: ${action.kind} ${at(clients, action.client).session ?? 'the grant'}`
    default:
      return `${at(profiles, action.client).name}: ${action.kind} ${at(locks, action.lock)}`
  }
}
