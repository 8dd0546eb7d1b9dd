// The spellings of a boolean flag or environment variable, for nodes and clients. Their case does not matter.

export const onSpellings: readonly string[] = ['true', 'yes', '1']
export const offSpellings: readonly string[] = ['false', 'no', '0']

/** Returns null if the variable is unset, or has any other text. */
export function switchOf(text: string | undefined): boolean | null {
  const spelling = text?.trim().toLowerCase() ?? ''
  if (onSpellings.includes(spelling)) return true
  return offSpellings.includes(spelling) ? false : null
}
