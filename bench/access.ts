// Measures the CPU overhead of TLS and of access control, by alternating short bursts of acquire/release pairs between
// three clusters. Access control requires TLS, so its baseline is the TLS-only cluster.
import { createKey } from '../src/access/access-keys.ts'
import { LockClient } from '../src/client/index.ts'
import { until } from '../test/support/processes/process-cluster.ts'
import { seconds } from './acquire-release.ts'
import { BenchCluster, cpuSecondsOf } from './cluster.ts'
import { writeCredentials } from './credentials.ts'
import type { Collector } from './report.ts'

const inFlight = 64
const turnSeconds = 0.25

export async function measureAccess(
  { rounds, loadSeconds }: { rounds: number; loadSeconds: number },
  collector: Collector,
): Promise<void> {
  const { key, ...hashed } = createKey()
  const { tlsFlags, accessFile, caFile } = await writeCredentials({ bench: { hold: ['bench/'], keys: [hashed] } })
  // Each of the nine nodes and each data directory registers an exit listener.
  process.setMaxListeners(20)
  // Start new processes each round: the variance between identical processes exceeds the overhead of access control.
  for (let round = 0; round < rounds; round++) {
    await using plain = await startCandidate([], {})
    await using tls = await startCandidate(tlsFlags, { caFile })
    await using keys = await startCandidate([...tlsFlags, '--access-file', accessFile], { caFile, key })
    for (let turn = 0; turn < loadSeconds / turnSeconds; turn++)
      for (const each of [plain, tls, keys]) await each.takeTurn()
    collector.add(`access, C = ${inFlight}, CPU of nodes and caller per pair`, {
      plain: [plain.micros(), 'us'],
      'with TLS': [tls.micros(), 'us'],
      'with TLS, keys and rights': [keys.micros(), 'us'],
      'TLS against plain': [(100 * tls.micros()) / plain.micros(), '%'],
      'keys and rights against TLS alone': [(100 * keys.micros()) / tls.micros(), '%'],
    })
  }
}

/** Runs pairs for `forSeconds`, waits for those in flight, and returns their number. */
async function runPairs(client: LockClient, forSeconds: number): Promise<number> {
  const shared = { pairs: 0, isRunning: true }
  const loops = Array.from({ length: inFlight }, async (_, number) => {
    for (let turn = 0; shared.isRunning; turn++, shared.pairs++)
      await (await client.acquire(`bench/client-${number}/job-${turn % 16}`)).release()
  })
  await seconds(forSeconds)
  shared.isRunning = false
  await Promise.all(loops)
  return shared.pairs
}

/** Starts and warms up a cluster, and connects a client to its leader. */
async function startCandidate(flags: readonly string[], options: { caFile?: string; key?: string }) {
  const cluster = await BenchCluster.start(3, { flags })
  const headers = { authorization: `Bearer ${options.key}` }
  const leader = await until('a leader is known', async () => {
    const view = await (await fetch(`http://127.0.0.1:${cluster.nodes[0]?.http.port}/v1/cluster`, { headers })).json()
    return cluster.nodes.find(({ id }) => id === Object(view).leader) ?? null
  })
  const endpoint = `${options.caFile === undefined ? 'http' : 'https'}://127.0.0.1:${leader.http.port}`
  const client = new LockClient({ endpoints: [endpoint], followLeader: false, ...options })
  await runPairs(client, 5)
  const pids = [process.pid, ...cluster.nodes.map((node) => node.process.pid)]
  const cpuSeconds = (): number => pids.reduce((sum: number, pid) => sum + cpuSecondsOf(pid), 0)
  const done = { pairs: 0, cpuSeconds: 0 }
  return {
    takeTurn: async () => {
      const before = cpuSeconds()
      done.pairs += await runPairs(client, turnSeconds)
      done.cpuSeconds += cpuSeconds() - before
    },
    micros: () => (done.cpuSeconds * 1e6) / done.pairs,
    [Symbol.asyncDispose]: async () => {
      await client.close()
      await cluster[Symbol.asyncDispose]()
    },
  }
}
