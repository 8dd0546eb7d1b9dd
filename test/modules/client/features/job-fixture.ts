// Sets up scheduled jobs in a cluster on virtual time, and observes them as an operator would.
import type { Test } from 'tap'
import { isHoldfastError } from '../../../../src/client/index.ts'
import type { LockClient, ScheduledWork, ScheduleOptions, When } from '../../../../src/client/index.ts'
import type { TestCluster } from '../../../../src/testing/index.ts'

interface SchedulerSettings extends ScheduleOptions {
  readonly work?: ScheduledWork
  readonly when?: When
  readonly clockAheadMs?: number
  readonly latencyMs?: number
}

export function jobFixture(cluster: TestCluster) {
  const jumpTo = async (date: string): Promise<void> => {
    cluster.setDate(date)
    await cluster.advance(3_000)
  }
  return { jobOf: (t: Test, when?: When) => jobOf(cluster, t, when), jumpTo }
}

/** Sets up a job named after the test, and sets the date to one second before 23:59 on the 24th. */
function jobOf(cluster: TestCluster, t: Test, when: When = '59 23 * * *') {
  cluster.setDate('2026-12-24T23:58:59Z')
  const begun: string[] = []
  const errors: unknown[] = []
  const crashed = new Set<LockClient>()
  const crash = (client: LockClient) => (crashed.add(client), cluster.crash(client))
  const start = (given: SchedulerSettings = {}) => {
    const { work, clockAheadMs = 0, latencyMs = 0, when: own = when, ...options } = given
    const client = cluster.client({ clockAheadMs, latencyMs, ttlMs: 2_000, timeoutMs: 1_000 })
    const noted: ScheduledWork = (held) => (begun.push(`${held.run.name} ${held.run.attempt}`), work?.(held))
    t.teardown(() => crashed.has(client) || cluster.until(client.close({ timeoutMs: 1_000 })))
    return { client, schedule: client.schedule(t.name, own, noted, { onError: (e) => errors.push(e), ...options }) }
  }
  const url = `${cluster.endpoints[0]}/v1/jobs/${encodeURIComponent(t.name)}`
  const forget = (run: string) => fetch(`${url}?run=${run}`, { method: 'DELETE' })
  const post = async (verb: string, body = {}) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/${verb}`, { method: 'POST', headers, body: JSON.stringify(body) })
    return response.status === 204 ? null : response.json()
  }
  const announced = async () => Object(await (await fetch(url)).json()).schedule
  /** The job's gauges that are 1. */
  const raised = async () =>
    (await (await fetch(`${cluster.endpoints[0]}/metrics`)).text())
      .split('\n')
      .filter((line) => line.endsWith(`{lock="${t.name}"} 1`))
      .flatMap((line) => /^holdfast_job_(failing|overdue|paused)/.exec(line)?.[1] ?? [])
  return { begun, errors, start, crash, forget, post, announced, raised }
}

export function missedIn(errors: readonly unknown[]): readonly string[] {
  const runs = errors.flatMap((error) =>
    isHoldfastError(error) && error.code === 'run_missed' ? (error.details.runs ?? []) : [],
  )
  return [...new Set(runs)].sort()
}

export const untilAborted: ScheduledWork = ({ signal }) => new Promise((end) => signal.addEventListener('abort', end))

export function slowWork() {
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>()
  return { work: () => finished, finish }
}
