// A closing client never releases a lock that was acquired by hand, so a test that keeps one until its end must do that.
import type { Lock } from '../../../src/client/index.ts'

/** Releases the lock as soon as its holder is told to stop, and returns it. */
export function releaseOnAbort<Held extends Pick<Lock, 'signal' | typeof Symbol.asyncDispose>>(held: Held): Held {
  held.signal.addEventListener('abort', () => void Promise.resolve(held[Symbol.asyncDispose]()).catch(() => {}))
  return held
}
