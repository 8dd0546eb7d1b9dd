// Formats durations for the output of commands.

/** Formats a duration for a table column, using its two largest units and rounding down. */
export function durationText(ms: number): string {
  const totalS = Math.floor(ms / 1000)
  if (totalS < 1) return `${Math.max(0, Math.floor(ms))}ms`
  if (totalS < 10) return `${(Math.floor(ms / 100) / 10).toFixed(1)}s`
  if (totalS < 60) return `${totalS}s`
  if (totalS < 3600) return `${Math.floor(totalS / 60)}m${twoDigits(totalS % 60)}s`
  if (totalS < 86_400) return `${Math.floor(totalS / 3600)}h${twoDigits(Math.floor(totalS / 60) % 60)}m`
  return `${Math.floor(totalS / 86_400)}d${twoDigits(Math.floor(totalS / 3600) % 24)}h`
}

function twoDigits(count: number): string {
  return String(count).padStart(2, '0')
}
