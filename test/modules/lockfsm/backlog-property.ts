// Random histories with a budget of a few records per phase, so that most entries leave a backlog. The safety
// guarantees must hold throughout, and ended records must be treated as if the backlog had already removed them.
import { deepStrictEqual, ok } from 'node:assert'
import { fc } from '../../support/fast-check.ts'
import { asClusterTime } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { tokenOf } from '../../../src/lockfsm/rules/results.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import { holdersIn } from '../../../src/lockfsm/rules/holders.ts'
import { multiLockWaitsFor } from '../../../src/lockfsm/rules/multi-lock.ts'
import { hasBacklog } from '../../../src/lockfsm/rules/work-budget.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion as version } from '../../../src/lockfsm/state/version.ts'
import { checkToken, viewLock } from '../../../src/lockfsm/views/queries.ts'
import { backlogsOf } from './backlogs.ts'
import { Mirror } from './mirror.ts'
import { GuaranteeChecker } from './guarantees.ts'
import { sortedRecords, Table, lockNamed } from './table.ts'
import type { AcquireOptions } from './table.ts'
import { shuffled, World } from './world.ts'
import type { WorldEntry } from './world.ts'
import { hasRequestEnded } from '../../../src/lockfsm/state/deadlines.ts'

export const anyWorkBudget = fc.integer({ min: 1, max: 3 })

const copyOf = (state: LockState, seed = 1): LockState =>
  fromRecords(shuffled([...toRecords(state)], seed), state.limits)

/** A copy that has applied empty entries until its backlog is done. */
export function drained(state: LockState): LockState {
  const copy = copyOf(state)
  for (let entries = 0; hasBacklog(copy); entries++) {
    ok(entries < 200, 'every entry reduces the backlog')
    apply(copy, { time: copy.time, commands: [] })
  }
  return copy
}

/** Sends an acquire that does not wait to a copy of the state. */
function probe(state: LockState, options: AcquireOptions): { outcome: string; after: LockState } {
  const table = Object.assign(new Table(), { state: copyOf(state) })
  const { result } = table.acquire({ node: 'probe', requestId: 'probe', ...options })
  return { outcome: result.kind === 'rejected' ? result.code : result.kind, after: table.state }
}

export const tryOnce = (state: LockState, options: AcquireOptions): string => probe(state, options).outcome

/** Whether a multi-lock request that was waiting for one of these locks, and had not ended, has since been granted. */
function hasServedMultiLock(before: LockState, after: LockState, { lock = '', others = [] }: AcquireOptions): boolean {
  return [lock, ...others]
    .flatMap((name) => before.locks.get(lockNamed(name)) ?? [])
    .flatMap((each) => multiLockWaitsFor(before, each))
    .some(
      ({ request }) =>
        !hasRequestEnded(request, before.time) && after.locks.get(request.lock.name)?.holder?.id === request.id,
    )
}

/** The waiters of a revoked session have not ended: until the cleanup reaches them, they keep their queue positions. */
function hasRevokedWaiter(state: LockState, name: string): boolean {
  const [first] = state.locks.get(lockNamed(name))?.queue ?? []
  return first !== undefined && !hasRequestEnded(first, state.time) && (first.session?.revocation ?? null) !== null
}

/** No view and no rejection may depend on a grant that the backlog is about to remove. */
export function checkAgainstDrained(state: LockState, seen?: Set<string>): void {
  const done = drained(state)
  for (const lock of state.locks.values()) {
    const valid = holdersIn(lock)
      .map(tokenOf)
      .filter((token) => checkToken(done, { lock: lock.name, token }).valid)
    const view = viewLock(state, lock.name)
    deepStrictEqual(
      view.holders.map(({ token }) => token),
      valid,
    )
    ok(view.holderCount === undefined || view.holderCount === valid.length, 'only live holders are counted')
  }
  for (const options of [
    { lock: 'a' },
    { lock: 'a', limit: 3 },
    { lock: 'b', mode: 'shared' },
    { lock: 'c', others: ['d'] },
  ] as const) {
    const { outcome: now, after } = probe(state, options)
    seen?.add(now)
    // The order in which its locks become free decides whether a multi-lock waiter is overtaken, and a probe changes it.
    const later = now === 'lock_held' && hasServedMultiLock(state, after, options) ? drained(after) : done
    if ((now === 'lock_held' && !hasRevokedWaiter(state, options.lock)) || now === 'limit_mismatch')
      ok(
        tryOnce(later, { ...options, node: 'second', requestId: 'second' }) !== 'granted',
        `${now} for ${options.lock}, which is about to be free`,
      )
  }
}

/** `seen` collects the kinds of backlogs and of probe outcomes that the history reaches. */
export function checkBacklogs(entries: readonly WorldEntry[], phaseWorkMax: number, seen?: Set<string>): void {
  const world = new World()
  const promises = new GuaranteeChecker()
  const mirror = new Mirror()
  const lived = Object.assign(createState({ ...defaultLimits, phaseWorkMax }), { version })
  let copy = copyOf(lived)
  for (const [place, { movedMs, actions }] of entries.entries()) {
    const time = asClusterTime(lived.time + movedMs)
    const entry = { time, commands: world.commands(actions, time) }
    const outcomes = apply(lived, entry)
    deepStrictEqual(
      [apply(copy, entry), copy.events, nextDeadline(copy)],
      [outcomes, lived.events, nextDeadline(lived)],
    )
    checkState(lived)
    mirror.follow(lived)
    world.learn(outcomes)
    promises.check(time, entry.commands, outcomes)
    promises.checkValid(lived)
    // Four phases, each of which may overrun by a three-lock request, and two events for a grant with a cooldown.
    if (actions.length === 0) ok(lived.events.length <= 4 * 2 * (phaseWorkMax + 3), 'an entry does bounded work')
    if (!hasBacklog(lived)) continue
    for (const kind of backlogsOf(lived)) seen?.add(kind)
    copy = copyOf(copy, place)
    checkState(copy)
    checkAgainstDrained(lived, seen)
  }
  deepStrictEqual(sortedRecords(copy), sortedRecords(lived))
}
