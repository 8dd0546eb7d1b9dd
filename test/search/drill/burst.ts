// The burst of the overload benchmark, as an event. It has the default TTL, because it shares the CPUs with the whole deployment.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { HolderLoad } from '../../../bench/peers/holder-burst.ts'
import { startProgram } from '../../../bench/peers/programs.ts'
import { run, withoutRaceDetector } from '../../support/toolchains/go.ts'
import { root } from '../../support/checkout.ts'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import type { Cluster, Route } from './cluster.ts'

const load = { locks: 500, intervalMs: 6, ttlMs: 30_000 }

/** Three new processes each take 500 locks within three seconds, and must keep them all for longer than their first leases. */
export type HoldBurst = (cluster: Cluster, route: Route) => Promise<void>

/** Builds only the holder of the benchmark's Go programs, because its driver needs the modules of other lock services. */
export async function prepareBurst(t: Test): Promise<HoldBurst> {
  const goHolder = join(temporaryDirectory(t), 'holder')
  await run(['go', 'build', '-o', goHolder, './holder'], join(root, 'bench/peers/go'), withoutRaceDetector)
  return (cluster, route) => holdBurst(cluster, route, goHolder)
}

async function holdBurst(cluster: Cluster, route: Route, goHolder: string): Promise<void> {
  const { key } = await cluster.request<{ key: string }>('identities/burst/keys', { hold: ['burst/'] })
  const variables = { ...cluster.variablesFor(route), HOLDFAST_KEY: key }
  const holders = (['Node.js', 'Python', 'Go'] as const).map((language) => {
    const own: HolderLoad = { prefix: `burst/${language}`, ...load }
    const args = [JSON.stringify(own)]
    return new RunningProcess(
      language === 'Go'
        ? spawnForTest(goHolder, args, { env: variables, stdio: ['pipe', 'pipe', 'inherit'] })
        : startProgram({ kind: 'holder', language }, args, { variables }),
    )
  })
  const countLines = (start: string) => holders.map(({ out }) => out.split(start).length - 1)
  try {
    await until('the burst is granted', async () => countLines('granted').every((count) => count === load.locks), 500)
    await sleep(load.ttlMs)
    assert.deepEqual(countLines('lost'), [0, 0, 0], 'the holders of the burst have lost leases')
  } finally {
    for (const holder of holders) holder.signal('SIGKILL')
  }
}
