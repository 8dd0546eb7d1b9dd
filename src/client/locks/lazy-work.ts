// Recognizes work that returns a generator or an observable. Such a result does nothing until it is consumed, which is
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

const warned = new Set<WorkMethod>()

/** Warns once for each method. It is no error, because the result may only replay what the work has already read. */
export function warnIfLazy(method: WorkMethod, name: string, result: unknown): void {
  if (typeof result !== 'object' || result === null || warned.has(method)) return
  const isGenerator = types.isGeneratorObject(result)
  if (!isGenerator && !isObservable(result)) return
  warned.add(method)
  const [kind, remedy] = isGenerator ? ['a generator', '`for await`'] : ['an observable', '`await lastValueFrom()`']
  process.emitWarning(
    `the work of ${method}() for ${name} returned ${kind}, which runs after the lock is released, or never. ` +
      `Consume it inside the work, for example with ${remedy}`,
    { type: 'HoldfastWarning', code: 'HOLDFAST_LAZY_RESULT' },
  )
}

/** Throws if scheduled work is a generator function. A schedule discards the result, so the body can never run. */
export function rejectGeneratorFunction(work: unknown, result: unknown): void {
  if (!types.isGeneratorObject(result)) return
  // Unlike `types.isGeneratorFunction`, the tag also identifies a bound method.
  if (Object.prototype.toString.call(work).endsWith('GeneratorFunction]'))
    throw invalid('work', 'is a generator function, whose body a schedule never runs. Pass an async function instead')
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
