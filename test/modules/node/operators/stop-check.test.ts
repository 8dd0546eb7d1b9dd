// Tests the rule that decides whether a member can be stopped.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { checkStop } from '../../../../src/node/operators/stop-check.ts'

/** Voters are single letters. Each of `cuts` is a missing link, from its first letter to its second. */
function check(member: string, names: string, { down = '', unready = '', closed = '', cuts = [] as string[] } = {}) {
  const voters = names.split('').map(asNodeId)
  return checkStop({
    member: asNodeId(member),
    voters,
    availabilityOf: (id) =>
      down.includes(id)
        ? null
        : {
            canVote: !unready.includes(id),
            servesClients: !(unready + closed).includes(id),
            linked: voters.filter((to) => !cuts.includes(`${id}${to}`)),
          },
  })
}

t.test('a voter can be stopped if the others are a quorum', async (t) => {
  t.same(check('a', 'abc'), { isSafe: true, remaining: ['b', 'c'], obstacles: [] })
  t.same(
    ['a', 'ab', 'abcd'].map((voters) => check('a', voters).isSafe),
    [false, false, true],
  )
  t.equal(check('a', 'abcd', { down: 'b' }).isSafe, false)
  t.equal(check('a', 'abcde', { down: 'b' }).isSafe, true)
  t.same(check('a', 'abcde', { down: 'b', unready: 'c' }), {
    isSafe: false,
    remaining: ['d', 'e'],
    obstacles: ['b is down or unreachable', 'c is not ready'],
  })
})

t.test('stopping a learner, or a voter that is already down, costs nothing', async (t) => {
  t.equal(check('z', 'abc', { down: 'b' }).isSafe, true)
  t.equal(check('b', 'abc', { down: 'b' }).isSafe, true)
})

t.test('a voter that serves no clients counts only if the stopping member serves none either', async (t) => {
  t.same(check('a', 'abc', { closed: 'b' }), { isSafe: false, remaining: ['c'], obstacles: ['b is not ready'] })
  t.equal(check('a', 'abc', { closed: 'ab' }).isSafe, true)
  t.equal(check('a', 'abc', { closed: 'abc' }).isSafe, true)
  t.equal(check('a', 'abc', { closed: 'a', unready: 'b' }).isSafe, false, 'its vote is still needed')
})

t.test('two ready voters are no quorum if a link between them is missing in either direction', async (t) => {
  for (const cut of ['bc', 'cb']) {
    t.same(check('a', 'abc', { cuts: [cut] }), {
      isSafe: false,
      remaining: ['b'],
      obstacles: ['c is not connected to b'],
    })
    t.equal(check('b', 'abc', { cuts: [cut] }).isSafe, true)
  }
})

t.test('the quorum is found even if the first voter is not part of it', async (t) => {
  t.has(check('a', 'abcde', { cuts: ['bc', 'bd'] }), { isSafe: true, remaining: ['c', 'd', 'e'] })
  t.equal(check('a', 'abcde', { cuts: ['bc', 'de'] }).isSafe, false)
})
