// Formats durations, timestamps, sizes and numbers for display.

const second = 1000
const minute = 60_000
const hour = 3_600_000
const day = 86_400_000

/**
 * Formats a duration, with a second unit where it is significant, as in "2 min 5 s". It never wraps.
 * @param {number} ms
 */
export function duration(ms) {
  return durationWithSpaces(ms).replaceAll(' ', '\u00a0')
}

/** Formats a lower bound. @param {number} ms */
export function atLeast(ms) {
  return `at least ${ms < second ? '0\u00a0s' : duration(ms)}`
}

/** Formats an upper bound, which must not be rounded down. @param {number} ms */
export function durationAtMost(ms) {
  const unit = smallestUnit(ms)
  return duration(Math.ceil(ms / unit) * unit)
}

/** The smallest unit that `duration` shows. @param {number} ms */
function smallestUnit(ms) {
  if (ms < 10 * minute) return second
  if (ms < day) return minute
  return ms < 10 * day ? hour : day
}

/** @param {number} ms */
function durationWithSpaces(ms) {
  if (ms < second) return 'under 1 s'
  if (ms < minute) return `${Math.floor(ms / second)} s`
  if (ms < 10 * minute) return twoUnits(ms, minute, 'min', second, 's')
  if (ms < hour) return `${Math.floor(ms / minute)} min`
  if (ms < day) return twoUnits(ms, hour, 'h', minute, 'min')
  return ms < 10 * day ? twoUnits(ms, day, 'd', hour, 'h') : `${number(Math.floor(ms / day))} d`
}

/**
 * @param {number} ms
 * @param {number} large
 * @param {string} largeName
 * @param {number} small
 * @param {string} smallName
 */
function twoUnits(ms, large, largeName, small, smallName) {
  const rest = Math.floor((ms % large) / small)
  return `${Math.floor(ms / large)} ${largeName}${rest === 0 ? '' : ` ${rest} ${smallName}`}`
}

const numbers = new Intl.NumberFormat('en')

/** @param {number} value */
export function number(value) {
  return numbers.format(value)
}

/**
 * @param {number} value
 * @param {string} one
 * @param {string} [many]
 */
export function pluralize(value, one, many = `${one}s`) {
  return `${number(value)} ${value === 1 ? one : many}`
}

/** @param {number} bytes */
export function size(bytes) {
  if (bytes < 2 ** 20) return `${Math.ceil(bytes / 2 ** 10)} KiB`
  return bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`
}

const timestamps = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'long' })

/**
 * Formats an absolute local time. A relative time would depend on the browser's clock.
 * @param {string} time RFC 3339
 */
export function timestamp(time) {
  return timestamps.format(new Date(time))
}

/**
 * Makes a sentence of the `detail` of an API error. A detail may start with a name, so it cannot be capitalized.
 * @param {string} opening
 * @param {string} detail
 */
export function sentence(opening, detail) {
  return `${opening}: ${detail.replace(/^nothing was \w+: /, '').replace(/\.$/, '')}.`
}

/** The hover text of a time that is measured by the cluster's clock. */
export const minimumHint = 'At least this long: time without a leader is not counted'
