import t from 'tap'
import { asLockName, asRequestId, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { admissionError } from '../../../../src/node/calls/calls.ts'
import type { UnstampedCommand } from '../../../../src/node/commands/submission.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const lock = asLockName('x')
const requestId = asRequestId('request-of-somebody')
const wait = { ttlMs: 1000, waitMs: 0, pollMs: 0, owner: null, metadata: null }
const acquire: UnstampedCommand = {
  kind: 'acquire',
  isMultiplexed: false,
  ...defaultLockOptions,
  lock,
  session: null,
  requestId,
  ...wait,
}
const open: UnstampedCommand = {
  kind: 'openSession',
  supportsRevoke: false,
  requestId,
  ttlMs: 1000,
  name: null,
  metadata: null,
}
const release: UnstampedCommand = { kind: 'release', lock, token: asToken(1), session: null }
const renew: UnstampedCommand = { kind: 'renewSessions', renewals: [{ session: asSessionId('s-1'), ttlMs: null }] }

const requests = [
  { command: acquire },
  { command: open },
  { command: release, priority: 'release' },
  { command: renew, priority: 'renewal' },
] as const

const idle = { open: 0, queued: 0, upkeep: 0 }

/** The error codes for an acquire, a new session, a release and a renewal; null for those that are accepted. */
function errors({ calls = {}, isLow = false }) {
  return requests.map((request) =>
    admissionError(request, { calls: { ...idle, ...calls }, space: { shortage: isLow ? 'disk' : null } }),
  )
}

t.test('new requests have one limit and releases another, beyond which renewals have a reserve', async (t) => {
  t.same(errors({ calls: { open: 9999, queued: 0 } }), [null, null, null, null])
  t.same(errors({ calls: { open: 10_000, queued: 0 } }), ['overloaded', 'overloaded', null, null])
  t.same(errors({ calls: { open: 21_998, upkeep: 11_999 } }), [null, null, null, null])
  t.same(errors({ calls: { open: 12_000, upkeep: 12_000 } }), [null, null, 'overloaded', null])
  t.same(errors({ calls: { open: 24_000, upkeep: 24_000 } }), [null, null, 'overloaded', 'overloaded'])
})

t.test('queued calls count toward a separate limit', async (t) => {
  t.same(errors({ calls: { open: 99_999, queued: 99_999 } }), [null, null, null, null])
  t.same(errors({ calls: { open: 100_000, queued: 100_000 } }), ['overloaded', null, null, null])
})

t.test('while disk space is low, acquires and new sessions are refused', async (t) => {
  t.same(errors({ isLow: true }), ['disk_low', 'disk_low', null, null])
})

t.test('new metadata does not use the reserve that renewals need', async (t) => {
  const command = { kind: 'proclaim', lock, token: asToken(1), metadata: '{}', revision: null } as const
  t.equal(admissionError({ command }, { calls: { ...idle, open: 10_000 }, space: { shortage: null } }), 'overloaded')
})
