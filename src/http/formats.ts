// Formats for texts whose rules cannot be a regular expression that every language understands. A schema names the
// format, and this file defines the check and its description for users. (Generated clients copy the patterns of the
// OpenAPI document into their code, and one that Python cannot read breaks all of it.)
import { isLockName, isPartOfName, isRunName, lockNameRule, runNameRule } from '../api/names.ts'

interface Format {
  readonly isMet: (text: string) => boolean
  readonly rule: string
}

/** The most entries on a page of a list. */
export const pageMax = 1000

export const formats = {
  'lock-name': { isMet: isLockName, rule: lockNameRule },
  'lock-name-prefix': { isMet: isPartOfName, rule: lockNameRule },
  'run-name': { isMet: isRunName, rule: runNameRule },
  label: {
    isMet: (text) => !/[\p{Cs}\ufeff]/u.test(text),
    rule: 'must not contain a byte order mark or half of a surrogate pair',
  },
  'page-limit': {
    isMet: (text) => /^[1-9]\d{0,3}$/.test(text) && Number(text) <= pageMax,
    rule: `must be 1 to ${pageMax}`,
  },
} as const satisfies Readonly<Record<string, Format>>

export type FormatName = keyof typeof formats

/** The rule of a format, in words. */
export function formatRule(name: unknown): string {
  return Object.entries(formats).find(([known]) => known === name)?.[1].rule ?? 'is not valid'
}
