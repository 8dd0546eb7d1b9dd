// Orders the transactions of one identity on one node that write the same key. Only one of them could commit, so the
// others wait here instead of filling the log with conflicts. A transaction joins the queues of all its keys at once,
// which rules out deadlocks and keeps a transaction on many keys from losing to a stream of smaller ones.
import type { LockName } from '../../base/ids.ts'
import { TransientMap } from '../../base/transient.ts'

export interface Writer {
  /** The keys in whose queues the writer is. Only `IdentityQueues` changes this. */
  queuedFor: readonly LockName[]
  /** Called when a waiting writer has become the first in all its queues. It must not call `IdentityQueues`. */
  wake(): void
}

export const noKeys: readonly LockName[] = []

/** Each identity has its own queues, so that its calls never wait for those of another. */
export class KeyQueues<W extends Writer> {
  readonly #byIdentity = new Map<string | null, IdentityQueues<W>>()

  of(identity: string | null): IdentityQueues<W> {
    return this.#byIdentity.getOrInsertComputed(identity, () => new IdentityQueues())
  }
}

export class IdentityQueues<W extends Writer> {
  readonly #queues = new TransientMap<LockName, W[]>()
  readonly #waiting = new Set<W>()

  get waiting(): number {
    return this.#waiting.size
  }

  /** Whether a new writer of these keys would have to wait. */
  isBusy(names: readonly LockName[]): boolean {
    return names.some((name) => this.#queues.get(name) !== undefined)
  }

  /** Returns true if the writer may write these keys now. It keeps its positions unless it needs another key. */
  join(writer: W, names: readonly LockName[]): boolean {
    if (!names.every((name) => writer.queuedFor.includes(name))) {
      this.leave(writer)
      writer.queuedFor = names
      for (const name of names) if (this.#queues.get(name)?.push(writer) === undefined) this.#queues.set(name, [writer])
    }
    if (this.#isFirst(writer)) return true
    this.#waiting.add(writer)
    return false
  }

  leave(writer: W): void {
    const names = writer.queuedFor
    writer.queuedFor = noKeys
    this.#waiting.delete(writer)
    for (const name of names) {
      const queue = this.#queues.get(name) ?? []
      queue.splice(queue.indexOf(writer), 1)
      const [next] = queue
      if (next === undefined) this.#queues.delete(name)
      else if (this.#isFirst(next) && this.#waiting.delete(next)) next.wake()
    }
  }

  /** The writers that wait for one of this writer's keys. */
  waitersBehind(writer: W): ReadonlySet<W> {
    const queued = writer.queuedFor.flatMap((name) => this.#queues.get(name) ?? [])
    return new Set(queued.filter((other) => this.#waiting.has(other)))
  }

  #isFirst(writer: W): boolean {
    return writer.queuedFor.every((name) => this.#queues.get(name)?.[0] === writer)
  }
}
