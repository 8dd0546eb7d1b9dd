// The sampler of the event loop is replaced by a histogram that the test fills, so that no test depends on real time.
import perfHooks from 'node:perf_hooks'
import { Registry } from '@prometheus-io/client'
import t from 'tap'
import { addProcessMetrics } from '../../../src/telemetry/process-metrics.ts'

t.test('the event loop is sampled every 100 ms, and its lag keeps the baseline of 10 ms', async (t) => {
  const samples = Object.assign(perfHooks.createHistogram(), { enable: () => true })
  const calls = t.capture(perfHooks, 'monitorEventLoopDelay', () => samples)
  const registry = new Registry()
  addProcessMetrics(registry)
  t.same(calls.args(), [[{ resolution: 100 }]])
  const scrapeMs = async (...statistics: string[]) => {
    const text = await registry.metrics()
    const valueOf = (name: string) => new RegExp(`^nodejs_eventloop_lag_${name}_seconds (.*)$`, 'm').exec(text)?.[1]
    return statistics.map((name) => Math.round(Number(valueOf(name)) * 1000))
  }

  for (const ms of [100, 100, 100, 500]) samples.record(ms * 1e6)
  t.same(await scrapeMs('min', 'p50', 'mean', 'p90', 'p99', 'max'), [10, 10, 110, 410, 410, 410])
  t.same(await scrapeMs('p50', 'max'), [0, 0], 'a scrape before the next sample reports no negative lag')
})
