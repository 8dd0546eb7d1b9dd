// Thousands of calls whose outcomes arrive in one turn of the node. That happens when one entry ends a session that
// held the locks for which all of them wait.
import t from 'tap'
import { asIndex, asLockName, asRequestId, asSequence, asSessionId, asToken } from '../../../../src/base/ids.ts'
import type { GrantResult } from '../../../../src/lockfsm/state/outcome.ts'
import { Calls, responsePace } from '../../../../src/node/calls/calls.ts'
import type { CommandResult, Submission } from '../../../../src/node/commands/submission.ts'
import { Pacer } from '../../../../src/node/host/pacer.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { sampleTurns } from '../sample-turns.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const ttlMs = 10_000
const request = {
  lock: asLockName('x'),
  requestId: asRequestId('r-1'),
  session: null,
  ttlMs,
} as const
const granted: GrantResult = {
  ...request,
  mode: 'exclusive',
  kind: 'granted',
  token: asToken(7),
  sequence: asSequence(1),
  validForMs: 9000,
}

/** Begins `count` calls that wait in queues, and grants them all at once. */
function grantAtOnce(count: number) {
  const submissions: Submission[] = []
  const withdrawn: number[] = []
  let answered = 0
  const submit = (submission: Submission) => {
    const number = submissions.push(submission)
    return { number, tryCancel: () => false, abandon: () => {} }
  }
  const host = new ManualHost()
  const responses = new Pacer(host, responsePace)
  const calls = new Calls({
    renewalResponses: new Pacer(new ManualHost(), responsePace),
    stalls: { resumedAt: () => -Infinity },
    isCongested: () => false,
    storedRequestId: ({ requestId }) => requestId,
    responses,
    now: () => 0,
    submitterOf: () => ({ submit }),
    withdraw: ({ number }) => withdrawn.push(number),
  })
  const waitMs = 60_000
  const command = {
    ...request,
    kind: 'acquire',
    isMultiplexed: false,
    ...defaultLockOptions,
    waitMs,
    pollMs: waitMs,
    owner: null,
    metadata: null,
  } as const
  const begun = Array.from({ length: count }, () => calls.begin({ command, waitMs, respond: () => ++answered > 0 }))
  for (const submission of submissions) submission.queued?.(asIndex(8))
  for (const submission of submissions) submission.settled({ kind: 'outcome', index: asIndex(9), result: granted })
  return { calls, host, begun, withdrawn, answered: () => answered }
}

t.test('L5 the response to a renewal does not wait for a burst of other responses', async (t) => {
  const { calls, answered } = grantAtOnce(2500)
  let isRenewed = false
  const command = { kind: 'renewGrant', lock: request.lock, token: granted.token, ttlMs } as const
  calls
    .begin({ command, priority: 'renewal', waitMs: 0, respond: () => (isRenewed = true) })
    .settled({ kind: 'unknown' })
  t.same([answered(), isRenewed], [1000, true])
})

t.test('at most 1,000 outcomes are delivered per turn', async (t) => {
  const { calls, host, withdrawn, answered } = grantAtOnce(2500)
  t.same(sampleTurns(host, answered), [1000, 2000, 2500])
  t.same([calls.open, calls.queued, withdrawn.length], [0, 0, 0])
})

t.test(
  'H14 a client that disconnects before its grant is sent gets no response, and the grant is withdrawn',
  async (t) => {
    const { calls, host, begun, withdrawn, answered } = grantAtOnce(1500)
    for (const call of begun.slice(-1)) calls.abandon(call)
    host.settle()
    t.equal(answered(), 1499)
    t.same(new Set(withdrawn), new Set([1500]))
  },
)

t.test('a stopping node first delivers all outcomes that it knows', async (t) => {
  const { calls, withdrawn, answered } = grantAtOnce(2500)
  calls.stop()
  t.same([answered(), withdrawn.length, calls.open], [2500, 0, 0])
})

t.test('calls that found no leader are dequeued at once, and rejected over several turns', async (t) => {
  const host = new ManualHost()
  const responses = new Pacer(host, responsePace)
  let taken = 0
  let refused = 0
  let now = 0
  const submitted = { number: null, tryCancel: () => ++taken > 0, abandon: () => {} }
  const submitterOf = () => ({ submit: () => submitted })
  const calls = new Calls({
    renewalResponses: new Pacer(new ManualHost(), responsePace),
    stalls: { resumedAt: () => -Infinity },
    isCongested: () => false,
    storedRequestId: ({ requestId }) => requestId,
    responses,
    now: () => now,
    submitterOf,
    withdraw: () => t.fail('nothing was sent'),
  })
  const command = { kind: 'closeSession', session: asSessionId('s-1') } as const
  const answer = ({ kind }: CommandResult) => kind === 'notDone' && ++refused > 0
  for (let count = 0; count < 1500; count++) calls.begin({ command, waitMs: 0, respond: answer })
  now = 3100
  calls.expire(now)
  t.ok(taken >= 1500, 'none of them can be sent any more')
  t.equal(refused, 1000)
  host.settle()
  t.same([refused, calls.open], [1500, 0])
})
