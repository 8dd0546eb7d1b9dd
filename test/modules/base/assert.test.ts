import t from 'tap'
import { assert, AssertionFailure, unreachable } from '../../../src/base/assert.ts'

t.test('assert accepts a true condition, and otherwise throws its message', async (t) => {
  assert(true, 'never seen')
  t.throws(() => assert(false, 'tokens only grow'), new AssertionFailure('tokens only grow'))
})

t.test('a message that is a function is called only if the assertion fails', async (t) => {
  assert(true, () => String(t.fail('called for nothing')))
  t.throws(() => assert(false, () => `token ${7}`), new AssertionFailure('token 7'))
})

t.test('unreachable throws with the value that should not exist', async (t) => {
  t.throws(() => unreachable('vote' as never), /"vote"/)
})
