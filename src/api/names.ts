// Lock names as they come out of a path: 1-512 bytes of UTF-8, compared byte by byte without any normalisation.

import { InvalidRequest } from '../http/problem.ts'

const bytesMax = 512

export const lockNameRule = `must be 1 to ${bytesMax} bytes of UTF-8 without control characters or byte order marks, percent-encoded (a slash as %2F), and not "." or ".."`

/** Whether `text` is a valid lock name. */
export function isLockName(text: string): boolean {
  // Clients and proxies resolve `.` and `..` in paths, so locks with these names could not be reached reliably.
  return text !== '' && text !== '.' && text !== '..' && isPartOfName(text)
}

const runBytesMax = 128

export const runNameRule = `must be 1 to ${runBytesMax} bytes of UTF-8 without control characters or byte order marks, and without white space at either end`

/** White space that nobody sees would make two runs of one. */
export function isRunName(text: string): boolean {
  return text !== '' && text === text.trim() && Buffer.byteLength(text) <= runBytesMax && isPartOfName(text)
}

/** Whether a valid lock name can begin with `text`, which may be empty. */
export function isPartOfName(text: string): boolean {
  // Nearly every name is plain ASCII, with one byte per character.
  if (text.length <= bytesMax && /^[\x20-\x7e]*$/.test(text)) return true
  // UTF-8 needs at most three bytes per UTF-16 unit.
  if (text.length * 3 > bytesMax && Buffer.byteLength(text) > bytesMax) return false
  // A byte order mark at the start does not survive decoding (codec/packr.ts): after a restart it would be another
  // lock.
  return !/[\p{Cc}\p{Cs}\ufeff]/u.test(text)
}

/**
 * Throws InvalidRequest if the query of `url` is not percent-encoded UTF-8. The parser would take invalid encodings
 * literally, and list names that begin with a percent sign.
 */
export function checkQueryEncoding(url: string): void {
  const start = url.indexOf('?')
  if (start === -1 || !url.includes('%', start)) return
  try {
    decodeURIComponent(url.slice(start))
  } catch {
    throw new InvalidRequest('query', 'is not percent-encoded UTF-8')
  }
}
