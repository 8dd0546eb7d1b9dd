// Checks the rules of scripts/test/exact-patterns.mjs. This file does not import it, because the runner must do that.
import t, { Test } from 'tap'
import { inspect } from 'node:util'

/** Assertions on this test do not count for the file. */
const detached = () => new Test({ name: 'detached', diagnostic: false })

t.test('a pattern rejects a value that has more than the pattern shows', async (t) => {
  for (const [value, pattern] of [
    [[{ token: 1 }], []],
    [[1, 2], [1]],
    [{ token: 1 }, []],
    [{ token: 1 }, {}],
    [new Set([1]), new Set()],
    [new Map([[1, 2]]), new Map()],
    [new Map([[1, 2]]), {}],
    ['n10', 'n1'],
    ['ran\nran\n', 'ran\n'],
    ['text', ''],
  ]) {
    const title = inspect({ value, pattern })
    const thrower = () => {
      throw Object.assign(new Error('failed'), { code: 'failed', field: value })
    }
    t.equal(detached().match({ field: value }, { field: pattern }), false, title)
    t.equal(detached().has([value], [pattern]), false, title)
    t.equal(detached().throws(thrower, { code: 'failed', field: pattern }), false, title)
  }
})

t.test('a pattern can still omit fields, and find a part of a text', async (t) => {
  t.match({ holders: [], queue: [{ owner: 'a', position: 1 }], token: 1 }, { holders: [], queue: [{ owner: 'a' }] })
  t.match({ queue: [{ owner: 'a' }, { owner: 'b' }], run: { id: 1 } }, { queue: { 0: { owner: 'a' } }, run: Object })
  t.match({ err: 'the lock was lost' }, { err: 'was lost' })
  t.match('the lock was lost', 'lost')
})
