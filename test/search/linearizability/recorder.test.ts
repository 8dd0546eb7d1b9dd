import t from 'tap'
import { HistoryRecorder } from './recorder.ts'
import type { RecordedMultiAcquire } from './recorder.ts'

/**
 * Counts the non-linearizable lock histories when locks a and b are read, in that order, during a multi-lock acquire of
 * both.
 */
function broken(a: number | null, b: number | null, answer: (called: RecordedMultiAcquire) => void): number {
  let now = 0
  const history = new HistoryRecorder(() => ++now)
  const called = history.acquireAll(['a', 'b'])
  history.beginRead('a').answered({ kind: 'read', result: a })
  history.beginRead('b').answered({ kind: 'read', result: b })
  answer(called)
  return history.check(1000).broken.length
}

t.test(
  'once a read has seen one lock of a multi-lock granted, a later read cannot find another of them free',
  async (t) => {
    const granted = (called: RecordedMultiAcquire) => called.granted([1, 2])
    t.same([broken(null, null, granted), broken(null, 2, granted), broken(1, 2, granted)], [0, 0, 0])
    t.equal(broken(1, null, granted), 1)
  },
)

t.test('a rejected multi-lock requires a holder of the lock that it names, and leaves no lock held', async (t) => {
  const refused = (called: RecordedMultiAcquire) => called.refused('b')
  t.equal(broken(null, null, refused), 1)
  t.equal(broken(1, null, refused), 2)
})
