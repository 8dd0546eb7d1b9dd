// Rejects work that returns a generator or an observable. Such a result does nothing until it is consumed, which is
// after the release of the lock, or never.
//
// A result can be anything, including a mock that has every property or rejects unknown ones. These checks therefore
// run none of its getters or proxy traps.
import { types } from 'node:util'
import { invalid } from '../shared/errors.ts'

/** The public methods that take work. */
export type WorkMethod =
  | 'withLock'
  | 'tryWithLock'
  | 'withLocks'
  | 'session.withLock'
  | 'once'
  | 'schedule'
  | 'lead'
  | 'partitions'

/** Throws `invalid_option`, so that the work counts as failed. */
export function rejectLazyResult(method: WorkMethod, name: string, result: unknown): void {
  if (typeof result !== 'object' || result === null) return
  const isGenerator = types.isGeneratorObject(result)
  if (!isGenerator && !isObservable(result)) return
  const [kind, remedy] = isGenerator ? ['a generator', '`for await`'] : ['an observable', '`await lastValueFrom()`']
  throw invalid(
    'work',
    `the work of ${method}() for ${name} returned ${kind}, which would run after the lock is released, or never. ` +
      `Consume it inside an async function, for example with ${remedy}, and return an array if you need its items`,
  )
}

/** RxJS and similar libraries mark an observable with `Symbol.observable` if a polyfill defines it, or else with a string. */
function isObservable(value: object): boolean {
  const symbol: unknown = Reflect.get(Symbol, 'observable')
  const isMarked = hasMethod(value, '@@observable') || (typeof symbol === 'symbol' && hasMethod(value, symbol))
  return isMarked && hasMethod(value, 'subscribe')
}

function hasMethod(value: object | null, key: PropertyKey): boolean {
  if (value === null || types.isProxy(value)) return false
  const property = Object.getOwnPropertyDescriptor(value, key)
  return property === undefined ? hasMethod(Reflect.getPrototypeOf(value), key) : typeof property.value === 'function'
}
