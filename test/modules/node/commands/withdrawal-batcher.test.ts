import t from 'tap'
import { asIndex, asRequestId } from '../../../../src/base/ids.ts'
import type { WithdrawnAttempt } from '../../../../src/lockfsm/state/command.ts'
import type { Submission } from '../../../../src/node/commands/submission.ts'
import { WithdrawalBatcher } from '../../../../src/node/commands/withdrawal-batcher.ts'

function attemptNumber(number: number): WithdrawnAttempt {
  return { of: 'acquire', session: null, requestId: asRequestId('r'), number }
}

class Harness {
  readonly sent: Submission[] = []
  readonly withdrawn: number[] = []
  readonly withdrawals = new WithdrawalBatcher(
    {
      submit: (submission) => {
        this.sent.push(submission)
        return { number: this.sent.length, tryCancel: () => false, abandon: () => {} }
      },
    },
    ({ number }) => this.withdrawn.push(number),
  )

  get batches(): number[][] {
    return this.sent.map(({ command }) =>
      command.kind === 'withdraw' ? command.attempts.map(({ number }) => number) : [],
    )
  }
}

t.test('the withdrawals of a turn are sent together', async (t) => {
  const harness = new Harness()
  for (const number of [1, 2, 3]) harness.withdrawals.add(attemptNumber(number))
  t.equal(harness.withdrawals.isEmpty, false)
  harness.withdrawals.flush()
  t.same(harness.batches, [[1, 2, 3]])
  t.equal(harness.withdrawals.isEmpty, true)
  harness.withdrawals.flush()
  t.equal(harness.sent.length, 1)
})

t.test('H14 a failed withdrawal is retried until it succeeds', async (t) => {
  const harness = new Harness()
  harness.withdrawals.add(attemptNumber(1))
  harness.withdrawals.flush()
  harness.sent[0]?.settled({ kind: 'notDone', code: 'no_leader' })
  t.equal(harness.withdrawals.isEmpty, false)
  harness.withdrawals.add(attemptNumber(2))
  harness.withdrawals.flush()
  harness.sent[1]?.settled({ kind: 'notDone', code: 'overloaded' })
  harness.withdrawals.flush()
  harness.sent[2]?.settled({ kind: 'outcome', index: asIndex(1), result: { kind: 'done' } })
  harness.withdrawals.flush()
  t.same(harness.batches, [[1], [1, 2], [1, 2]])
  t.same(harness.withdrawn, [1, 2], 'after that the attempts get no outcome')
})

t.test('a command has at most 250 withdrawals', async (t) => {
  const harness = new Harness()
  for (let number = 1; number <= 600; number++) harness.withdrawals.add(attemptNumber(number))
  harness.withdrawals.flush()
  t.same(
    harness.batches.map((pack) => pack.length),
    [250, 250, 100],
  )
})

t.test("L5 each identity's withdrawals are sent on its behalf, also when they are retried", async (t) => {
  const harness = new Harness()
  for (const [number, identity] of ['ann', 'bob', 'ann'].entries())
    harness.withdrawals.add(attemptNumber(number), identity)
  harness.withdrawals.flush()
  harness.sent[1]?.settled({ kind: 'notDone', code: 'no_leader' })
  harness.withdrawals.flush()
  t.same(harness.batches, [[0, 2], [1], [1]])
  t.same(
    harness.sent.map(({ onBehalfOf }) => onBehalfOf),
    ['ann', 'bob', 'bob'],
  )
})
