// The burst of the overload benchmark, as an event. It has the default TTL, because it shares the CPUs with the whole deployment.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HolderLoad } from '../../bench/peers/holder-burst.ts'
import { installPrograms, startProgram } from '../../bench/peers/programs.ts'
import { RunningProcess } from '../support/processes/command-line.ts'
import { until } from '../support/processes/process-cluster.ts'
import type { Cluster, Route } from './cluster.ts'

const load = { locks: 500, intervalMs: 6, ttlMs: 30_000 }

/** Three new processes each take 500 locks within three seconds, and must keep them all for longer than their first leases. */
export async function holdBurst(cluster: Cluster, route: Route): Promise<void> {
  installPrograms('Go')
  const { key } = await cluster.request<{ key: string }>('identities/burst/keys', { hold: ['burst/'] })
  const variables = { ...cluster.variablesFor(route), HOLDFAST_KEY: key }
  const holders = (['Node.js', 'Python', 'Go'] as const).map((language) => {
    const own: HolderLoad = { prefix: `burst/${language}`, ...load }
    return new RunningProcess(startProgram({ kind: 'holder', language }, [JSON.stringify(own)], { variables }))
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
