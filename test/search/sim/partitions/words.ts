// Formats times and lists for the sentences of a report.

/** A virtual time. */
export function timeInWords(ms: number): string {
  return `${(ms / 1000).toFixed(3)} s`
}

export function timedLine(atMs: number, sentence: string): string {
  return `${timeInWords(atMs).padStart(8)}  ${sentence}`
}

/** Joins the items as in "x, y and z". */
export function listInWords(items: readonly string[]): string {
  if (items.length < 2) return items.join()
  return `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}
