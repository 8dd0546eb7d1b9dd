// Draws the parameters of one multiplexed-connection simulation from its seed.
import type { OnLost } from '../../../../src/client/types/locks.ts'
import type { Random } from '../../../support/random.ts'
import { callsFaultKinds, leaseFaultKinds } from './faults.ts'
import type { CallsFault } from './faults.ts'
import type { ProxyBehavior, StreamOptions } from './connection.ts'
import { clientMethods } from './methods.ts'
import type { ClientMethod } from './methods.ts'

export interface CallsScenario {
  readonly clients: number
  /** The number of concurrent tasks per client. */
  readonly tasks: number
  readonly locks: readonly string[]
  readonly methods: readonly ClientMethod[]
  readonly lateResponseChance: number
  /** The fraction of clients that do not multiplex their calls. */
  readonly unmultiplexedShare: number
  readonly proxies: readonly ProxyBehavior[]
  readonly style: StreamOptions
  readonly breaksAtGrant: number
  readonly faults: readonly CallsFault[]
  readonly faultPauseMs: number
  readonly faultMs: number
  readonly faultsMs: number
  readonly ttlMaxMs: number
  readonly holdsMs: readonly number[]
  readonly renewalDelaysMs: readonly number[]
  readonly onLost: readonly OnLost[]
  /** Whether the clients' clocks drift, and count suspended time. */
  readonly hasRealClocks: boolean
  /** Whether programs watch locks, and keep each session open until it is empty. */
  readonly isLongLived: boolean
}

/** Of eight seeds, two are about leases, two about late responses, one about outages, and three about connections. */
export function drawCallsScenario(seed: number, random: Random): CallsScenario {
  const scenario = drawConnections(random)
  if (seed % 8 === 2) return { ...scenario, ...drawOutages(random) }
  if (seed % 4 === 3) return { ...scenario, ...drawLateResponses(random) }
  return seed % 4 === 0 ? { ...scenario, ...drawLeases(random) } : scenario
}

/** Clients hold few locks for longer than their TTL, and most faults hit the clients. */
function drawLeases(random: Random): Partial<CallsScenario> {
  return {
    clients: random.whole(3, 5),
    tasks: 2,
    locks: Array.from({ length: random.whole(2, 5) }, (_, number) => `lock ${number}`),
    breaksAtGrant: 0,
    faults: [...leaseFaultKinds, ...leaseFaultKinds, ...callsFaultKinds.filter(() => random.chance(0.5))],
    faultPauseMs: 900,
    faultMs: 5000,
    faultsMs: 12_000,
    holdsMs: [300, 6000, 6000],
    renewalDelaysMs: [0, 100, 1000, 2000],
    onLost: ['abort', 'abort', 'exit', 'kill'],
    hasRealClocks: true,
  }
}

/** Most calls get their locks, and other faults are rare. A TTL is shorter than the time after which a client retries. */
function drawLateResponses(random: Random): Partial<CallsScenario> {
  return {
    tasks: 8,
    locks: Array.from({ length: 100 }, (_, number) => `lock ${number}`),
    // A worker makes many calls for each grant.
    methods: clientMethods.filter((method) => method !== 'partitions' || random.chance(0.3)),
    lateResponseChance: random.pick([0.3, 0.5]),
    ttlMaxMs: 1500,
    proxies: ['transparent'],
    style: { delayMs: 1, pieceBytes: 100_000, windowBytes: 100_000 },
    breaksAtGrant: 0,
    faultPauseMs: 4000,
    faultsMs: 8000,
    holdsMs: [10, 10, 500],
  }
}

/** Sessions and watches outlive outages that are longer than the timeout of a call. */
function drawOutages(random: Random): Partial<CallsScenario> {
  return {
    clients: 3,
    tasks: 3,
    locks: Array.from({ length: random.whole(2, 6) }, (_, number) => `lock ${number}`),
    methods: ['session', 'session', random.pick(clientMethods)],
    faults: ['cutMain', 'breakAll', 'breakAll', 'break', 'break', 'handOver', random.pick(callsFaultKinds)],
    faultPauseMs: 500,
    faultMs: 12_000,
    faultsMs: 18_000,
    holdsMs: [50, 500],
    isLongLived: true,
  }
}

function drawConnections(random: Random): CallsScenario {
  return {
    clients: random.whole(2, 3),
    tasks: random.pick([1, 2, 2, 4, 10]),
    locks: Array.from({ length: random.pick([1, 3, 3, 8, 20]) }, (_, number) => `lock ${number}`),
    unmultiplexedShare: random.pick([0, 0.3]),
    proxies: random.pick([['transparent'], ['transparent'], ['transparent', 'drops', 'refuses', 'keepsBack']]),
    style: {
      delayMs: random.pick([0, 1, 5, 30]),
      pieceBytes: random.pick([20, 100, 1000, 100_000]),
      windowBytes: random.pick([500, 10_000, 100_000]),
    },
    breaksAtGrant: random.pick([0, 0.02, 0.2]),
    faults: random.chance(0.6) ? callsFaultKinds : ['break', ...callsFaultKinds.filter(() => random.chance(0.3))],
    faultPauseMs: random.pick([50, 200, 600]),
    faultMs: random.pick([50, 500, 3000]),
    faultsMs: random.pick([1500, 3000, 6000]),
    ttlMaxMs: 6000,
    holdsMs: [1, 10, 50, 1500],
    renewalDelaysMs: [0],
    onLost: ['abort'],
    hasRealClocks: false,
    isLongLived: false,
    methods: Array.from({ length: random.pick([2, 4, 12]) }, () =>
      random.pick(random.chance(0.2) ? ['session'] : clientMethods),
    ),
    lateResponseChance: random.pick([0, 0.05, 0.3]),
  }
}
