// The loads that the comparisons put on a system. Each sample connects new callers with new lock names, so that it
// cannot meet a lock that a failed sample left behind. It runs its load briefly before it measures.
import { seconds } from '../acquire-release.ts'
import { cpuSecondsOf } from '../cluster.ts'
import { pace } from '../paced-load.ts'
import type { Figures } from '../report.ts'
import { percentile } from '../statistics.ts'
import type { Callers, ClientGroup, LockingClient, System, WhileHeld } from './system.ts'

export type Load = Omit<Callers, 'prefix'> & { readonly seconds: number }
type Pair = (client: LockingClient, turn: number) => Promise<void>

export const settlingSeconds = 0.3
/** The load that every system gets just before a sample, because an idle Node.js process loses its optimized code. */
export const rewarming = { clients: 64, seconds: 1 }
const holdSeconds = 0.005

let groups = 0

function connect(system: System, callers: Omit<Callers, 'prefix'>): Promise<ClientGroup> {
  return system.connect({ ...callers, prefix: `bench${++groups}` })
}

/** Warms up a system that was idle while the others were measured. cold.ts shows the effect. */
export async function rewarm(system: System, { mode, at }: Pick<Callers, 'mode' | 'at'>): Promise<void> {
  await using group = await connect(system, { clients: rewarming.clients, mode, at })
  await loop(group, rewarming.seconds, (client, turn) => client.pair(turn))
}

/** Measures a closed loop, on the callers' own locks or on one shared lock. */
export async function measureClosedLoop(system: System, load: Load & { isContended: boolean }): Promise<Figures> {
  await using group = await connect(system, load)
  const pair: Pair = load.isContended ? (client) => contendedPair(client) : (client, turn) => client.pair(turn)
  await loop(group, settlingSeconds, pair)
  const syncsBefore = await system.syncs()
  const pids = [process.pid, ...system.pids]
  const cpuBefore = pids.map(cpuSecondsOf)
  const began = performance.now()
  const latenciesMs = await loop(group, load.seconds, pair)
  const elapsedSeconds = (performance.now() - began) / 1000
  const pairs = latenciesMs.length
  const [client = NaN, ...servers] = pids.map((pid, at) => ((cpuSecondsOf(pid) - (cpuBefore[at] ?? 0)) * 1e6) / pairs)
  if (servers.some((micros) => micros < 0)) throw new Error('a server has exited')
  const syncs = (await system.syncs()) - syncsBefore
  return {
    pairs: [pairs / elapsedSeconds, '/s'],
    ...percentilesOf(latenciesMs),
    'server CPU/pair': [servers.reduce((sum, micros) => sum + micros, 0), 'µs'],
    'busiest server CPU/pair': [Math.max(...servers), 'µs'],
    'client CPU/pair': [client, 'µs'],
    ...(Number.isNaN(syncs) ? {} : { 'fsyncs/pair': [syncs / pairs, ''] }),
  }
}

/** Measures a closed loop on a system that takes turns with others. */
export async function measureWarm(system: System, load: Load & { isContended: boolean }): Promise<Figures> {
  await rewarm(system, load)
  return measureClosedLoop(system, load)
}

/** Starts pairs at a fixed rate, and times each from when it was due. A stall thus delays every pair that it covers. */
export async function measureFixedRate(system: System, load: Load & { perSecond: number }): Promise<Figures> {
  await rewarm(system, load)
  await using group = await connect(system, load)
  await loop(group, settlingSeconds, (client, turn) => client.pair(turn))
  const latenciesMs: number[] = []
  const previous = group.clients.map(() => Promise.resolve())
  let started = 0
  const stop = pace(load.perSecond, (dueAt) => {
    const caller = started % load.clients
    const turn = Math.floor(started++ / load.clients)
    const run = async (): Promise<void> => {
      await previous[caller]
      await group.clients[caller]?.pair(turn)
      latenciesMs.push(performance.now() - dueAt)
    }
    previous[caller] = run()
    // A failure passes on to the caller's last pair, which is awaited below.
    previous[caller].catch(() => {})
  })
  await seconds(load.seconds)
  stop()
  await Promise.all(previous)
  return percentilesOf(latenciesMs)
}

/** Measures the time from a holder's call to release until the next waiter's acquire returns. */
export async function measureHandover(system: System, load: Load): Promise<Figures> {
  await using group = await connect(system, load)
  await loop(group, settlingSeconds, (client) => contendedPair(client))
  const handoversMs: number[] = []
  let releasedAt: number | null = null
  let isHeld = false
  const hold = async (): Promise<void> => {
    if (isHeld) throw new Error('two callers hold the lock at once')
    if (releasedAt !== null) handoversMs.push(performance.now() - releasedAt)
    isHeld = true
    await seconds(holdSeconds)
    isHeld = false
    releasedAt = performance.now()
  }
  await loop(group, load.seconds, (client) => contendedPair(client, hold))
  return { handover: [percentile(handoversMs, 0.5), 'ms'] }
}

/** Each caller runs pairs until the time is up, and completes its last one. Returns the latencies in ms. */
async function loop({ clients }: ClientGroup, forSeconds: number, pair: Pair): Promise<readonly number[]> {
  const latenciesMs: number[] = []
  let endAt = performance.now() + forSeconds * 1000
  const callers = clients.map(async (client) => {
    for (let turn = 0; turn === 0 || performance.now() < endAt; turn++) {
      const began = performance.now()
      await pair(client, turn)
      latenciesMs.push(performance.now() - began)
    }
  })
  // The first failure stops the other callers.
  await Promise.all(callers).finally(() => (endAt = 0))
  return latenciesMs
}

function contendedPair(client: LockingClient, whileHeld?: WhileHeld): Promise<void> {
  if (client.contendedPair === undefined) throw new Error('this system has no queue')
  return client.contendedPair(whileHeld)
}

export function percentilesOf(latenciesMs: readonly number[]): Figures {
  return { p50: [percentile(latenciesMs, 0.5), 'ms'], p99: [percentile(latenciesMs, 0.99), 'ms'] }
}
