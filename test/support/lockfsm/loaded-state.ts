// Compares a lock table with one that was loaded from its records, field by field (S7, C33). Comparing records cannot reveal a
// field that no record stores, and comparing outcomes reveals it only if a later command depends on that field.
import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../src/base/assert.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import type { LockState, Request } from '../../../src/lockfsm/state/state.ts'

/** References to other records, and bookkeeping that may differ between replicas. */
const ignoredFields = new Set(['lock', 'session', 'requests', 'heapPosition', 'digested', 'changedIndex'])

export function checkLoadedState(original: LockState, loaded: LockState): void {
  compareFields('the table', summaryOf(original), summaryOf(loaded))
  for (const [node, epoch] of original.epochs) compareFields(`the epoch of ${node}`, epoch, loaded.epochs.get(node))
  const compareRequest = (request: Request, other: Request | undefined): void =>
    compareFields(`request ${request.id}`, request, other)
  for (const request of original.sessionless.values()) compareRequest(request, loaded.sessionless.get(request.id))
  for (const session of original.sessions.values()) {
    const other = loaded.sessions.get(session.id)
    compareFields(`session ${session.id}`, session, other)
    for (const request of session.requests.values()) compareRequest(request, other?.requests.get(request.id))
  }
}

/** The counters and other plain fields of the table, and the few lists that are no index of its records. */
function summaryOf(state: LockState): object {
  const { sweep, breaks, pauses, quarantinedScopes, tombstones } = state
  const plain = Object.entries(state).filter(([, value]) => typeof value !== 'object' || value === null)
  return {
    ...Object.fromEntries(plain),
    ...{ sweep, breaks, pauses, quarantinedScopes, tombstones: tombstones.count, nextDeadline: nextDeadline(state) },
  }
}

function compareFields(name: string, original: object, loaded: object | undefined): void {
  assert(loaded !== undefined, () => `S7: reloaded from records, ${name} is missing`)
  for (const [field, value] of Object.entries(original)) {
    const other: unknown = Reflect.get(loaded, field)
    assert(
      value === other || ignoredFields.has(field) || isDeepStrictEqual(value, other),
      () => `S7: reloaded from records, ${name} has ${field} ${JSON.stringify(other)}, not ${JSON.stringify(value)}`,
    )
  }
}
