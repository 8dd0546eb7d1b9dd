import { inspect } from 'node:util'
import { HoldfastError } from './errors.ts'

const formattedMax = 60

export function invalid(option: string, rule: string, cause?: unknown): HoldfastError {
  return new HoldfastError('invalid_option', `${option}: ${rule}`, cause === undefined ? {} : { cause })
}

/** The error for an invalid argument: "`option`: must be `rule`, not `given`". The rule should state the unit. */
export function mustBe(option: string, rule: string, given: unknown): HoldfastError {
  return invalid(option, `must be ${rule}, not ${formatValue(given)}`)
}

function formatValue(given: unknown): string {
  const text = inspect(given, { depth: 0, breakLength: Infinity, maxStringLength: formattedMax })
  return text.length > formattedMax ? `${text.slice(0, formattedMax)}..` : text
}
