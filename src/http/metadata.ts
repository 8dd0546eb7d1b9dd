// Validates the metadata that clients send: an object that goes through the log as JSON text and is shown to others.
import { limits } from '../api/limits.ts'
import { InvalidRequest } from './problem.ts'

/** Throws InvalidRequest if the metadata is too large or too deep, or has a number that JSON cannot represent. */
export function metadataText(metadata: Readonly<Record<string, unknown>> | undefined): string | null {
  if (metadata === undefined) return null
  check(metadata)
  const text = JSON.stringify(metadata)
  if (Buffer.byteLength(text) > limits.metadataBytesMax) {
    throw new InvalidRequest('metadata', `must be at most ${limits.metadataBytesMax} bytes as JSON text`)
  }
  return text
}

/** Checks level by level, so that deep nesting cannot exhaust our stack, or that of a reader. */
function check(metadata: Readonly<Record<string, unknown>>): void {
  let level: unknown[] = [metadata]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > limits.metadataDepthMax) {
      throw new InvalidRequest('metadata', `is nested more than ${limits.metadataDepthMax} levels deep`)
    }
    const next: unknown[] = []
    for (const value of level) {
      // 1e400 is valid JSON, but it would not come back as a number.
      if (value === Infinity || value === -Infinity)
        throw new InvalidRequest('metadata', 'contains a number that is out of range')
      if (typeof value === 'object' && value !== null) next.push(...Object.values(value))
    }
    level = next
  }
}
