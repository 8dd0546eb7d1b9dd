import t from 'tap'
import { guardedReplace, memoryTokens, readingToken } from '../../../src/guard/index.ts'

const resource = 'orders'
const reader = { mode: 'shared', token: 9, fence: 9 }

t.test('H44 a reader that wakes up late cannot write', async (t) => {
  const tokens = memoryTokens()
  const later = { mode: 'shared', token: 11, fence: 9 }
  t.same(tokens.admitNow({ resource, token: readingToken(reader) }), { kind: 'admitted' })
  t.same(tokens.admitNow({ resource, token: readingToken(later) }), { kind: 'admitted' }, 'all readers pass')
  t.match(tokens.admitNow({ resource, token: reader.fence }), { kind: 'stale' })
  const writer = { mode: 'exclusive', token: 12, fence: 12 }
  t.same(tokens.admitNow({ resource, token: readingToken(writer) }), { kind: 'admitted' })
  t.same(tokens.admitNow({ resource, token: writer.token }), { kind: 'admitted' }, 'a writer may read and write')
  t.match(tokens.admitNow({ resource, token: readingToken(later) }), { kind: 'stale' }, 'the readers are over')
})

t.test('H45 a late write from before the downgrade to shared mode is rejected after a guarded read', async (t) => {
  const tokens = memoryTokens()
  const downgraded = { mode: 'shared', token: 41, fence: 42 }
  t.same(tokens.admitNow({ resource, token: 41 }), { kind: 'admitted' })
  t.same(tokens.admitNow({ resource, token: readingToken(downgraded) }), { kind: 'admitted' })
  t.match(tokens.admitNow({ resource, token: 41 }), { kind: 'stale' })
})

t.test('H46 an earlier writer is rejected after a guarded read', async (t) => {
  const tokens = memoryTokens()
  t.same(tokens.admitNow({ resource, token: readingToken(reader) }), { kind: 'admitted' })
  t.match(tokens.admitNow({ resource, token: 8 }), { kind: 'stale' })
})

t.test('H47 no guard allows writes or reads with semaphore permits', async (t) => {
  const lock = { mode: 'permits', token: 9, fence: null }
  t.throws(() => readingToken(lock), { code: 'invalid_option', message: /^mode: must be `shared` or `exclusive`/ })
  for (const mode of ['permits', 'shared']) {
    const file = { path: '/does/not/exist', token: 9, mode }
    await t.rejects(guardedReplace(file, ''), {
      code: 'invalid_option',
      message: /^mode: must be `exclusive` .*`readingToken`/,
    })
  }
})
