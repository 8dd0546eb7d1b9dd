// Measures the memory of a waiting request: in the node that keeps its call open, in the other nodes, and as the cluster
// counts it toward the memory limit. It queues requests at a follower, and measures the growth of the heap and of
// buffers after a full collection. That includes the request's event in the bounded event history, and excludes the
// memory that sockets take outside the heap.
import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { Build } from './builds.ts'
import { BenchCluster } from './cluster.ts'
import type { Node } from './cluster.ts'
import { Connection, upgradeRequest } from './connection.ts'
import type { Address } from './connection.ts'
import { metric, probe } from './node-stats.ts'
import type { Collector } from './report.ts'
import type { Settings } from './settings.ts'

const lockCount = 100
/** Requests are sent in waves, and the first wave is not measured, because the nodes compile code during it. */
const waveSize = 1000
const waveCount = 5

/** Returns a function that sends a request and leaves it open. The connections end with the cluster. */
type Transport = (address: Address) => (path: string, body: string) => void

const transports: Readonly<Record<string, Transport>> = {
  multiplexed: (address) => {
    const socket = connect(address).resume()
    socket.on('error', () => {}).write(upgradeRequest)
    let id = 0
    return (path, body) => socket.write(`{"id":${++id},"method":"POST","path":"${path}","body":${body}}\n`)
  },
  HTTP: (address) => (path, body) => void new Connection(address).post(path, body).catch(() => {}),
}

export async function measureWaiting({ builds, rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    for (const [name, transport] of Object.entries(transports)) {
      for (const build of builds) {
        const load = `${name}, ${build.name}`
        if (!isWanted(load)) continue
        const { serving, other, counted } = await bytesPerWaiter(build, transport)
        collector.add(load, { 'serving node': [serving, 'B'], 'other node': [other, 'B'], counted: [counted, 'B'] })
      }
    }
  }
}

type Sizes = Readonly<Record<'serving' | 'other' | 'counted', number>>

async function bytesPerWaiter(build: Build, transport: Transport): Promise<Sizes> {
  await using cluster = await BenchCluster.start(3, { build, isProbed: true })
  const leader = await cluster.leader()
  const [serving, other] = cluster.nodes.filter((node) => node !== leader)
  if (serving === undefined || other === undefined) throw new Error('three nodes have two followers')
  const send = transport(serving.http)
  let sent = 0
  const sendWave = async (): Promise<void> => {
    for (const end = sent + waveSize; sent < end; sent++) {
      const requestId = randomBytes(16).toString('hex')
      const body = { requestId, ttlMs: 3_600_000, waitMs: 240_000, owner: 'worker-7:4242' }
      send(`/v1/locks/report-${sent % lockCount}/acquire`, JSON.stringify(body))
    }
    // The first request for each lock is granted.
    for (const node of [serving, other]) await untilWaiting(node, sent - lockCount)
  }
  const sizes = async (): Promise<Sizes> => ({
    counted: await metric(serving, 'holdfast_memory_used_bytes'),
    serving: (await probe(serving, 'memory')).heapBytes ?? NaN,
    other: (await probe(other, 'memory')).heapBytes ?? NaN,
  })
  await sendWave()
  const before = await sizes()
  for (let wave = 0; wave < waveCount; wave++) await sendWave()
  const after = await sizes()
  const growth = (key: keyof Sizes): number => (after[key] - before[key]) / (waveCount * waveSize)
  return { serving: growth('serving'), other: growth('other'), counted: growth('counted') }
}

async function untilWaiting(node: Node, count: number): Promise<void> {
  const until = Date.now() + 30_000
  while ((await metric(node, 'holdfast_waiting')) !== count) {
    if (Date.now() > until) throw new Error(`${node.id} does not have ${count} waiters after 30 s`)
    await pause(200)
  }
}
