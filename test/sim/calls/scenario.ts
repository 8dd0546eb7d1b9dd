// Draws the parameters of one multiplexed-connection simulation from its seed.
import type { Random } from '../engine/random.ts'
import { callsFaultKinds } from './faults.ts'
import type { CallsFault } from './faults.ts'
import type { ProxyBehavior, StreamOptions } from './connection.ts'

export interface CallsScenario {
  readonly clients: number
  /** The number of concurrent tasks per client. */
  readonly tasks: number
  readonly locks: readonly string[]
  /** The fraction of clients that do not multiplex their calls. */
  readonly unmultiplexedShare: number
  readonly proxies: readonly ProxyBehavior[]
  readonly style: StreamOptions
  readonly breaksAtGrant: number
  readonly faults: readonly CallsFault[]
  readonly faultPauseMs: number
  readonly faultMs: number
  readonly faultsMs: number
}

export function drawCallsScenario(random: Random): CallsScenario {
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
  }
}
