// The standard metrics of a Node.js process, from the Prometheus client. Its default is to sample the event loop every
// 10 ms, which would cause four in five wakeups of an idle node.
import { collectDefaultMetrics } from '@prometheus-io/client'
import type { Gauge, Registry } from '@prometheus-io/client'

const sampleMs = 100
/** The lag metrics include the sampling interval, and dashboards and alerts expect that of the default. */
const defaultSampleMs = 10
const lagStatistics = ['min', 'max', 'mean', 'p50', 'p90', 'p99']
/** A node does not export these. Their sampler cannot be turned off, so it gets the longest interval of a timer. */
const utilizationMetrics = ['nodejs_eventloop_utilization_summary', 'nodejs_eventloop_utilization_histogram']
const longestIntervalMs = 2 ** 31 - 1

export function addProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({
    register: registry,
    eventLoopMonitoringPrecision: sampleMs,
    eventLoopUtilizationTimeout: longestIntervalMs,
  })
  for (const name of utilizationMetrics) registry.removeSingleMetric(name)
  for (const statistic of lagStatistics) {
    const gauge = registry.getSingleMetric(`nodejs_eventloop_lag_${statistic}_seconds`) as Gauge<string>
    const set: (labels: object, seconds: number) => void = gauge.set.bind(gauge)
    const shifted = (labels: object, seconds: number): void =>
      set(labels, Math.max(0, seconds - (sampleMs - defaultSampleMs) / 1000))
    Object.assign(gauge, { set: shifted })
  }
}
