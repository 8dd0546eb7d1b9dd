import t from 'tap'
import { fc, seedsWith } from '../../support/fast-check.ts'
import { asClusterTime } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits, LockState } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { anyHistory, anyLimits } from './commands.ts'
import { sortedRecords } from './table.ts'
import { anyWorld, tightLimits, World } from './world.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'

const rejections = new Set<string>()

function newest(limits: Partial<Limits>): LockState {
  return Object.assign(createState({ ...defaultLimits, ...limits }), { version: newestClusterVersion })
}

/** Omits each node's last command number, which even a rejected command updates. */
function contents(state: LockState): string {
  return sortedRecords(state)
    .filter((record) => !record.includes('"nodeEpoch"'))
    .join('\n')
}

/** Expiry and node restarts are applied in an earlier entry, so that their effects are not blamed on the command. */
function applyAlone(state: LockState, time: number, numbered: NumberedCommand): readonly Outcome[] {
  const entry = (each: NumberedCommand) => apply(state, { time: asClusterTime(time), commands: [each] })
  const earlier = entry({ commandId: { ...numbered.commandId, number: 0 }, command: { kind: 'nodeStarted' } })
  // A grant with a TTL of 0, which the API rejects, expires as soon as it is created.
  while ((nextDeadline(state) ?? Infinity) <= time) apply(state, { time: asClusterTime(time), commands: [] })
  const before = contents(state)
  const outcomes = entry(numbered)
  const result = outcomes.at(-1)?.result
  if (result?.kind === 'rejected') {
    const rejection = `${numbered.command.kind} ${result.code}`
    rejections.add(rejection)
    if (outcomes.length > 1 || contents(state) !== before) throw new Error(`${rejection} has changed the state`)
  }
  return [...earlier, ...outcomes]
}

t.test('a rejected command changes nothing, whatever its kind and however invalid its numbers', async (t) => {
  for (const seed of seedsWith(16))
    await fc.assert(
      fc.property(anyHistory, anyLimits, (history, limits) => {
        const state = newest(limits)
        for (const { movedMs, commands } of history) {
          const time = state.time + movedMs
          for (const command of commands) applyAlone(state, time, command)
        }
      }),
      { numRuns: 60, seed },
    )
  for (const seed of seedsWith(16))
    await fc.assert(
      fc.property(anyWorld, fc.constantFrom(defaultLimits, tightLimits), (entries, limits) => {
        const world = new World()
        const state = newest(limits)
        for (const { movedMs, actions } of entries) {
          const time = state.time + movedMs
          for (const command of world.commands(actions, time)) world.learn(applyAlone(state, time, command))
        }
      }),
      { numRuns: 80, seed },
    )
  const expected = {
    acquire:
      'too_old session_unknown session_ended lock_held already_released request_cancelled request_mismatch limit_mismatch quota_exceeded',
    openSession: 'too_old session_ended request_mismatch quota_exceeded',
    release: 'token_stale',
    renewGrant: 'token_stale held_by_session',
    downgrade: 'token_stale not_exclusive',
    breakLock: 'token_stale',
    cancelRequest: 'session_unknown request_mismatch quota_exceeded',
  }
  const all = Object.entries(expected).flatMap(([kind, codes]) => codes.split(' ').map((code) => `${kind} ${code}`))
  t.same(
    all.filter((rejection) => !rejections.has(rejection)),
    [],
    'the histories reach these rejections',
  )
})
