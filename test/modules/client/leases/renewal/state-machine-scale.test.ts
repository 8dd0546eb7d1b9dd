// Checks that the renewer's bookkeeping stays cheap with thousands of leases, so that it has time to renew them.
import t from 'tap'
import { nextAction, handleEvent } from '../../../../../src/client/leases/renewal/state-machine.ts'
import { lock, RenewalHarness } from './renewal-harness.ts'

t.test('a response does not cause a scan of the thousands of leases that wait for a free slot', async (t) => {
  const scene = new RenewalHarness()
  for (let id = 1; id <= 5000; id++) scene.hold(id)
  scene.pass(1000)
  let reads = 0
  for (const lease of scene.state.leases.values()) countReads(lease, 'underWay', () => reads++)
  for (let answers = 0; answers < 1000; answers++) scene.respond()
  t.equal(scene.sent.length, 64 + 1000)
  t.ok(reads < 100_000, `${reads} reads`)
})

t.test('the more leases there are, the less often all of them are scanned', async (t) => {
  const scene = new RenewalHarness()
  let reads = 0
  for (let id = 1; id <= 50_000; id++) {
    // Stagger the leases, so that some are due in every millisecond.
    const valid = { from: { monotonicMs: id / 50, sinceBootMs: id / 50 }, ms: 29_000 }
    const lease = { id, what: lock(id), ttlMs: 30_000, valid, onLost: 'abort' } as const
    handleEvent(scene.state, { kind: 'hold', lease }, valid.from)
  }
  const [first] = scene.state.leases.values()
  if (first !== undefined) countReads(first, 'valid', () => reads++)
  scene.now = 10_000
  scene.act().pass(1000)
  t.ok(reads < 50, `${reads} reads in a second`)
})

t.test('leases that expire together are processed a thousand at a time, and each is reported once', async (t) => {
  const scene = new RenewalHarness()
  const valid = { from: scene.instant, ms: 2000 }
  for (let id = 1; id <= 2500; id++)
    handleEvent(
      scene.state,
      { kind: 'hold', lease: { id, what: lock(id), ttlMs: 3000, valid, onLost: 'abort' } },
      valid.from,
    )
  scene.now = 5000
  nextAction(scene.state, scene.instant)
  t.equal(scene.state.actions.length, 999, 'and one was handed out')
  scene.act()
  t.equal(new Set(scene.messages.map((news) => news.kind === 'lost' && news.id)).size, 2499)
  t.equal(scene.messages.length, 2499)
})

function countReads<Key extends string>(record: Record<Key, unknown>, key: Key, count: () => void): void {
  let value = record[key]
  Object.defineProperty(record, key, {
    get: () => {
      count()
      return value
    },
    set: (next: unknown) => {
      value = next
    },
  })
}
