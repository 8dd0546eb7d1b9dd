import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { asClusterTime, asLockName, asRequestId, asSessionId, asToken } from '../../../../src/base/ids.ts'
import {
  bucketNumber,
  createTombstones,
  dropExpiredBuckets,
  dropSessionTombstones,
  appendRelease,
  findOpeningTombstone,
  findRequestTombstone,
  addOpeningTombstone,
  addTokenTombstone,
  addRequestTombstone,
  wasReleased,
} from '../../../../src/lockfsm/dedup/tombstones.ts'
import type { Tombstone, RequestKey } from '../../../../src/lockfsm/dedup/tombstones.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'

const key = (id: string, session: string | null = null): RequestKey => ({
  session: session === null ? null : asSessionId(session),
  requestId: asRequestId(id),
})
const bucketAt = (time: number): number => bucketNumber(asClusterTime(time))

t.test('a tombstone preserves every end reason', async (t) => {
  const tombstones = createTombstones()
  const tombstoneList: Tombstone[] = [
    { how: 'released', token: asToken(1) },
    { how: 'expired', token: asToken(2 ** 53 - 1) },
    { how: 'session_closed', token: asToken(3) },
    { how: 'unclaimed', token: asToken(4) },
    { how: 'withdrawn', token: null },
    { how: 'cancelled_before_arrival', token: null },
  ]
  for (const session of [null, 's-1']) {
    tombstoneList.forEach((memory, index) => addRequestTombstone(tombstones, 0, key(`r${index}`, session), memory))
    tombstoneList.forEach((memory, index) =>
      t.same(findRequestTombstone(tombstones, key(`r${index}`, session)), memory),
    )
  }
  t.equal(findRequestTombstone(tombstones, key('r0', 's-2')), null)
  t.equal(findRequestTombstone(tombstones, key('r9')), null)
})

t.test('a tombstone expires after at least 60 s and at most 70 s', async (t) => {
  for (const endedAt of [0, 1, 9_999, 10_000, 34_567]) {
    const tombstones = createTombstones()
    addRequestTombstone(tombstones, bucketAt(endedAt), key('one'), { how: 'withdrawn', token: null })
    addOpeningTombstone(tombstones, bucketAt(endedAt), asRequestId('opening'), asSessionId('s-1'))
    addTokenTombstone(tombstones, bucketAt(endedAt), asToken(1), asLockName('x'))
    dropExpiredBuckets(tombstones, asClusterTime(endedAt + 60_000))
    t.equal(tombstones.count, 3)
    t.not(findRequestTombstone(tombstones, key('one')), null)
    t.equal(findOpeningTombstone(tombstones, asRequestId('opening')), 's-1')
    t.ok(wasReleased(tombstones, asLockName('x'), asToken(1)))
    dropExpiredBuckets(tombstones, asClusterTime(endedAt + 70_000))
    t.equal(tombstones.count, 0)
    t.same(tombstones.buckets, [])
    t.notOk(wasReleased(tombstones, asLockName('x'), asToken(1)))
  }
})

t.test("an ended session's tombstones are deleted with it, but its released tokens are kept", async (t) => {
  const tombstones = createTombstones()
  const released: Tombstone = { how: 'released', token: asToken(1) }
  addTokenTombstone(tombstones, 0, asToken(1), asLockName('x'))
  addRequestTombstone(tombstones, 0, key('one', 's-1'), released)
  addRequestTombstone(tombstones, 1, key('two', 's-1'), { how: 'expired', token: asToken(2) })
  addRequestTombstone(tombstones, 1, key('two', 's-2'), { how: 'expired', token: asToken(3) })
  t.equal(tombstones.count, 3, 'a released request counts once')
  dropSessionTombstones(tombstones, asSessionId('s-1'))
  t.equal(tombstones.count, 2)
  t.equal(findRequestTombstone(tombstones, key('one', 's-1')), null)
  t.not(findRequestTombstone(tombstones, key('two', 's-2')), null)
  t.ok(wasReleased(tombstones, asLockName('x'), asToken(1)))
  t.notOk(wasReleased(tombstones, asLockName('y'), asToken(1)), 'a token belongs to its lock')
  dropExpiredBuckets(tombstones, asClusterTime(70_000))
  t.equal(tombstones.count, 1)
  dropExpiredBuckets(tombstones, asClusterTime(80_000))
  t.equal(tombstones.count, 0)
})

t.test(
  "a session's tombstones are dropped without a scan, unless releases are stored as individual records",
  async (t) => {
    const tombstones = createTombstones()
    for (let number = 1; number <= 30; number++) {
      const token = asToken(number)
      const lock = asLockName('x')
      const of = key(`r${number}`, 's-1')
      const bucket = number > 10 ? 1 : 0
      if (number > 25) addRequestTombstone(tombstones, bucket, of, { how: 'expired', token })
      else {
        addTokenTombstone(tombstones, bucket, token, lock)
        if (number > 6) appendRelease(tombstones, bucket, { token, lock, ...of })
        else addRequestTombstone(tombstones, bucket, of, { how: 'released', token })
      }
    }
    const { bySession = [], inBlocksBySession = [] } = tombstones.buckets[1] ?? {}
    for (const [, requests] of [...bySession, ...inBlocksBySession])
      Object.assign(requests, { values: null, entries: null, [Symbol.iterator]: null })
    const ownRecords = dropSessionTombstones(tombstones, asSessionId('s-1')).map(({ requests }) => requests.size)
    t.same(ownRecords, [6, 5])
    t.equal(tombstones.count, 25, 'the released tokens stay')
    t.equal(findRequestTombstone(tombstones, key('r20', 's-1')), null)
  },
)

t.test('lookups find the same with the filter and without it, whatever is added and removed', async (t) => {
  // Enough requests to enable the filter. The ids come from a small set, so that many lookups succeed.
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const tombstones = createTombstones()
      const plain = new Map<string, number>()
      let random = seed
      for (let step = 0; step < 40_000; step += 1) {
        random = (Math.imul(random, 1_664_525) + 1_013_904_223) >>> 0
        const time = step * 5
        const id = `r-${(random >>> 8) % 15_000}`
        if (step % 1_000 === 0) {
          dropExpiredBuckets(tombstones, asClusterTime(time))
          for (const [known, bucket] of plain) if (bucketAt(time) - bucket >= 7) plain.delete(known)
        }
        const isKnown = findRequestTombstone(tombstones, key(id)) !== null
        if (isKnown !== plain.has(id)) throw new Error(`${id} is ${isKnown ? '' : 'not '}recalled at step ${step}`)
        if (isKnown) continue
        if (step % 2 === 0) addRequestTombstone(tombstones, bucketAt(time), key(id), { how: 'withdrawn', token: null })
        else {
          const release = { ...key(id), token: asToken(step), lock: asLockName('x') }
          addTokenTombstone(tombstones, bucketAt(time), release.token, release.lock)
          appendRelease(tombstones, bucketAt(time), release)
        }
        plain.set(id, bucketAt(time))
      }
      if (tombstones.filter === null) throw new Error('the filter was never used')
      if (tombstones.count !== plain.size) throw new Error('the count is wrong')
    }),
    { numRuns: 2 },
  )
  t.pass()
})

t.test('at ten thousand releases a second, the tombstones stay within their limit', async (t) => {
  const tombstones = createTombstones()
  let most = 0
  for (let time = 0; time < 150_000; time += 1_000) {
    dropExpiredBuckets(tombstones, asClusterTime(time))
    for (let n = 0; n < 10_000; n += 1)
      addTokenTombstone(tombstones, bucketAt(time), asToken(time * 10 + n), asLockName('x'))
    most = Math.max(most, tombstones.count)
  }
  t.equal(most, 700_000)
  t.ok(most < defaultLimits.rememberedMax)
})
