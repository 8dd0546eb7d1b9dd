// The client's side of RESP: it frames commands, and finds the ends of replies.

export type Word = string | number

/** Strings have one byte per character. */
export function frame(...words: readonly Word[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${String(word).length}\r\n${word}\r\n`).join('')}`
}

/** Returns null if the reply that begins at `start` is incomplete. */
export function endOfReply(input: string, start: number): number | null {
  const lineEnd = input.indexOf('\r\n', start)
  if (lineEnd === -1) return null
  const type = input[start] ?? ''
  const count = Number(input.slice(start + 1, lineEnd))
  let end: number | null = lineEnd + 2
  if (type === '$' && count >= 0) return end + count + 2 <= input.length ? end + count + 2 : null
  const items = type === '%' ? 2 * count : '*>'.includes(type) ? count : 0
  for (let item = 0; item < items && end !== null; item++) end = endOfReply(input, end)
  return end
}
