// Compares the outcomes of an entry, and the leases after it, with those that the reference model (model.ts) predicts.
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Outcome, Result } from '../../../src/lockfsm/state/outcome.ts'
import { nameOf } from './model-records.ts'
import type { ExpectedResult } from './model-records.ts'
import { holdersIn } from '../../../src/lockfsm/rules/holders.ts'
import { answeredAttemptsOf } from '../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import type { Model } from './model.ts'

/** Every command must get the expected results in the expected order, as far as the model predicts them. */
export function compareWithModel(
  outcomes: readonly Outcome[],
  expected: readonly { to: string; prediction: ExpectedResult }[],
): void {
  for (const name of new Set([...outcomes.map(({ to }) => nameOf(to)), ...expected.map(({ to }) => to)])) {
    const heard = outcomes.filter(({ to }) => nameOf(to) === name).map(({ result }) => result)
    const foretold = expected.filter(({ to }) => to === name).map(({ prediction }) => prediction)
    const isSame =
      heard.length === foretold.length && heard.every((result, index) => isForetold(result, foretold[index] ?? {}))
    if (!isSame)
      throw new Error(`model: command ${name} got ${JSON.stringify(heard)} instead of ${JSON.stringify(foretold)}`)
  }
}

/** A wrong deadline or a lost attempt changes an outcome only if a later command happens to depend on it. */
export function compareLeases(state: LockState, model: Model): void {
  const expected = model.leases()
  const records = [...state.sessions.values(), ...[...state.locks.values()].flatMap(holdersIn)]
  if (records.length !== expected.size) throw new Error(`model: ${records.length} leases instead of ${expected.size}`)
  for (const record of records) {
    const id = record.kind === 'session' ? record.id : (record.token ?? 0)
    const { length } = record.kind === 'session' ? record.attempts : answeredAttemptsOf(record)
    const session = record.kind === 'session' ? null : record.session
    const endsAt = Math.min(record.deadline ?? Infinity, session?.deadline ?? Infinity, record.reclaimAt ?? Infinity)
    const attempts = record.claimed ? Infinity : length
    const lease = expected.get(id)
    if (endsAt !== lease?.endsAt || attempts !== lease.attempts)
      throw new Error(`model: lease ${id} is ${inspect({ endsAt, attempts })} instead of ${inspect(lease)}`)
  }
}

function isForetold(result: Result, prediction: ExpectedResult): boolean {
  const fields = new Map<string, unknown>(Object.entries(result))
  if (result.kind === 'granted')
    fields.set(
      'others',
      result.others?.map(({ lock, token, validForMs }) => ({ lock, token, validForMs })),
    )
  if (result.kind === 'releasedAll')
    fields.set(
      'stale',
      result.stale.map(({ lock, token, endedBy }) => ({ lock, token, endedBy })),
    )
  return Object.entries(prediction).every(([field, value]) => isDeepStrictEqual(fields.get(field), value))
}
