// Formats text tables. Names come from untrusted clients, so control characters are escaped before they reach the
// terminal.
import { isatty } from 'node:tty'
import { eastAsianWidth } from 'get-east-asian-width'

/** Escapes characters that would move the cursor, ring the bell, change colors or reverse the text direction. */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069\u200e\u200f]/gu, (character) => {
    const code = character.codePointAt(0) ?? 0
    return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`
  })
}

const withoutWidth = /\p{Mn}|\p{Me}|\p{Cf}/u
const onlyAscii = /^[ -~]*$/

/**
 * Returns the approximate width of the text in terminal columns. The package string-width also knows emoji sequences, but
 * would add 45 ms to the start of every command.
 */
export function widthOf(text: string): number {
  // Without this shortcut, measuring the cells takes a third of the time of showing 10,000 holders.
  if (onlyAscii.test(text)) return text.length
  let width = 0
  for (const character of text) {
    if (!withoutWidth.test(character)) width += eastAsianWidth(character.codePointAt(0) ?? 0)
  }
  return width
}

/** Truncates the text to at most `widthMax` columns, ending with an ellipsis if it was too long. */
export function truncate(text: string, widthMax: number): string {
  if (widthOf(text) <= widthMax) return text
  let kept = ''
  let width = 0
  for (const character of text) {
    width += widthOf(character)
    if (width >= widthMax) break
    kept += character
  }
  return widthMax < 1 ? '' : `${kept}…`
}

export type Cell = string | number | null

/** Returns the header and one line per row, without trailing spaces. Null cells are shown as `-`. */
export function tableLines(
  header: readonly string[],
  rows: readonly (readonly Cell[])[],
  { cellMax = Infinity }: { readonly cellMax?: number } = {},
): readonly string[] {
  const texts = rows.map((row) => row.map((cell) => truncate(printable(cell === null ? '-' : String(cell)), cellMax)))
  const all = [header, ...texts]
  // Avoid `Math.max(...)`, which overflows the stack with a few hundred thousand arguments.
  const widths = header.map((_, column) => all.reduce((width, row) => Math.max(width, widthOf(row[column] ?? '')), 0))
  return all.map((row) =>
    row
      .map((cell, column) => pad(cell, widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  )
}

function pad(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - widthOf(text)))
}

/** Table cells are truncated on a terminal, because names can be 512 bytes long. Piped output keeps full names. */
export const cellMax = isatty(1) ? 48 : Infinity

export function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`
  const kib = bytes / 1024
  return kib < 1024 ? `${kib.toFixed(1)} KiB` : `${(kib / 1024).toFixed(1)} MiB`
}

let collator: Intl.Collator | undefined

/** Orders names for people, so that partition 10 follows partition 2. */
export function compareNames(a: string, b: string): number {
  return (collator ??= new Intl.Collator('en', { numeric: true })).compare(a, b)
}
