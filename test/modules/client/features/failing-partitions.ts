// Scenarios of failing partitions that have a short variant for CI, and a long one for the release tier.
import type { Test } from 'tap'
import type { PartitionOptions, PartitionWork } from '../../../../src/client/index.ts'
import { groupOf, sizesOf } from './group-fixture.ts'

/** A long TTL saves renewals. */
export const client = { ttlMs: 60_000 }

export function testOccasionalFailures(t: Test, lastsMs: number, options: PartitionOptions = {}): void {
  t.test(`work that is healthy for ${lastsMs} ms between its failures stays where it is`, async (t) => {
    const { cluster, errors, log, join, view, failsAfter, pass } = await groupOf(t)
    const flaky = join('flaky', 2, { client, work: failsAfter(() => lastsMs), ...options })
    await cluster.untilBalanced([flaky, join('a', 2, { client })])
    log.length = 0
    await pass(3 * lastsMs + 10_000)
    t.same([errors.length, log.filter((line) => !line.includes('flaky'))], [3, []])
    t.match(await view(), { running: 2 })
  })
}

export function testSharedOutage(t: Test, { timeoutMs, outageMs }: { timeoutMs: number; outageMs: number }): void {
  t.test(`no worker gets more than two shares in a shared outage of ${outageMs} ms`, async (t) => {
    const { cluster, join, nap, pass } = await groupOf(t)
    let isDown = false
    // Each host notices the outage later than the one before.
    const workOf =
      (host: number): PartitionWork =>
      async ({ signal }) => {
        while (!isDown) await nap(1000 + 2000 * host, signal)
        if (timeoutMs > 0) await nap(timeoutMs, signal)
        throw new Error('connection refused')
      }
    const workers = [0, 1, 2, 3].map((host) => join(`host-${host}`, 12, { client, work: workOf(host) }))
    await cluster.untilBalanced(workers)
    let most = 0
    const measure = () => void (most = Math.max(most, ...sizesOf(workers)))
    isDown = true
    await pass(outageMs, measure)
    isDown = false
    await pass(outageMs / 2 + 30_000, measure)
    t.equal(most, 6)
    await pass(outageMs / 2, measure)
    t.same(sizesOf(workers), [3, 3, 3, 3])
  })
}
