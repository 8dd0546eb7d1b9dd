// Rejects work that returns a generator, an iterator helper or an observable. Such a result does nothing until it is
// consumed, which is after the release of the lock, or never.
//
// A result can be anything, including a mock that has every property or rejects unknown ones. These checks therefore
// run none of its getters or proxy traps.
import { types } from 'node:util'
import { invalid } from '../types/errors.ts'

/** The public methods that take work. */
export type WorkMethod =
  | 'withLock'
  | 'tryWithLock'
  | 'withLocks'
  | 'session.withLock'
  | 'once'
  | 'schedule'
  | 'lead'
  | 'runInSession'
  | 'partitions'

/** Throws `invalid_option`, so that the work counts as failed. */
export function rejectLazyResult(method: WorkMethod, name: string, result: unknown): void {
  if (typeof result !== 'object' || result === null) return
  const lazy = describeLazy(result)
  if (lazy === null) return
  const { kind, remedy } = lazy
  throw invalid(
    'work',
    `the work of ${method}() for ${name} returned ${kind}, which would run after the lock is released, or never. ` +
      `Consume it inside an async function, for example with ${remedy}, and return an array if you need its items`,
  )
}

function describeLazy(value: object): { readonly kind: string; readonly remedy: string } | null {
  if (types.isGeneratorObject(value)) return { kind: 'a generator', remedy: '`for await`' }
  // Methods such as `map` and `filter` of an iterator return such a helper.
  if (dataOf(value, Symbol.toStringTag) === 'Iterator Helper') return { kind: 'a lazy iterator', remedy: '`toArray()`' }
  return isObservable(value) ? { kind: 'an observable', remedy: '`await lastValueFrom()`' } : null
}

/** RxJS and similar libraries mark an observable with `Symbol.observable` if a polyfill defines it, or else with a string. */
function isObservable(value: object): boolean {
  const symbol: unknown = Reflect.get(Symbol, 'observable')
  const isMarked = hasMethod(value, '@@observable') || (typeof symbol === 'symbol' && hasMethod(value, symbol))
  return isMarked && hasMethod(value, 'subscribe')
}

function hasMethod(value: object, key: PropertyKey): boolean {
  return typeof dataOf(value, key) === 'function'
}

/** Reads an own or inherited data property. */
function dataOf(value: object | null, key: PropertyKey): unknown {
  if (value === null || types.isProxy(value)) return undefined
  const property = Object.getOwnPropertyDescriptor(value, key)
  return property === undefined ? dataOf(Reflect.getPrototypeOf(value), key) : property.value
}
