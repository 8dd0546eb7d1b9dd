// The parts of a replica that only the Redis port uses. A node without that port has none of them. Its lock table still
// stores the keys that the clients of other nodes write.
import type { Index } from '../../base/ids.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { Host } from '../host/host.ts'
import { Pacer } from '../host/pacer.ts'
import type { Stalls } from '../host/stalls.ts'
import { Cutoffs } from './cutoffs.ts'
import { KeyWrites } from './key-writes.ts'
import { LogBarrier } from './log-barrier.ts'
import type { LogBarrierDeps } from './log-barrier.ts'

const rerunPace = { share: 1, sliceMs: 2, stepsMax: 1000 }

export interface RedisSupportDeps extends Omit<LogBarrierDeps, 'now'> {
  readonly host: Host
  readonly stalls: Stalls
  readonly table: LockState
  /** The index of the checkpoint that the table was loaded from. */
  readonly loadedAt: Index
}

export class RedisSupport {
  readonly cutoffs: Cutoffs
  readonly keyWrites: KeyWrites
  readonly logBarrier: LogBarrier
  /** Paces the key transactions that must run again. */
  readonly reruns: Pacer
  /** The same for those that extend a key, which must wait for no burst of others (L5). */
  readonly renewalReruns: Pacer

  constructor(deps: RedisSupportDeps) {
    const { host, stalls, table, loadedAt } = deps
    this.cutoffs = new Cutoffs(stalls)
    this.keyWrites = new KeyWrites(table, loadedAt)
    this.logBarrier = new LogBarrier({ ...deps, now: () => host.now() })
    this.reruns = new Pacer(host, rerunPace)
    this.renewalReruns = new Pacer(host, rerunPace)
  }
}
