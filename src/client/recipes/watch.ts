// Implements `watch` and `observe` as async generators. A generator subscribes on its first iteration, and ends when
// the loop is left, its signal aborts, or the client is closed.
import { checkCall, checkOptions } from '../settings/option-table.ts'
import type { ClientContext } from '../leases/context.ts'
import type { Holder } from '../types/status.ts'
import { checkLockName, checkPrefix } from '../settings/options.ts'
import { listenTo, Stopper } from '../runtime/stop-signal.ts'
import type { StopSignal } from '../runtime/stop-signal.ts'
import type { LeaderInfo } from '../types/locks.ts'
import { StreamReader } from '../calls/stream-reader.ts'
import type { StreamReaderOptions } from '../calls/stream-reader.ts'
import { firstHolders } from './first-holders.ts'
import type { ObserveOptions, WatchTarget, WatchEvent, WatchOptions } from '../types/events.ts'

/** Throws `invalid_option` or `closed`. */
export function watch(
  context: ClientContext,
  watched: WatchTarget,
  options: WatchOptions,
): AsyncGenerator<WatchEvent, void> {
  checkWatched(watched)
  checkOptions('watch', options)
  context.scope.throwIfEnded()
  const { after, state } = options
  return whileWanted(context, options, async function* (signal) {
    for await (const batch of subscribe(context, { watched, after, state, signal })) yield* batch
  })
}

/** Throws `invalid_option` or `closed`. */
export function observe(
  context: ClientContext,
  name: string,
  options: ObserveOptions,
): AsyncGenerator<LeaderInfo | null, void> {
  checkCall('observe', name, options)
  context.scope.throwIfEnded()
  return whileWanted(context, options, async function* (signal) {
    let wasVacant = false
    for await (const { holder } of firstHolders(subscribe(context, { watched: name, signal }))) {
      const leader = leaderOf(holder)
      if (leader !== null || !wasVacant) yield leader
      wasVacant = leader === null
    }
  })
}

/** Subscribes to events, and reports a rejected key to `onTrouble`. */
export function subscribe(context: ClientContext, options: StreamReaderOptions): StreamReader {
  return new StreamReader(context, {
    ...options,
    onKeyRejected: (error) =>
      context.options.onTrouble(
        error === null
          ? { kind: 'recovered', message: 'the cluster accepts the key again' }
          : {
              kind: 'unreachable',
              message: `a watch is waiting for a valid key in the key file or headers file: ${error.message}`,
            },
      ),
  })
}

/** Converts a holder to a leader. There is no leader while the lock is free or in cooldown. */
export function leaderOf(holder: Holder | null): LeaderInfo | null {
  if (holder === null || holder.mode === 'resting') return null
  return { token: holder.token, owner: holder.owner, value: holder.metadata?.['value'] ?? null }
}

/**
 * Runs a generator in the client's scope, as a call that ends at once on cancellation even if the loop body is busy.
 */
async function* whileWanted<Item>(
  { scope }: ClientContext,
  { signal: caller }: ObserveOptions,
  itemsUntil: (signal: StopSignal) => AsyncIterable<Item>,
): AsyncGenerator<Item, void> {
  if (scope.hasEnded || caller?.aborted === true) return
  const stopper = new Stopper()
  const asCall = scope.run(caller, (signal) => {
    listenTo(signal, () => stopper.stop())
    return new Promise<void>((resolve) => listenTo(stopper, resolve))
  })
  try {
    for await (const item of itemsUntil(stopper)) {
      if (stopper.aborted) return
      yield item
    }
  } finally {
    stopper.stop()
    await asCall
  }
}

/** Throws `invalid_option`. */
export function checkWatched(watched: unknown): void {
  if (typeof watched !== 'object' || watched === null) checkLockName(watched)
  else checkPrefix('prefix' in watched ? watched.prefix : undefined)
}
