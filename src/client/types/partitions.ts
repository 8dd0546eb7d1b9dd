// The public types of `partitions`. The conventions in locks.ts apply here too.
import type { ClientLock, SessionOptions } from './locks.ts'

/** The partitions of a group: a count, which stands for the numbers from 0 to count - 1, or a list of names. */
export type PartitionList = number | readonly string[]

/** One partition of a list: a number if the list is a count, and otherwise one of its names. */
export type PartitionOf<List extends PartitionList> = List extends readonly (infer Name)[] ? Name : number

/**
 * The work on one partition, which should run until `signal` aborts. The partition is handed over only after the work
 * has returned. Work that returns or throws earlier is restarted after a delay, and its `signal` aborts.
 */
export type PartitionWork<Id = number | string> = (held: {
  readonly partition: Id
  readonly lock: ClientLock
  readonly token: number
  readonly signal: AbortSignal
}) => unknown

/** The options of `partitions`. `maxHoldMs` and `lockDelayMs` apply to the lock of each partition. */
export interface PartitionOptions<Id = number | string> extends Omit<
  SessionOptions,
  'name' | 'metadata' | 'timeoutMs'
> {
  /** The most partitions that this worker takes. Workers may have different maximums. Default: no limit. */
  readonly maxPartitions?: number | undefined
  /**
   * The delay before work is restarted. It doubles with each consecutive failure, up to 32 times. From the third
   * failure on, another worker takes the partition if one has room. Default: 1000.
   */
  readonly retryMs?: number | undefined
  /**
   * Work that has run for this long counts as healthy, so its next failure is the first in a row. Set it above the
   * longest timeout after which the work fails. Default: 180,000, or 32 times `retryMs` if that is more.
   */
  readonly healthyAfterMs?: number | undefined
  /** Stops the worker when it aborts, like `stop`. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when the work throws, and as soon as a lock is lost, even if its work is still running. `partition` is null
   * if the error concerns the whole worker, such as a lost session or a missing permission. The worker continues unless
   * no retry can succeed, as after `invalid_request`. Default: a process warning.
   */
  readonly onError?: ((error: unknown, partition: Id | null) => void) | undefined
}

/** A worker in a partition group. It keeps the process alive until it is stopped or its client is closed. */
export interface PartitionWorker<Id = number | string> extends AsyncDisposable {
  /** The name of the group. */
  readonly name: string
  /** The partitions whose locks this worker holds now, in the order of its list. */
  readonly partitions: readonly Id[]
  /**
   * Replaces this worker's list, and stops the work on partitions that are no longer in it. Give every worker the new
   * list: a partition runs while any worker has it. Throws `invalid_option`, and then keeps the old list.
   */
  setPartitions(partitions: Id extends number ? number : readonly string[]): void
  /**
   * Leaves the group, and hands over each partition as soon as its work has returned. Resolves when all work has
   * returned, so the work itself must not await it. It never rejects: a lock that cannot be released expires.
   */
  stop(): Promise<void>
}
