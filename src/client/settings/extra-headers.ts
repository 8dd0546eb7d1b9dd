// Validates the extra headers that a client sends for a gateway. Their values are secrets, so no error contains one. An
// invalid name is not quoted either, because it may be a misplaced value.
import { invalid } from '../types/errors.ts'

/** The names are in lower case. */
export type ExtraHeaders = Readonly<Record<string, string>>

const token = /^[\w!#$%&'*+.^`|~-]+$/
const ownNames = /^(?:host|content-(?:length|type)|connection|upgrade|(?:transfer|accept)-encoding|holdfast-.*)$/

/** Parses lines of the form `Name: value`. `setting` names their source in errors. Throws `invalid_option`. */
export function parseHeaderLines(setting: string, lines: readonly string[]): ExtraHeaders {
  const pairs = lines.map((line): [string, string] => {
    const colon = line.indexOf(':')
    if (colon === -1) throw invalid(setting, "must give each header as 'Name: value'")
    return [line.slice(0, colon), line.slice(colon + 1).trimStart()]
  })
  return checkPairs(setting, pairs)
}

/** Parses a file or a variable, in which empty lines and lines that start with `#` are ignored. */
export function parseHeaderText(setting: string, text: string): ExtraHeaders {
  const lines = text.split(/[\r\n]/).map((line) => line.trim())
  const headerLines = lines.filter((line) => line !== '' && !line.startsWith('#'))
  return parseHeaderLines(setting, headerLines)
}

/** Throws `invalid_option`. */
export function checkHeadersOption(option: unknown): ExtraHeaders {
  // A Map or a Headers object has no entries of its own, and would silently send nothing.
  if (typeof option !== 'object' || option === null || Symbol.iterator in option)
    throw invalid('headers', 'must be a plain object with a string for each name')
  return checkPairs('headers', Object.entries(option))
}

function checkPairs(setting: string, pairs: readonly (readonly [string, unknown])[]): ExtraHeaders {
  const headers = new Map<string, string>()
  for (const [name, value] of pairs) {
    const lowerCase = name.toLowerCase()
    if (!token.test(name)) throw invalid(setting, 'a name must be an HTTP token, such as X-Gateway-Key')
    if (ownNames.test(lowerCase)) throw invalid(setting, `the client sets ${name} itself`)
    if (typeof value !== 'string' || !/^[ -~]*$/.test(value))
      throw invalid(setting, `the value of ${name} must be an ASCII string without control characters`)
    if (headers.has(lowerCase)) throw invalid(setting, `${name} is given twice`)
    headers.set(lowerCase, value.trim())
  }
  return Object.fromEntries(headers)
}
