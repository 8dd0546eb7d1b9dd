import t from 'tap'
import {
  asClusterTime,
  asIndex,
  asLockName,
  asRequestId,
  asSequence,
  asSessionId,
  asToken,
} from '../../../../src/base/ids.ts'
import type { Command, WithdrawnAttempt } from '../../../../src/lockfsm/state/command.ts'
import type { GrantResult, Result } from '../../../../src/lockfsm/state/outcome.ts'
import { Calls, responsePace } from '../../../../src/node/calls/calls.ts'
import type { OpenCall } from '../../../../src/node/calls/calls.ts'
import type { CommandResult, Submission, CommandHandle } from '../../../../src/node/commands/submission.ts'
import { Pacer } from '../../../../src/node/host/pacer.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const session = asSessionId('s-1')
const requestId = asRequestId('r-1')
const lock = asLockName('x')
const content = { lock, requestId, waitMs: 10_000, owner: null, metadata: null }
const acquire: Command = {
  kind: 'acquire',
  isMultiplexed: false,
  ...defaultLockOptions,
  ...content,
  session,
  ttlMs: null,
  pollMs: 4000,
  submittedAt: asClusterTime(5),
}
const release: Command = { kind: 'release', lock, token: asToken(1), session: null }
const opening = { requestId, ttlMs: 1000, name: null, metadata: null, submittedAt: asClusterTime(5) }

const granted: GrantResult = {
  kind: 'granted',
  lock,
  token: asToken(7),
  session,
  requestId,
  mode: 'exclusive',
  sequence: asSequence(1),
  ttlMs: 1000,
  validForMs: 900,
}

/** Calls with a fake outbox: the test decides when a command is sent and what its result is. */
class Harness {
  time = 0
  readonly withdrawn: WithdrawnAttempt[] = []
  readonly submitted: { readonly submission: Submission; number: number | null; abandoned: boolean }[] = []
  readonly responses: string[] = []
  /** Whether the client is still connected and can receive a response. */
  isClientConnected = true
  readonly calls = new Calls({
    renewalResponses: new Pacer(new ManualHost(), responsePace),
    stalls: { resumedAt: () => -Infinity },
    isCongested: () => false,
    storedRequestId: ({ requestId }) => requestId,
    responses: new Pacer(new ManualHost(), responsePace),
    now: () => this.time,
    submitterOf: () => ({ submit: (submission) => this.#submit(submission) }),
    withdraw: (attempt) => this.withdrawn.push(attempt),
  })

  begin(command: Command = acquire, waitMs = command.kind === 'acquire' ? command.pollMs : 0): OpenCall {
    return this.calls.begin({
      command,
      waitMs,
      respond: (answer) => {
        if (this.isClientConnected) this.responses.push(textOf(answer))
        return this.isClientConnected
      },
    })
  }

  /** Sends the commands submitted so far to the leader, numbered from 1. */
  send(): void {
    for (const [position, command] of this.submitted.entries()) command.number ??= position + 1
  }

  settle(result: CommandResult, which = this.submitted.length - 1): void {
    this.submitted[which]?.submission.settled(result)
  }

  applyResult(result: Exclude<Result, { kind: 'queued' }>): void {
    this.settle({ kind: 'outcome', index: asIndex(9), result })
  }

  queue(): void {
    this.submitted.at(-1)?.submission.queued?.(asIndex(8))
  }

  pass(ms: number): void {
    const until = this.time + ms
    while (this.time < until) {
      this.time = Math.min(until, this.time + 25)
      this.calls.expire(this.time)
    }
  }

  #submit(submission: Submission): CommandHandle {
    const command = { submission, number: null as number | null, abandoned: false }
    this.submitted.push(command)
    return {
      get number() {
        return command.number
      },
      tryCancel: () => command.number === null,
      abandon: () => {
        command.abandoned = true
      },
    }
  }
}

function textOf(result: CommandResult): string {
  if (result.kind === 'notDone') return result.code
  return result.kind === 'outcome' ? `${result.result.kind} at ${result.index}` : result.kind
}

const attempt: WithdrawnAttempt = { of: 'acquire', session, requestId, number: 1 }

t.test('a call is answered once, with the outcome of its command', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  t.same([harness.calls.open, harness.calls.queued], [1, 1])
  harness.applyResult(granted)
  t.same(harness.responses, ['granted at 9'])
  t.same([harness.calls.open, harness.calls.queued], [0, 0])
  harness.pass(60_000)
  t.same(harness.responses, ['granted at 9'])
  t.same(harness.withdrawn, [], 'and the attempt keeps its grant')
})

t.test('a call whose command was never sent is answered noLeader after 3 s', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.pass(2975)
  t.same(harness.responses, [])
  harness.pass(100)
  t.same(harness.responses, ['no_leader'])
  t.same(harness.withdrawn, [])
})

t.test('a call without an outcome is answered unknown after 5 s, and its command is not sent again', async (t) => {
  const harness = new Harness()
  harness.begin(release)
  harness.send()
  harness.pass(4975)
  t.same(harness.responses, [])
  harness.pass(100)
  t.same(harness.responses, ['unknown'])
  t.equal(harness.submitted[0]?.abandoned, true)
})

t.test('for a queued call, the 5 s start when its own wait time has elapsed', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  harness.pass(8975)
  t.same(harness.responses, [])
  harness.pass(100)
  t.same(harness.responses, ['unknown'])
})

t.test('H13 a waiting attempt that was answered unknown is withdrawn', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  harness.pass(9100)
  t.same(harness.responses, ['unknown'])
  t.same(harness.withdrawn, [attempt])
})

t.test('H13 an attempt that was answered unknown is withdrawn when it is seen in the queue, not sooner', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.pass(9100)
  t.same(harness.responses, ['unknown'])
  t.same(harness.withdrawn, [], 'a withdrawal that overtakes its attempt would take nothing')
  harness.queue()
  t.same(harness.withdrawn, [attempt])
})

t.test('H13 an attempt that was answered unknown is withdrawn when it turns out to hold the lock', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.pass(9100)
  harness.applyResult(granted)
  t.same(harness.responses, ['unknown'])
  t.same(harness.withdrawn, [attempt])
})

t.test('H14 a grant is withdrawn if its response could not be sent', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.isClientConnected = false
  harness.applyResult(granted)
  t.same(harness.withdrawn, [attempt])
})

t.test('H14 a new session is withdrawn if its response could not be sent', async (t) => {
  const harness = new Harness()
  harness.begin({ kind: 'openSession', supportsRevoke: false, ...opening })
  harness.send()
  harness.isClientConnected = false
  harness.applyResult({ kind: 'sessionOpened', session, ttlMs: 1000, validForMs: 900, repeated: false })
  t.same(harness.withdrawn, [{ of: 'openSession', session: null, requestId, number: 1 }])
})

t.test('nothing is withdrawn if the response to a rejected acquire or a release could not be sent', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.isClientConnected = false
  harness.applyResult({ kind: 'rejected', code: 'lock_held', requestId, holders: [], queueLength: 0 })
  harness.begin(release)
  harness.send()
  harness.applyResult({ kind: 'released', lock, token: asToken(1) })
  t.same(harness.withdrawn, [])
})

t.test('if a queued client disconnects, its attempt is withdrawn', async (t) => {
  const harness = new Harness()
  const call = harness.begin()
  harness.send()
  harness.queue()
  harness.calls.abandon(call)
  t.same(harness.withdrawn, [attempt])
  t.same(harness.responses, [], 'a client that is gone gets no answer')
  t.same([harness.calls.open, harness.calls.queued], [0, 0])
})

t.test(
  'if a client disconnects before its attempt is applied, the attempt is withdrawn once it is applied',
  async (t) => {
    const harness = new Harness()
    const call = harness.begin()
    harness.send()
    harness.calls.abandon(call)
    t.same(harness.withdrawn, [])
    harness.queue()
    t.same(harness.withdrawn, [attempt])
  },
)

t.test('if a client disconnects before its command was sent, the command is canceled', async (t) => {
  const harness = new Harness()
  const call = harness.begin()
  harness.calls.abandon(call)
  t.equal(harness.calls.open, 0)
  harness.pass(60_000)
  t.same(harness.withdrawn, [])
})

t.test('a release that was sent continues even if its client disconnects', async (t) => {
  const harness = new Harness()
  const call = harness.begin(release)
  harness.send()
  harness.calls.abandon(call)
  t.equal(harness.submitted[0]?.abandoned, false)
  t.equal(harness.calls.open, 1)
})

t.test('a command that was certainly not done is submitted again under a new number, for 3 s', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.settle({ kind: 'notDone', code: 'no_leader' })
  t.equal(harness.submitted.length, 2)
  harness.send()
  harness.settle({ kind: 'notDone', code: 'no_leader' })
  t.equal(harness.submitted.length, 3)
  t.same(harness.responses, [])
  harness.send()
  harness.pass(3050)
  harness.settle({ kind: 'notDone', code: 'no_leader' })
  t.same(harness.responses, ['no_leader'])
  t.equal(harness.submitted.length, 3)
})

t.test('a withdrawal names the number of the newest submission', async (t) => {
  const harness = new Harness()
  const call = harness.begin()
  harness.send()
  harness.settle({ kind: 'notDone', code: 'no_leader' })
  harness.send()
  harness.queue()
  harness.calls.abandon(call)
  t.same(harness.withdrawn, [{ ...attempt, number: 2 }])
})

t.test('a command rejected as overloaded fails with that code and is not resubmitted', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.settle({ kind: 'notDone', code: 'overloaded' })
  t.same(harness.responses, ['overloaded'])
  t.equal(harness.submitted.length, 1)
})

t.test('a command rejected for lack of disk space fails with that code and is not resubmitted', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.settle({ kind: 'notDone', code: 'disk_low' })
  t.same(harness.responses, ['disk_low'])
  t.equal(harness.submitted.length, 1)
})

t.test('H15 an acquire that is refused as too old is submitted again, and answered noLeader after 3 s', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.applyResult({ kind: 'rejected', code: 'too_old' })
  t.same(harness.responses, [])
  t.equal(harness.submitted.length, 2, 'as a new command with a new time')
  harness.time = 3000
  harness.send()
  harness.applyResult({ kind: 'rejected', code: 'too_old' })
  t.same(harness.responses, ['no_leader'])
  t.equal(harness.submitted.length, 2)
  t.same(harness.withdrawn, [])
})

t.test('a deferred command is resubmitted for three seconds, and then its rejection is returned', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.applyResult({ kind: 'rejected', code: 'deferred' })
  t.same([harness.responses, harness.submitted.length], [[], 2])
  harness.time = 3000
  harness.send()
  harness.applyResult({ kind: 'rejected', code: 'deferred' })
  t.same([harness.responses.length, harness.submitted.length], [1, 2])
})

t.test('H17 a local timer never reports a wait as timed out, only as unknown', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  // pollMs is 4 s and waitMs is 10 s. A timer may only answer that the outcome is unknown.
  harness.pass(4500)
  t.same(harness.responses, [])
  harness.pass(60_000)
  t.same(harness.responses, ['unknown'])
})

t.test('when the node stops, calls that were never sent are answered noLeader, and waits are withdrawn', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  harness.begin(release)
  harness.calls.stop()
  t.same(harness.responses.sort(), ['no_leader', 'unknown'])
  t.same(harness.withdrawn, [attempt])
  t.same([harness.calls.open, harness.calls.queued], [0, 0])
})

t.test('a stalled node ends its waits and withdraws them, and keeps its other calls', async (t) => {
  const harness = new Harness()
  harness.begin()
  harness.send()
  harness.queue()
  harness.begin(release)
  harness.calls.endWaits()
  harness.pass(1)
  t.same([harness.responses, harness.withdrawn], [['unknown'], [attempt]])
  t.same([harness.calls.open, harness.calls.queued], [1, 0])
})

t.test('H19 a call whose outcome a snapshot skipped is answered unknown, and nothing is withdrawn', async (t) => {
  for (const isQueued of [false, true]) {
    const harness = new Harness()
    harness.begin()
    harness.send()
    if (isQueued) harness.queue()
    harness.settle({ kind: 'unknown' })
    t.same(harness.responses, ['unknown'])
    t.same([harness.withdrawn, harness.calls.open, harness.calls.queued], [[], 0, 0])
    harness.pass(60_000)
    t.equal(harness.responses.length, 1)
  }
})

t.test('H13 an abandoned call that turns out to hold the lock after a snapshot is withdrawn', async (t) => {
  const harness = new Harness()
  const call = harness.begin()
  harness.send()
  harness.calls.abandon(call)
  t.same(harness.withdrawn, [], 'its result is not known yet')
  harness.applyResult(granted)
  t.same(harness.withdrawn, [attempt])
})

t.test('H56 a multi-lock attempt whose outcome is lost in a snapshot is withdrawn', async (t) => {
  const harness = new Harness()
  harness.begin({ ...acquire, others: [asLockName('y')] })
  harness.send()
  harness.settle({ kind: 'unknown' })
  t.same(harness.withdrawn, [{ of: 'acquire', session, requestId, number: 1 }])
})
