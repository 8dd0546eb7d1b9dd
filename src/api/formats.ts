// String formats whose rules are not a portable regular expression, such as those for lock names. A schema names the
// format, and this file defines the check and its description. Generated clients copy the patterns of the OpenAPI
// document into their code, so a single pattern that Python cannot compile would break the whole client.
import { limits } from './limits.ts'

const bytesMax = 512

export const lockNameLimits = `1 to ${bytesMax} bytes of UTF-8 without control characters or byte order marks, other than "." and ".."`

const lockNameRule = `must be ${lockNameLimits}`

/** Lock names are compared byte by byte, without Unicode normalization. */
export function isLockName(text: string): boolean {
  // Clients and proxies resolve `.` and `..` in paths, so locks with these names could not be reached reliably.
  return text !== '' && text !== '.' && text !== '..' && isPartOfName(text)
}

const runBytesMax = 128

const runNameRule = `must be 1 to ${runBytesMax} bytes of UTF-8 without control characters or byte order marks, and without white space at either end`

/** Invisible white space at either end would turn one run into two. */
function isRunName(text: string): boolean {
  return text !== '' && text === text.trim() && Buffer.byteLength(text) <= runBytesMax && isPartOfName(text)
}

/** Whether a valid lock name can begin with `text`, which may be empty. */
export function isPartOfName(text: string): boolean {
  // Nearly every name is plain ASCII, with one byte per character.
  if (text.length <= bytesMax && /^[\x20-\x7e]*$/.test(text)) return true
  // UTF-8 needs at most three bytes per UTF-16 unit.
  if (text.length * 3 > bytesMax && Buffer.byteLength(text) > bytesMax) return false
  // A byte order mark at the start does not survive decoding (codec/msgpack.ts): after a restart it would be another
  // lock.
  return !/[\p{Cc}\p{Cs}\ufeff]/u.test(text)
}

interface Format {
  readonly isMet: (text: string) => boolean
  readonly rule: string
}

export const formats = {
  'lock-name': { isMet: isLockName, rule: lockNameRule },
  'lock-name-prefix': { isMet: isPartOfName, rule: lockNameRule },
  'run-name': { isMet: isRunName, rule: runNameRule },
  label: {
    isMet: (text) => !/[\p{Cs}\ufeff]/u.test(text),
    rule: 'must not contain a byte order mark or half of a surrogate pair',
  },
  timestamp: {
    isMet: (text) =>
      /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/.test(text) && Date.parse(text) >= 0,
    rule: 'must be a date and time with an offset, such as 2027-01-31T02:30:00Z',
  },
  'page-limit': {
    isMet: (text) => /^[1-9]\d{0,3}$/.test(text) && Number(text) <= limits.pageMax,
    rule: `must be 1 to ${limits.pageMax}`,
  },
} as const satisfies Readonly<Record<string, Format>>

export type FormatName = keyof typeof formats

/** The description of a format, for error messages. */
export function formatRule(name: unknown): string {
  return Object.entries(formats).find(([known]) => known === name)?.[1].rule ?? 'is not valid'
}
