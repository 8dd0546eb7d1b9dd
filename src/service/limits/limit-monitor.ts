// Announces the limits of limit-table.ts before they are reached: in the metrics, in the node's status and in its log.
import type { LimitUsage } from '../../lockfsm/views/limits.ts'
import type { Log } from '../../telemetry/log.ts'
import type { Metrics } from '../../telemetry/metrics.ts'
import { afterRealTime } from '../auth/reauthorizer.ts'
import type { After } from '../auth/reauthorizer.ts'
import { amountText, limitTable, shareOf } from './limit-table.ts'
import type { Limit, LimitName, LimitSources } from './limit-table.ts'

/** The alerts in docs/monitoring/alerts.yml use the same share. */
const nearShare = 0.8
/** A warning is withdrawn only below this share, so that usage around the threshold does not fill the log. */
const clearedShare = 0.7
const checkEveryMs = 5000

type Measurement = LimitUsage & { readonly limit: LimitName }

export interface NearLimit extends Measurement, Pick<Limit, 'scope'> {
  readonly detail: string
}

export class LimitMonitor {
  readonly #sources: () => LimitSources
  readonly #log: Log
  /** The limits for which a warning was logged and not withdrawn. */
  readonly #warned = new Set<LimitName>()
  #isClosed = false

  constructor(sources: () => LimitSources, log: Log) {
    this.#sources = sources
    this.#log = log
  }

  addMetrics(metrics: Metrics): void {
    const gauge = (name: string, help: string, field: 'used' | 'max'): void =>
      metrics.gauge(name, help, () => this.#measure().map((each) => [{ limit: each.limit }, each[field]]), ['limit'])
    gauge(
      'limit_usage',
      'How much of a limit is in use. A limit of each session, lock, job or identity is measured on the fullest one.',
      'used',
    )
    gauge('limit_max', 'The usage at which a limit is reached, and new work is rejected.', 'max')
  }

  /** The limits of which at least 80% are in use. `fullest` is omitted unless the caller may see every name. */
  near({ showsNames }: { readonly showsNames: boolean }): readonly NearLimit[] {
    return this.#measure()
      .filter((each) => shareOf(each) >= nearShare)
      .map(({ fullest, ...usage }) => {
        const row = limitTable[usage.limit]
        const named = showsNames && fullest !== undefined
        const percent = Math.floor((100 * usage.used) / usage.max)
        const share = `${percent}% of the limit of ${amountText(row, usage.max)} is in use`
        const detail = `${share}${named ? ` (${fullest})` : ''}. ${row.advice}`
        return { ...usage, scope: row.scope, ...(named && { fullest }), detail }
      })
  }

  /** From now on, logs when a limit comes near and when it has room again. */
  startLogging(after: After = afterRealTime): void {
    after(checkEveryMs, () => {
      if (this.#isClosed) return
      this.#logChanges()
      this.startLogging(after)
    })
  }

  close(): void {
    this.#isClosed = true
  }

  #measure(): readonly Measurement[] {
    const sources = this.#sources()
    return (Object.keys(limitTable) as LimitName[]).flatMap((limit) => {
      const usage = limitTable[limit].measure(sources)
      return usage === null ? [] : { limit, ...usage }
    })
  }

  /** Each limit has a constant message of its own, because the log suppresses repetitions by their message. */
  #logChanges(): void {
    const measurements = this.#measure()
    for (const limit of this.#warned) {
      if (measurements.some((each) => each.limit === limit && shareOf(each) >= clearedShare)) continue
      this.#warned.delete(limit)
      this.#log.info({ limit }, `the limit ${limit} has room again`)
    }
    for (const measurement of measurements) {
      const { limit } = measurement
      if (shareOf(measurement) < nearShare || this.#warned.has(limit)) continue
      this.#warned.add(limit)
      const { unit, isBytes, advice } = limitTable[limit]
      const counted = isBytes === true ? `bytes ${unit}` : unit
      this.#log.warn(measurement, `at least ${100 * nearShare}% of the allowed ${counted} are in use. ${advice}`)
    }
  }
}
