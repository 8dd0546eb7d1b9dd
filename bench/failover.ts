// `npm run bench -- failover` measures the outage when the leader is killed (SIGKILL) or hangs (SIGSTOP), as seen by
// callers at the other nodes. The outage lasts from the signal until the first grant of an acquire sent after it.
// The Python and Go clients have all endpoints and their default settings, so they call the leader. They, and the loss
// of the leader's host (host-loss.ts), are measured for this build only.
import { thisBuild } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Node } from './cluster.ts'
import { Connection } from './connection.ts'
import { seconds } from './acquire-release.ts'
import { measureHostLoss, prepareHostLoss } from './host-loss.ts'
import { DriverProcess, holdfastLibraries, installDrivers, withBuilds } from './peers/driver-process.ts'
import type { Library } from './peers/driver-process.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'

const clients = 16

const failures = [
  ['SIGKILL', 'Process killed'],
  ['SIGSTOP', 'Process frozen'],
] as const
type FailureSignal = (typeof failures)[number][0]
const trialSeconds = 5

let lastTrial = 0

export async function measureFailover(settings: Settings, collector: Collector): Promise<void> {
  prepareHostLoss(settings)
  installDrivers(withBuilds(holdfastLibraries, [thisBuild]))
  const sample = async (load: string, measure: () => Promise<number>): Promise<void> => {
    if (!settings.isWanted(load)) return
    const result = await collector.sample(load, trialSeconds, async () => ({
      'to the next grant': [await measure(), 'ms'],
    }))
    if (result !== null) collector.add(load, result.figures)
  }
  const clusters = []
  for (const build of settings.builds) clusters.push({ build, cluster: await BenchCluster.start(3, { build }) })
  for (let trial = 0; trial < settings.trials; trial++)
    for (const [signal, failure] of failures)
      for (const { build, cluster } of clusters) {
        const load = `${failure}${build === thisBuild ? '' : ` in ${build.name}`}, plain HTTP at the other nodes`
        await sample(load, () => measurePlainHttp(cluster, signal))
        for (const library of build === thisBuild ? holdfastLibraries : [])
          await sample(`${failure}, ${library.label} at the leader`, () => measureLibrary(cluster, signal, library))
      }
  for (const { cluster } of clusters) await cluster[Symbol.asyncDispose]()
  await measureHostLoss(settings, collector)
}

async function measurePlainHttp(cluster: BenchCluster, signal: FailureSignal): Promise<number> {
  const trial = ++lastTrial
  const leader = await cluster.leader()
  const others = cluster.nodes.filter((node) => node !== leader)
  const shared = { signalledAt: Infinity, running: true, granted: (_at: number): void => {} }
  const firstGrant = new Promise<number>((resolve) => {
    shared.granted = resolve
  })
  const loads = Promise.all(
    Array.from({ length: clients }, (_, number) =>
      runClient(others[number % others.length] ?? leader, `${trial}-${number}`, shared),
    ),
  ).finally(() => (shared.running = false))
  // The loads end early only if a caller fails.
  await Promise.race([seconds(1.5), loads])
  shared.signalledAt = performance.now()
  leader.process.kill(signal)
  try {
    await Promise.race([firstGrant, loads])
    shared.running = false
    await loads
    return (await firstGrant) - shared.signalledAt
  } finally {
    await recover(cluster, leader, signal)
  }
}

async function measureLibrary(cluster: BenchCluster, signal: FailureSignal, library: Library): Promise<number> {
  const prefix = `failover-${++lastTrial}`
  const addresses = cluster.nodes.map(({ http }) => `${http.host}:${http.port}`)
  using driver = new DriverProcess(library, addresses)
  await driver.pair(prefix)
  const failure = { at: Infinity }
  const outage = driver.outage(prefix, failure)
  await Promise.race([seconds(1.5), outage])
  const leader = await cluster.leader()
  leader.process.kill(signal)
  failure.at = performance.now()
  try {
    return await outage
  } finally {
    await recover(cluster, leader, signal)
  }
}

async function recover(cluster: BenchCluster, leader: Node, signal: FailureSignal): Promise<void> {
  if (signal === 'SIGSTOP') leader.process.kill('SIGCONT')
  else {
    await cluster.end(leader, 'SIGKILL')
    cluster.restart(leader)
  }
  await cluster.ready(leader)
}

async function runClient(
  node: Node,
  name: string,
  shared: { signalledAt: number; running: boolean; granted(at: number): void },
): Promise<void> {
  const connection = new Connection(node.http)
  const lock = `/v1/locks/bench%2Ffailover-${name}`
  for (let round = 0; shared.running; round++) {
    const sentAt = performance.now()
    const requestId = `bench-${process.pid}-${name}-${round}-0000000000`
    const granted = await connection.post(`${lock}/acquire`, `{"requestId":"${requestId}","ttlMs":2000,"waitMs":3000}`)
    const token = /"token":(\d+)/.exec(granted.body)?.[1]
    if (granted.status !== 200 || token === undefined) continue
    // An acquire that was sent before the signal may have been granted by the old leader.
    if (sentAt >= shared.signalledAt) shared.granted(performance.now())
    await connection.post(`${lock}/release`, `{"token":${token}}`)
  }
  connection.close()
}
