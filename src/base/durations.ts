// Parses durations such as `500ms`, `3s`, `1.5m` and `1h30m`. All other code uses milliseconds.

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Returns whole milliseconds, or null if the text is not a duration. Every value except `0` needs a unit. */
export function parseDuration(text: string): number | null {
  if (text === '0') return 0
  if (!/^(?:\d+(?:\.\d+)?(?:ms|s|m|h|d))+$/.test(text)) return null
  let totalMs = 0
  for (const [, count, unit] of text.matchAll(/([\d.]+)([a-z]+)/g)) totalMs += Number(count) * (unitMs[unit ?? ''] ?? 0)
  return Number.isSafeInteger(Math.round(totalMs)) ? Math.round(totalMs) : null
}
