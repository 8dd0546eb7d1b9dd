import type { RecordChange } from '../../../../src/lockfsm/state/record-types.ts'
import { changedCount, takeDelta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import type { Delta } from '../../../../src/lockfsm/checkpoint/delta.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { Table } from '../table.ts'
import t from 'tap'

const day = 86_400_000

function takeAll(delta: Delta): readonly RecordChange[] {
  const all: RecordChange[] = []
  for (;;) {
    const taken = delta.take(2)
    if (taken.length === 0) return all
    all.push(...taken)
  }
}

/** The records in a delta, without counters and node epochs. */
function told(changes: readonly RecordChange[]): readonly string[] {
  const texts = changes.map((change) =>
    change.kind === 'dropBucket' ? `dropBucket ${change.bucket}` : `${change.kind} ${change.record.kind}`,
  )
  return texts.filter((text) => !/counters|nodeEpoch/.test(text)).sort()
}

const delta = (table: Table): readonly string[] => told(takeAll(takeDelta(table.state)))

t.test('every delta has the counters and node epochs, and nothing else if nothing has happened', async (t) => {
  const table = new Table()
  table.open(day)
  delta(table)
  const changes = takeAll(takeDelta(table.state))
  t.same(
    changes.map((change) => change.kind === 'put' && change.record.kind),
    ['counters', 'nodeEpoch'],
  )
  t.equal(changedCount(table.state), 0)
})

for (const version of [2, newestClusterVersion]) {
  t.test(
    `a request that began and ended between two deltas leaves only its tombstones (cluster version ${version})`,
    async (t) => {
      const table = new Table({ version })
      table.release(table.hold({ lock: 'y' }).token, { lock: 'y' })
      const session = table.open(day)
      table.acquire({ session, requestId: 'tries' })
      table.close(session)
      const release = version === 2 ? ['put releasedToken', 'put rememberedRequest'] : ['put releaseBlock']
      t.equal(changedCount(table.state), 2 + release.length)
      t.same(delta(table), ['put endedToken', 'put rememberedOpening', ...release].sort())
    },
  )
}

t.test(
  'a record that changes before it is read has its old content in this delta and its new content in the next',
  async (t) => {
    const table = new Table()
    const session = table.open(10_000)
    const first = takeDelta(table.state)
    table.at(5_000)
    table.renew(session)
    t.match(
      takeAll(first).find((change) => change.kind === 'put' && change.record.kind === 'session'),
      { record: { deadline: 10_000, claimed: false } },
    )
    t.match(
      takeAll(takeDelta(table.state)).find((change) => change.kind === 'put' && change.record.kind === 'session'),
      { record: { deadline: 15_000, claimed: true } },
    )
  },
)

t.test('a record that ends before it is read is still in this delta, and is removed by the next', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  const first = takeDelta(table.state)
  table.release(token)
  const [put] = takeAll(first).filter((change) => change.kind === 'put' && change.record.kind === 'request')
  t.match(put, { record: { token } })
  if (put?.kind !== 'put' || put.owner === null) throw new Error('a request has an owner')
  put.owner.digested = 7
  t.match(
    takeAll(takeDelta(table.state)).find(({ kind }) => kind === 'remove'),
    { record: { kind: 'request', sequence: 1 }, owner: { digested: 7 }, was: null },
  )
})

t.test('a brief attempt also triggers copy-on-write of a record that the delta has not read yet', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: day })
  const call = table.acquire({ requestId: 'waits', waitMs: day })
  table.withdraw(call, 'waits')
  const first = takeDelta(table.state)
  table.at(1_500)
  table.acquire({ requestId: 'waits', waitMs: 0 })
  t.match(
    takeAll(first).find((change) => change.kind === 'put' && change.record.kind === 'request' && !change.record.token),
    { record: { requestId: 'waits', reclaimAt: 2_000 } },
  )
})

t.test('a delta does not contain changes made while it is read out', async (t) => {
  const table = new Table()
  const session = table.open(day)
  const first = takeDelta(table.state)
  table.hold({ session })
  t.same(told(takeAll(first)), ['put session'])
  t.same(delta(table), ['put request', 'put session'], 'which the acquire has claimed')
})

t.test('a delta must be read out completely before the next one is made', async (t) => {
  const table = new Table()
  const first = takeDelta(table.state)
  first.take(1)
  t.throws(() => takeDelta(table.state), { name: 'AssertionFailure' })
  takeAll(first)
  t.same(delta(table), [])
  t.same(first.take(5), [], 'nothing is left of the first')
})

t.test(
  'before cluster version 3 the tombstones of an ended session are removed individually, unless no delta ever contained them',
  async (t) => {
    const table = new Table({ version: 2 })
    const session = table.open(day)
    table.release(table.hold({ session, requestId: 'early' }).token, { session })
    t.same(delta(table), ['put releasedToken', 'put rememberedRequest', 'put session'])
    table.release(table.hold({ session, requestId: 'late' }).token, { session })
    table.close(session)
    const changes = takeAll(takeDelta(table.state))
    t.same(told(changes), ['put releasedToken', 'put rememberedOpening', 'remove rememberedRequest', 'remove session'])
    const removed = changes.find((change) => change.kind === 'remove' && change.record.kind === 'rememberedRequest')
    t.match(removed, { owner: null, was: { requestId: 'early', how: 'released', token: 1, bucket: 0, session } })
  },
)

t.test('a delta drops a tombstone bucket only if an earlier delta contained it', async (t) => {
  const table = new Table()
  const session = table.open(day)
  table.release(table.hold({ session }).token)
  delta(table)
  table.release(table.hold({ session }).token)
  table.close(session)
  table.at(70_000)
  const next = takeDelta(table.state)
  t.equal(next.oldestBucket, 1)
  t.same(told(takeAll(next)), ['dropBucket 0', 'remove session'])
})

t.test('ended tokens beyond the limit are removed, unless they are newer than the last delta', async (t) => {
  const table = new Table({ endedTokensMax: 2 })
  const expire = (): void => {
    table.hold({ lock: 'y', ttlMs: 1_000 })
    table.at(table.state.time + 1_000)
  }
  expire()
  delta(table)
  for (let index = 0; index < 4; index += 1) expire()
  const changes = takeAll(takeDelta(table.state))
  const ofTokens = changes.flatMap((change) =>
    change.kind !== 'dropBucket' && change.record.kind === 'endedToken' ? [[change.kind, change.record.ordinal]] : [],
  )
  t.same(ofTokens, [
    ['put', 4],
    ['put', 5],
    ['remove', 1],
  ])
})

t.test(
  'from version 3 on releases share a block record, and a delta contains the block as of its own entry',
  async (t) => {
    const table = new Table()
    const session = table.open(day)
    const release = (requestId: string, of: { session?: string } = {}): void => {
      table.release(table.hold({ requestId, ...of }).token)
    }
    const blocks = (changes: readonly RecordChange[]): readonly unknown[] =>
      changes.flatMap((change) =>
        change.kind === 'put' && change.record.kind === 'releaseBlock' ? [change.record] : [],
      )
    release('one')
    release('two', { session })
    const first = takeDelta(table.state)
    release('three')
    t.same(blocks(takeAll(first)), [
      {
        kind: 'releaseBlock',
        bucket: 0,
        number: 1,
        tokens: [1, 2],
        locks: ['x', 'x'],
        requestIds: ['one', 'two'],
        sessions: [null, session],
      },
    ])
    t.same(blocks(takeAll(takeDelta(table.state))), [
      {
        kind: 'releaseBlock',
        bucket: 0,
        number: 1,
        tokens: [1, 2, 3],
        locks: ['x', 'x', 'x'],
        requestIds: ['one', 'two', 'three'],
        sessions: [null, session, null],
      },
    ])
    t.same(delta(table), [], 'a block that has not grown is not written again')
    table.close(session)
    t.same(delta(table), ['put rememberedOpening', 'remove session'], 'nothing of it is removed from the block')
    table.at(10_000)
    release('four')
    t.match(blocks(takeAll(takeDelta(table.state))), [{ bucket: 1, number: 1, tokens: [4] }])
  },
)
