import t from 'tap'
import {
  asClusterTime,
  asIndex,
  asLockName,
  asRequestId,
  asSequence,
  asSessionId,
  asToken,
} from '../../../src/base/ids.ts'
import type { Command, WithdrawnAttempt } from '../../../src/lockfsm/state/command.ts'
import type { Granted, Result } from '../../../src/lockfsm/state/outcome.ts'
import { Calls, responsePace } from '../../../src/node/calls/calls.ts'
import type { Call } from '../../../src/node/calls/calls.ts'
import type { CommandResult, Submission, Submitted } from '../../../src/node/commands/submission.ts'
import { Pacer } from '../../../src/node/host/pacer.ts'
import { ManualHost } from '../../support/node/manual-host.ts'
import { defaultTerms } from '../../../src/lockfsm/state/terms.ts'

const session = asSessionId('s-1')
const requestId = asRequestId('r-1')
const lock = asLockName('x')
const content = { lock, requestId, waitMs: 10_000, owner: null, metadata: null }
const acquire: Command = {
  kind: 'acquire',
  ...defaultTerms,
  ...content,
  session,
  ttlMs: null,
  pollMs: 4000,
  submittedAt: asClusterTime(5),
}
const release: Command = { kind: 'release', lock, token: asToken(1), session: null }
const opening = { requestId, ttlMs: 1000, name: null, metadata: null, submittedAt: asClusterTime(5) }

const granted: Granted = {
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
class Bench {
  time = 0
  readonly withdrawn: WithdrawnAttempt[] = []
  readonly submitted: { readonly submission: Submission; number: number | null; abandoned: boolean }[] = []
  readonly answers: string[] = []
  /** Whether the client is still connected and can receive a response. */
  clientIsThere = true
  readonly calls = new Calls({
    responses: new Pacer(new ManualHost(), responsePace),
    now: () => this.time,
    submitterOf: () => ({ submit: (submission) => this.#submit(submission) }),
    withdraw: (attempt) => this.withdrawn.push(attempt),
  })

  begin(command: Command = acquire, waitMs = command.kind === 'acquire' ? command.pollMs : 0): Call {
    return this.calls.begin({
      command,
      waitMs,
      answer: (answer) => {
        if (this.clientIsThere) this.answers.push(textOf(answer))
        return this.clientIsThere
      },
    })
  }

  /** Sends the commands submitted so far to the leader, numbered from 1. */
  leave(): void {
    for (const [position, command] of this.submitted.entries()) command.number ??= position + 1
  }

  learn(result: CommandResult, which = this.submitted.length - 1): void {
    this.submitted[which]?.submission.settled(result)
  }

  say(result: Exclude<Result, { kind: 'queued' }>): void {
    this.learn({ kind: 'outcome', index: asIndex(9), result })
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

  #submit(submission: Submission): Submitted {
    const command = { submission, number: null as number | null, abandoned: false }
    this.submitted.push(command)
    return {
      get number() {
        return command.number
      },
      takeBack: () => command.number === null,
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
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.queue()
  t.same([bench.calls.open, bench.calls.queued], [1, 1])
  bench.say(granted)
  t.same(bench.answers, ['granted at 9'])
  t.same([bench.calls.open, bench.calls.queued], [0, 0])
  bench.pass(60_000)
  t.same(bench.answers, ['granted at 9'])
  t.same(bench.withdrawn, [], 'and the attempt keeps its grant')
})

t.test('a call whose command was never sent is answered noLeader after 3 s', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.pass(2975)
  t.same(bench.answers, [])
  bench.pass(100)
  t.same(bench.answers, ['no_leader'])
  t.same(bench.withdrawn, [])
})

t.test('a call without an outcome is answered unknown after 5 s, and its command is not sent again', async (t) => {
  const bench = new Bench()
  bench.begin(release)
  bench.leave()
  bench.pass(4975)
  t.same(bench.answers, [])
  bench.pass(100)
  t.same(bench.answers, ['unknown'])
  t.equal(bench.submitted[0]?.abandoned, true)
})

t.test('for a queued call, the 5 s start when its own wait time has elapsed', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.queue()
  bench.pass(8975)
  t.same(bench.answers, [])
  bench.pass(100)
  t.same(bench.answers, ['unknown'])
})

t.test('H13 a waiting attempt that was answered unknown is withdrawn', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.queue()
  bench.pass(9100)
  t.same(bench.answers, ['unknown'])
  t.same(bench.withdrawn, [attempt])
})

t.test('H13 an attempt that was answered unknown is withdrawn when it is seen in the queue, not sooner', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.pass(9100)
  t.same(bench.answers, ['unknown'])
  t.same(bench.withdrawn, [], 'a withdrawal that overtakes its attempt would take nothing')
  bench.queue()
  t.same(bench.withdrawn, [attempt])
})

t.test('H13 an attempt that was answered unknown is withdrawn when it turns out to hold the lock', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.pass(9100)
  bench.say(granted)
  t.same(bench.answers, ['unknown'])
  t.same(bench.withdrawn, [attempt])
})

t.test('H14 a grant is withdrawn if its response could not be sent', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.clientIsThere = false
  bench.say(granted)
  t.same(bench.withdrawn, [attempt])
})

t.test('H14 a new session is withdrawn if its response could not be sent', async (t) => {
  const bench = new Bench()
  bench.begin({ kind: 'openSession', supportsRevoke: false, ...opening })
  bench.leave()
  bench.clientIsThere = false
  bench.say({ kind: 'sessionOpened', session, ttlMs: 1000, validForMs: 900, repeated: false })
  t.same(bench.withdrawn, [{ of: 'openSession', session: null, requestId, number: 1 }])
})

t.test('nothing is withdrawn if the response to a rejected acquire or a release could not be sent', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.clientIsThere = false
  bench.say({ kind: 'refused', code: 'lock_held', requestId, holders: [], queueLength: 0 })
  bench.begin(release)
  bench.leave()
  bench.say({ kind: 'released', lock, token: asToken(1) })
  t.same(bench.withdrawn, [])
})

t.test('if a queued client disconnects, its attempt is withdrawn', async (t) => {
  const bench = new Bench()
  const call = bench.begin()
  bench.leave()
  bench.queue()
  bench.calls.abandon(call)
  t.same(bench.withdrawn, [attempt])
  t.same(bench.answers, [], 'a client that is gone gets no answer')
  t.same([bench.calls.open, bench.calls.queued], [0, 0])
})

t.test(
  'if a client disconnects before its attempt is applied, the attempt is withdrawn once it is applied',
  async (t) => {
    const bench = new Bench()
    const call = bench.begin()
    bench.leave()
    bench.calls.abandon(call)
    t.same(bench.withdrawn, [])
    bench.queue()
    t.same(bench.withdrawn, [attempt])
  },
)

t.test('if a client disconnects before its command was sent, the command is canceled', async (t) => {
  const bench = new Bench()
  const call = bench.begin()
  bench.calls.abandon(call)
  t.equal(bench.calls.open, 0)
  bench.pass(60_000)
  t.same(bench.withdrawn, [])
})

t.test('a release that was sent continues even if its client disconnects', async (t) => {
  const bench = new Bench()
  const call = bench.begin(release)
  bench.leave()
  bench.calls.abandon(call)
  t.equal(bench.submitted[0]?.abandoned, false)
  t.equal(bench.calls.open, 1)
})

t.test('a command that was certainly not done is submitted again under a new number, for 3 s', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.learn({ kind: 'notDone', code: 'no_leader' })
  t.equal(bench.submitted.length, 2)
  bench.leave()
  bench.learn({ kind: 'notDone', code: 'no_leader' })
  t.equal(bench.submitted.length, 3)
  t.same(bench.answers, [])
  bench.leave()
  bench.pass(3050)
  bench.learn({ kind: 'notDone', code: 'no_leader' })
  t.same(bench.answers, ['no_leader'])
  t.equal(bench.submitted.length, 3)
})

t.test('a withdrawal names the number of the newest submission', async (t) => {
  const bench = new Bench()
  const call = bench.begin()
  bench.leave()
  bench.learn({ kind: 'notDone', code: 'no_leader' })
  bench.leave()
  bench.queue()
  bench.calls.abandon(call)
  t.same(bench.withdrawn, [{ ...attempt, number: 2 }])
})

t.test('a command rejected as overloaded fails with that code and is not resubmitted', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.learn({ kind: 'notDone', code: 'overloaded' })
  t.same(bench.answers, ['overloaded'])
  t.equal(bench.submitted.length, 1)
})

t.test('a command rejected for lack of disk space fails with that code and is not resubmitted', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.learn({ kind: 'notDone', code: 'disk_low' })
  t.same(bench.answers, ['disk_low'])
  t.equal(bench.submitted.length, 1)
})

t.test('H15 an acquire that is refused as too old is submitted again, and answered noLeader after 3 s', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.say({ kind: 'refused', code: 'too_old' })
  t.same(bench.answers, [])
  t.equal(bench.submitted.length, 2, 'as a new command with a new time')
  bench.time = 3000
  bench.leave()
  bench.say({ kind: 'refused', code: 'too_old' })
  t.same(bench.answers, ['no_leader'])
  t.equal(bench.submitted.length, 2)
  t.same(bench.withdrawn, [])
})

t.test('a deferred command is resubmitted for three seconds, and then its rejection is returned', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.say({ kind: 'refused', code: 'deferred' })
  t.same([bench.answers, bench.submitted.length], [[], 2])
  bench.time = 3000
  bench.leave()
  bench.say({ kind: 'refused', code: 'deferred' })
  t.same([bench.answers.length, bench.submitted.length], [1, 2])
})

t.test('H17 a local timer never reports a wait as timed out, only as unknown', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.queue()
  // pollMs is 4 s and waitMs is 10 s. A timer may only answer that the outcome is unknown.
  bench.pass(4500)
  t.same(bench.answers, [])
  bench.pass(60_000)
  t.same(bench.answers, ['unknown'])
})

t.test('when the node stops, calls that were never sent are answered noLeader, and waits are withdrawn', async (t) => {
  const bench = new Bench()
  bench.begin()
  bench.leave()
  bench.queue()
  bench.begin(release)
  bench.calls.stop(() => ({ kind: 'unknown' }))
  t.same(bench.answers.sort(), ['no_leader', 'unknown'])
  t.same(bench.withdrawn, [attempt])
  t.same([bench.calls.open, bench.calls.queued], [0, 0])
})

t.test('H19 a call whose outcome a snapshot skipped is answered unknown, and nothing is withdrawn', async (t) => {
  for (const isQueued of [false, true]) {
    const bench = new Bench()
    bench.begin()
    bench.leave()
    if (isQueued) bench.queue()
    bench.learn({ kind: 'unknown' })
    t.same(bench.answers, ['unknown'])
    t.same([bench.withdrawn, bench.calls.open, bench.calls.queued], [[], 0, 0])
    bench.pass(60_000)
    t.equal(bench.answers.length, 1)
  }
})

t.test('H13 an abandoned call that turns out to hold the lock after a snapshot is withdrawn', async (t) => {
  const bench = new Bench()
  const call = bench.begin()
  bench.leave()
  bench.calls.abandon(call)
  t.same(bench.withdrawn, [], 'its result is not known yet')
  bench.say(granted)
  t.same(bench.withdrawn, [attempt])
})

t.test('H56 a multi-lock attempt whose outcome is lost in a snapshot is withdrawn', async (t) => {
  const bench = new Bench()
  bench.begin({ ...acquire, others: [asLockName('y')] })
  bench.leave()
  bench.learn({ kind: 'unknown' })
  t.same(bench.withdrawn, [{ of: 'acquire', session, requestId, number: 1 }])
})
