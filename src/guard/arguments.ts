// Validates the guards' arguments before any write. In plain JavaScript, a misspelled option or a missing value would
// otherwise go unnoticed until data was lost.
import { GuardError } from './errors.ts'

/**
 * Options that the guards ignore. They appear when a caller spreads a lock, or the result of `fencingOf`, into the
 * options.
 */
const ignoredLockFields = [
  'resource',
  'token',
  'confirm',
  'what',
  'name',
  'sequence',
  'ttlMs',
  'minHoldMs',
  'mode',
  'fence',
]

/**
 * Checks the options of a guard that takes a fence plus the options in `own`. Throws `invalid_option`, also for a
 * shared lock or a semaphore permit, which cannot protect a write.
 */
export function checkFenceOptions(options: unknown, own: readonly string[]): void {
  checkOptions(options, own, ignoredLockFields)
  const { mode = 'exclusive' } = Object(options)
  if (mode !== 'exclusive')
    throw invalidOption(
      'mode',
      'must be `exclusive` (to read under a shared lock, pass the token from `readingToken`)',
      mode,
    )
}

/** Throws `invalid_option` if `options` is not an object or has an unknown option. */
export function checkOptions(options: unknown, own: readonly string[], ignored: readonly string[] = []): void {
  if (typeof options !== 'object' || options === null) throw invalidOption('options', 'must be an object', options)
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || own.includes(name) || ignored.includes(name)) continue
    const suggestion = own.find((one) => one.toLowerCase().startsWith(name.toLowerCase()))
    const hint = suggestion === undefined ? '' : `; did you mean ${suggestion}?`
    throw new GuardError('invalid_option', `${quoted(name)}: there is no such option${hint}`)
  }
}

/** Throws `invalid_option` unless the object has these methods. */
export function checkMethods(name: string, value: unknown, methods: readonly string[]): void {
  if (methods.every((method) => hasMethod(value, method))) return
  throw invalidOption(name, `must have the method ${methods.join(' and ')}`, value)
}

export function hasMethod(value: unknown, method: string): boolean {
  return value !== null && value !== undefined && typeof Object(value)[method] === 'function'
}

export function invalidOption(name: string, rule: string, value: unknown): GuardError {
  return new GuardError('invalid_option', `${name}: ${rule}, not ${describeValue(value)}`)
}

/** Describes any value in one line, for an error message. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return `the string ${quoted(value)}`
  if (Array.isArray(value)) return 'an array'
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)
  const name: unknown = value.constructor?.name
  return typeof name === 'string' && name !== '' && name !== 'Object' ? `an object of class ${name}` : 'an object'
}

/** Quotes the text, escapes its control characters and truncates it to 80 characters. */
function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}…` : text)
}
