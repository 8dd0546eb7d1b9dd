// Decodes the text that people give to Holdfast. Invalid bytes are never replaced, because that would change a name or a
// secret silently.
import { TextDecoder } from 'node:util'

/** Follows the name of a file in an error. */
export const notUtf8 = 'is not valid UTF-8: save it as UTF-8 text, not as UTF-16, Latin-1 or a binary format'

const decoder = new TextDecoder('utf-8', { fatal: true })

/** Drops a byte order mark at the start. Returns null if the bytes are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes)
  } catch {
    return null
  }
}
