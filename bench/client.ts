// Benchmarks the client library. Compares acquire/release pairs over its multiplexed connection with pairs over a plain
// `node:http` agent that has one connection per caller. Both alternate on one cluster, so that machine noise affects
// them equally. Also counts the requests that the client sends to keep idle locks renewed.
import { Agent, createServer, request } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { randomUUID } from 'node:crypto'
import { LockClient } from '../src/client/index.ts'
import { BenchCluster, cpuSecondsOf } from './cluster.ts'
import type { Node } from './cluster.ts'
import { seconds } from './acquire-release.ts'
import type { Collector } from './report.ts'

export interface ClientLoad {
  readonly rounds: number
  /** Duration of each load in each round. */
  readonly loadSeconds: number
  isWanted(load: string): boolean
}

/** Acquires and releases the lock with this name. */
type Pair = (lock: string) => Promise<void>

export async function measureClient(load: ClientLoad, collector: Collector): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  for (const inFlight of [1, 16, 64, 256]) {
    const name = `client, C = ${inFlight}`
    if (load.isWanted(name)) await comparePairs(cluster, { ...load, inFlight, name }, collector)
  }
  if (load.isWanted('idle')) await countIdle(cluster, collector)
}

// ---- pairs

async function comparePairs(
  cluster: BenchCluster,
  { inFlight, name, rounds, loadSeconds }: ClientLoad & { readonly inFlight: number; readonly name: string },
  collector: Collector,
): Promise<void> {
  const leader = await cluster.leader()
  const agent = new Agent({ keepAlive: true, maxSockets: inFlight, noDelay: true })
  await using client = new LockClient({ endpoints: [urlOf(leader)] })
  const bare: Pair = (lock) => barePair({ agent, leader, lock })
  const through: Pair = async (lock) => {
    const held = await client.acquire(lock)
    await held.release()
  }
  // Warm up the JIT compiler, as in a long-running process.
  for (const pair of [bare, through]) await run(pair, { cluster, inFlight, forSeconds: 3 })
  for (let round = 0; round < rounds; round++) {
    const [ofBare, ofClient] = [{ ...zeroTotals }, { ...zeroTotals }]
    // Machine speed varies within seconds, so alternate the two variants in short bursts.
    for (let turn = 0; turn < loadSeconds / turnSeconds; turn++) {
      add(ofBare, await run(bare, { cluster, inFlight, forSeconds: turnSeconds }))
      add(ofClient, await run(through, { cluster, inFlight, forSeconds: turnSeconds }))
    }
    const [bareRate, clientRate] = [ofBare.pairs / ofBare.seconds, ofClient.pairs / ofClient.seconds]
    collector.add(name, {
      'pairs by a bare agent': [bareRate, '/s'],
      'pairs through the client': [clientRate, '/s'],
      'CPU of the caller per bare pair': [ofBare.cpuMicros / ofBare.pairs, 'us'],
      'CPU of the caller per pair through the client': [ofClient.cpuMicros / ofClient.pairs, 'us'],
      'CPU of all nodes per bare pair': [ofBare.nodeCpuMicros / ofBare.pairs, 'us'],
      'CPU of all nodes per pair through the client': [ofClient.nodeCpuMicros / ofClient.pairs, 'us'],
    })
  }
  agent.destroy()
}

export const turnSeconds = 0.25

/** The pairs that a load completed, its duration, and the CPU time of this process and of the nodes. */
interface LoadTotals {
  pairs: number
  seconds: number
  cpuMicros: number
  nodeCpuMicros: number
}

export const zeroTotals: Readonly<LoadTotals> = { pairs: 0, seconds: 0, cpuMicros: 0, nodeCpuMicros: 0 }

export function add(sum: LoadTotals, more: Readonly<LoadTotals>): void {
  sum.pairs += more.pairs
  sum.seconds += more.seconds
  sum.cpuMicros += more.cpuMicros
  sum.nodeCpuMicros += more.nodeCpuMicros
}

/** Runs acquire/release pairs for `forSeconds`, then waits for those in flight. */
export async function run(
  pair: Pair,
  { cluster, inFlight, forSeconds }: { cluster: BenchCluster; inFlight: number; forSeconds: number },
): Promise<Readonly<LoadTotals>> {
  const shared = { pairs: 0, running: true }
  const [began, cpu, nodeCpu] = [performance.now(), process.cpuUsage(), cpuOf(cluster)]
  const loops = Array.from({ length: inFlight }, async (_, number) => {
    for (let turn = 0; shared.running; turn++) {
      await pair(`bench/client-${number}/job-${turn % 16}`)
      shared.pairs++
    }
  })
  await seconds(forSeconds)
  shared.running = false
  await Promise.all(loops)
  const { user, system } = process.cpuUsage(cpu)
  return {
    pairs: shared.pairs,
    seconds: (performance.now() - began) / 1000,
    cpuMicros: user + system,
    nodeCpuMicros: cpuOf(cluster) - nodeCpu,
  }
}

/** Returns the total CPU time of all nodes, in microseconds. */
function cpuOf({ nodes }: BenchCluster): number {
  return nodes.reduce((sum, { process: { pid } }) => sum + cpuSecondsOf(pid) * 1e6, 0)
}

async function barePair({ agent, leader, lock }: { agent: Agent; leader: Node; lock: string }): Promise<void> {
  const path = `/v1/locks/${encodeURIComponent(lock)}`
  const acquire = { requestId: randomUUID(), ttlMs: 30_000, waitMs: 60_000 }
  const granted = await bareCall({ agent, leader, path: `${path}/acquire` }, acquire)
  if (typeof granted !== 'object' || granted === null || !('token' in granted)) throw new Error('not granted')
  await bareCall({ agent, leader, path: `${path}/release` }, { token: granted.token })
}

function bareCall(to: { agent: Agent; leader: Node; path: string }, body: object): Promise<unknown> {
  const { agent, leader, path } = to
  const text = JSON.stringify(body)
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) }
  return new Promise((resolve, reject) => {
    const sent = request({ ...leader.http, method: 'POST', path, headers, agent }, (response) => {
      let received = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => {
        received += chunk
      })
      response.on('end', () => resolve(JSON.parse(received)))
      response.on('error', reject)
    })
    sent.on('error', reject)
    sent.end(text)
  })
}

function urlOf({ http: { host, port } }: Node): string {
  return `http://${host}:${port}`
}

// ---- idle locks

const idleTtlMs = 3000
const idleThirds = 12
const sessionLocks = 100

async function countIdle(cluster: BenchCluster, collector: Collector): Promise<void> {
  await using proxy = await CountingProxy.start(await cluster.leader())
  await using client = new LockClient({ endpoints: [proxy.url], ttlMs: idleTtlMs, followLeader: false })
  {
    await using lock = await client.acquire('bench/idle')
    collector.add('idle, one lock', { 'requests per third of its TTL': [await proxy.perThird(), ''] })
    lock.assertHeld()
  }
  await using session = await client.session()
  for (let number = 0; number < sessionLocks; number++) await session.acquire(`bench/idle-${number}`)
  collector.add(`idle, ${sessionLocks} locks of a session`, {
    'requests per third of its TTL': [await proxy.perThird(), ''],
  })
  session.assertHeld()
}

/** An HTTP proxy that forwards to one node and counts the requests. */
class CountingProxy implements AsyncDisposable {
  #count = 0
  readonly #node: Node
  readonly #agent = new Agent({ keepAlive: true })
  readonly #server = createServer((incoming, response) => this.#forward(incoming, response))

  private constructor(node: Node) {
    this.#node = node
  }

  static async start(node: Node): Promise<CountingProxy> {
    const proxy = new CountingProxy(node)
    await new Promise<void>((resolve) => proxy.#server.listen(0, '127.0.0.1', resolve))
    return proxy
  }

  get url(): string {
    const address = this.#server.address()
    if (address === null || typeof address === 'string') throw new Error('a TCP server has a port')
    return `http://127.0.0.1:${address.port}`
  }

  async perThird(): Promise<number> {
    const before = this.#count
    await seconds((idleThirds * idleTtlMs) / 3 / 1000)
    return (this.#count - before) / idleThirds
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    this.#agent.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #forward(incoming: IncomingMessage, response: ServerResponse): void {
    this.#count++
    // Drop the HTTP Upgrade headers, as most proxies do.
    const { upgrade: _offer, connection: _options, ...headers } = incoming.headers
    const { method, url } = incoming
    const sent = request({ ...this.#node.http, method, path: url, headers, agent: this.#agent }, (passed) => {
      response.writeHead(passed.statusCode ?? 502, passed.headers)
      passed.pipe(response)
    })
    sent.on('error', () => response.destroy())
    incoming.pipe(sent)
  }
}
