// Keeps the numbers in metadata from being rounded unnoticed. `JSON.parse` turns every number into a double, and Node.js
// 20 does not tell a reviver how it was written, so only the JSON text shows whether digits were lost.

/** Strings are matched too, so that digits inside them are skipped. */
const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
/** Parses as Infinity, which no field accepts. */
const outOfRange = '1e999'

/**
 * Returns valid JSON `text` with every number that a double would change put out of range. The service then rejects the
 * field that has it.
 */
export function withoutInexactNumbers(text: string): string {
  return text.replaceAll(stringOrNumber, (token) => (token.startsWith('"') || isExact(token) ? token : outOfRange))
}

function isExact(literal: string): boolean {
  const value = Number(literal)
  // A few larger integers would survive. Accepting those would make a program fail with only some of its IDs.
  if (/^-?\d+$/.test(literal)) return Number.isSafeInteger(value)
  return significantDigits(literal) === significantDigits(String(value))
}

/** The same for `1.50`, `0.015` and `15e3`, and empty for zero. */
function significantDigits(literal: string): string {
  const [mantissa = ''] = literal.split(/e/i)
  return /[1-9](?:\d*[1-9])?/.exec(mantissa.replace('.', ''))?.[0] ?? ''
}
