// Tests how a node tells a paused process from a busy one.
import t from 'tap'
import { setImmediate } from 'node:timers/promises'
import { LoopMeter } from '../../../../src/node/health/loop-meter.ts'
import { createProcessHost } from '../../../../src/node/host/process-host.ts'

/** The meter of a loop whose timer was due after 100 ms. */
function afterGap({ gapMs = 400, cpuMs = 0, activeMs = 0 }): LoopMeter {
  let gaps = 0
  const meter = new LoopMeter({ now: () => 0, cpuMs: () => 7000 + gaps * cpuMs, activeMs: () => 90 + gaps * activeMs })
  gaps++
  meter.observe(gapMs, 100)
  return meter
}

t.test('a late timer in a process that hardly ran is a pause, which shows in two samples', async (t) => {
  const meter = afterGap({ cpuMs: 10, activeMs: 400 })
  t.same(meter.sample(), { pausedMs: 300, lagMs: 800 })
  t.same(meter.sample(), { pausedMs: 300, lagMs: 800 })
  t.same(meter.sample(), { pausedMs: 0, lagMs: 0 })
})

t.test('H93 a process that is working is not paused, even if it shares its core with seven others', async (t) => {
  for (const cpuMs of [400, 50]) t.same(afterGap({ cpuMs, activeMs: 400 }).sample(), { pausedMs: 0, lagMs: 800 })
})

t.test('work on other threads is no lag, and hides no pause', async (t) => {
  t.same(afterGap({ gapMs: 100, cpuMs: 90, activeMs: 1 }).sample(), { pausedMs: 0, lagMs: 0.02 })
  t.match(afterGap({ cpuMs: 90, activeMs: 1 }).sample(), { pausedMs: 299 })
})

t.test('a rare short delay adds little lag, so that it does not hide slow links on a shared machine', async (t) => {
  const meter = afterGap({ gapMs: 125 })
  for (const now of [250, 375, 500]) meter.observe(now, now)
  t.same(meter.sample(), { pausedMs: 25, lagMs: 10 })
})

t.test('the active time of a real event loop grows while it is blocked', async (t) => {
  const host = createProcessHost({ report: () => {}, fatal: () => {} })
  await setImmediate()
  const activeMs = host.activeMs?.() ?? NaN
  const from = host.now()
  while (host.now() < from + 20);
  t.ok((host.activeMs?.() ?? NaN) - activeMs >= 19)
})
