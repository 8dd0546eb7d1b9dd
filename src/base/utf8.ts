// Decodes the text that people give to Holdfast. Invalid bytes are never replaced, because that would change a name or a
// secret silently.
import { TextDecoder } from 'node:util'

/** Follows the name of a file in an error. */
export const notUtf8 = 'is not valid UTF-8: save it as UTF-8 text, not as UTF-16, Latin-1 or a binary format'

const decoder = new TextDecoder('utf-8', { fatal: true })

/** Drops a byte order mark at the start. Returns null unless the bytes are UTF-8 without NUL, which UTF-16 has. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  if (bytes.includes(0)) return null
  try {
    return decoder.decode(bytes)
  } catch {
    return null
  }
}
