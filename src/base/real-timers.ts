// Timers and a clock that keep running while a test framework fakes the global ones. Leases expire on the cluster's time,
// and the renewal thread cannot see the fakes, so the client and the testing kit must never use them.
import * as timers from 'node:timers'
import { runInThisContext } from 'node:vm'

export const setTimeout = unfaked(timers, 'setTimeout')
export const clearTimeout = unfaked(timers, 'clearTimeout')
export const setInterval = unfaked(timers, 'setInterval')
export const clearInterval = unfaked(timers, 'clearInterval')
export const setImmediate = unfaked(timers, 'setImmediate')
export const queueMicrotask = unfaked(globalThis, 'queueMicrotask')
export const nextTick = unfaked(process, 'nextTick')
const hrtime = unfaked(process, 'hrtime')

/** CLOCK_MONOTONIC in milliseconds. On Node.js, it is the same for all threads and processes of a machine. */
export function monotonicMs(): number {
  const time = hrtime()
  return time[0] * 1e3 + time[1] / 1e6
}

/** Whether the function is a fake of Vitest, Jest or Sinon. All three use the package `@sinonjs/fake-timers`. */
function isFaked<Name extends string>(owner: Record<Name, object>, name: Name): boolean {
  return 'clock' in owner[name]
}

/** Whether the function is a fake whose callbacks run only when the test advances its clock. */
export function isFrozen<Name extends string>(owner: Record<Name, object>, name: Name): boolean {
  if (!isFaked(owner, name)) return false
  const fake: object = owner[name]
  const { tickMode, attachedInterval } = Reflect.get(fake, 'clock')
  // Older versions of the package, such as the one in Jest 29, have no tick modes.
  return tickMode === undefined ? attachedInterval === undefined : tickMode.mode === 'manual'
}

/** Throws if Node.js itself uses a fake `process.nextTick`, because no socket works then. */
export function assertSocketsWork(): void {
  // Jest only fakes a copy of `process` in its sandbox.
  if (isFaked(process, 'nextTick') && isFaked(runInThisContext('process'), 'nextTick'))
    throw new Error('Holdfast cannot work while fake timers replace process.nextTick; leave nextTick out of `toFake`')
}

/** Returns the original function, even if the fakes were installed before this module was loaded. */
function unfaked<Name extends string, Owner extends Record<Name, object>>(owner: Owner, name: Name): Owner[Name] {
  const timer: object = owner[name]
  return Reflect.get(timer, 'clock')?.[`_${name}`] ?? owner[name]
}
