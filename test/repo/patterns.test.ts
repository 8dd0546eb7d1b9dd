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

const bytes = (...values: number[]) => new Uint8Array(values)

t.test('a Buffer matches no object pattern', async (t) => {
  for (const buffer of [Buffer.from('data'), Buffer.alloc(0)]) {
    const thrower = () => {
      throw buffer
    }
    t.equal(detached().match(buffer, { errno: -2 }), false)
    t.equal(detached().has(buffer, { errno: -2 }), false)
    t.equal(detached().match({ result: buffer }, { result: { errno: -2 } }), false)
    t.equal(detached().throws(thrower, { code: 'failed' }), false)
  }
})

t.test('binary data, URLs and dates match no different value', async (t) => {
  for (const [value, pattern] of [
    [Buffer.from([1, 2]), bytes(1, 3)],
    [Buffer.from([1, 2]), [1, 3]],
    [bytes(1, 2), Buffer.from([1, 3])],
    [bytes(1, 2), bytes(1)],
    [[1, 2], bytes(1)],
    [bytes(1, 2).buffer, bytes(1, 3).buffer],
    [new DataView(bytes(1, 2).buffer), new DataView(bytes(1, 3).buffer)],
    [{}, bytes(1).buffer],
    [new URL('http://a.invalid/one'), new URL('http://a.invalid/two')],
    [{}, new URL('http://a.invalid')],
    [{}, new Date(0)],
    [new Date(1), new Date(0)],
  ]) {
    for (const assertion of ['same', 'strictSame', 'match', 'has'] as const) {
      const title = inspect({ assertion, value, pattern })
      t.equal(detached()[assertion](value, pattern), false, title)
      t.equal(detached()[assertion]({ field: value }, { field: pattern }), false, title)
    }
  }
})

t.test('binary data, URLs and dates still match equal values and looser patterns', async (t) => {
  t.same(Buffer.from([1, 2]), bytes(1, 2))
  t.same(bytes(0, 1, 2, 3).subarray(1, 3), bytes(1, 2))
  t.same(bytes(1, 2), [1, 2])
  t.same([1, 2], bytes(1, 2))
  t.match(Buffer.from([1, 2]), [1, 2])
  t.same(bytes(1, 2).buffer, bytes(1, 2).buffer)
  t.same(new URL('http://a.invalid'), new URL('http://a.invalid/'))
  t.same(new Date(0), new Date(0))
  t.match({ data: Buffer.from('some text') }, { data: /text/ })
  t.match({ data: Buffer.from('some text'), at: new Date(0) }, { data: Buffer, at: Date })
  t.match(new URL('http://a.invalid/one'), { pathname: '/one' })
})
