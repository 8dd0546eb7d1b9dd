// Drives a lock table into the states that a backup can meet. Its durations range from seconds to days, so that any one of them can
// decide the length of the quarantine.
import { asLockName } from '../../../../src/base/ids.ts'
import type { LockName, SessionId, Token } from '../../../../src/base/ids.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { keyStateOf } from '../../../../src/lockfsm/rules/key-conditions.ts'
import { tokenOf } from '../../../../src/lockfsm/rules/results.ts'
import type { Command, KeyChange } from '../../../../src/lockfsm/state/command.ts'
import { parseScope } from '../../../../src/lockfsm/state/scopes.ts'
import type { Random } from '../../../support/random.ts'
import { openSession } from '../table.ts'
import type { AcquireOptions, Table } from '../table.ts'

export const identities = ['ann', 'bob']
export const runNames = ['2030-01-01', '2030-01-02', 'migration']

export function locksOf(identity: string): readonly LockName[] {
  return [`${identity}/1`, `${identity}/2`, 'common'].map(asLockName)
}

/** The targets of one command. */
interface Draw {
  readonly table: Table
  readonly random: Random
  readonly identity: string
  readonly lock: LockName
  readonly session: SessionId | undefined
  readonly grant: { readonly lock: LockName; readonly token: Token } | undefined
}

/** Returns undefined if the table lacks a target. */
type Action = (draw: Draw) => Command | undefined

const sessionActions: readonly Action[] = [
  ({ table: { state }, random }) =>
    openSession({
      ttlMs: drawMs(random),
      requestId: `opening-${state.nextSequence}`,
      submittedAt: state.time,
      supportsRevoke: random.chance(0.7),
    }),
  ({ session, random }) => session && { kind: 'renewSessions', renewals: [{ session, ttlMs: drawMs(random) }] },
]

const creations: readonly Action[] = [
  (draw) => acquire(draw, draw.random.pick<AcquireOptions>([{}, { mode: 'shared' }, { limit: 2 }])),
  (draw) => acquire(draw, { others: locksOf(draw.identity).filter((lock) => lock !== draw.lock) }),
  requestRun,
  requestRun,
  changeKey,
]

const changes: readonly Action[] = [
  ({ grant }) => grant && { kind: 'release', ...grant, session: null },
  ({ grant, random }) =>
    grant && { kind: 'releaseFailed', ...grant, session: null, cause: 'it failed', isInterrupted: random.chance(0.3) },
  ({ grant }) => grant && { kind: 'confirmRun', ...grant },
  ({ grant }) => grant && { kind: 'downgrade', ...grant },
  ({ grant, random }) => grant && { kind: 'renewGrant', ...grant, ttlMs: drawMs(random) },
  ({ grant }) => grant && { kind: 'breakLock', ...grant, reason: null },
  ({ grant }) => grant && { kind: 'revokeLock', ...grant, reason: null, mayRevokeAnySession: true },
  ({ session }) => session && { kind: 'closeSession', session },
  ({ lock, random }) => ({ kind: 'forgetRuns', lock, run: random.pick(runNames) }),
  ({ lock }) => ({ kind: 'retryRun', lock, run: null }),
  ({ lock }) => ({ kind: 'announceSchedule', lock, dueAt: 1 }),
  ({ lock, random }) => ({ kind: 'runNow', lock, run: random.pick(runNames) }),
  ({ table, random, lock, identity }) => ({
    kind: 'pause',
    ...parseScope(random.pick([lock, `${identity}/`])),
    durationMs: random.pick([null, drawMs(random)]),
    reason: 'an incident',
    owner: identity,
    at: 1 + table.state.time,
    submittedAt: table.state.time,
  }),
  ({ table }) => ({ kind: 'setIdentities', replaces: table.state.identities?.revision ?? 0, document: '{}' }),
]

/** Returns a function that sends one command. Each workload has only a few kinds of commands, so that they meet often. */
export function createWorkload(table: Table, random: Random): () => void {
  const actions = [random.pick(creations), random.pick(creations), ...changes.filter(() => random.chance(0.25))]
  if (random.chance(0.4)) actions.push(...sessionActions)
  const gapMsMax = random.pick([100, 5000, 100_000])
  return () => {
    const { state } = table
    table.at(state.time + random.whole(0, gapMsMax))
    const identity = random.pick(identities)
    const mayOperate = random.chance(0.2)
    const sessions = [...state.sessions.values()].filter((session) => mayOperate || session.identity === identity)
    const grants = [...state.locks.values()]
      .flatMap(holdersIn)
      .filter(({ options }) => mayOperate || options.identity === identity)
      .map((holder) => ({ lock: holder.lock.name, token: tokenOf(holder) }))
    const command = random.pick(actions)({
      table,
      random,
      identity,
      lock: random.pick(locksOf(identity)),
      session: sessions.length === 0 ? undefined : random.pick(sessions).id,
      grant: grants.length === 0 ? undefined : random.pick(grants),
    })
    if (command !== undefined) table.as(identity, { mayOperate }).send(command)
  }
}

function drawMs(random: Random): number {
  return Math.round(1000 * 10 ** random.between(0, random.pick([2, 5])))
}

function acquire({ table, random, lock, session }: Draw, options: AcquireOptions): Command {
  const sometimesMs = (): number => (random.chance(0.2) ? drawMs(random) : 0)
  return table.acquireCommand({
    lock,
    ...(session !== undefined && random.chance(0.7) ? { session } : { ttlMs: drawMs(random) }),
    waitMs: sometimesMs(),
    lockDelayMs: sometimesMs(),
    ...(random.chance(0.5) ? { minHoldMs: sometimesMs() } : { maxHoldMs: sometimesMs() }),
    ...options,
  })
}

function requestRun(draw: Draw): Command {
  const { random, table } = draw
  return acquire(draw, {
    once: random.pick(runNames),
    maxAttempts: random.whole(1, 2),
    retryMs: random.pick([0, 10_000]),
    mustConfirm: random.chance(0.3),
    keep: random.chance(0.2),
    askedAt: 1 + table.state.time,
  })
}

function changeKey({ table: { state }, random, lock }: Draw): Command | undefined {
  const expected = keyStateOf(state, lock)
  if (expected === 'native') return undefined
  const ttlMs = random.chance(0.1) ? null : drawMs(random)
  const change: KeyChange = { kind: expected === 'free' ? 'create' : 'update', value: 'mine', ttlMs }
  return { kind: 'changeLocks', keys: [{ lock, expected, change }], owner: null, submittedAt: state.time }
}
