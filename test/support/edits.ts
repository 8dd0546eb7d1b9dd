// The text edits of which mutants consist. An edit that does not match its file exactly once is an error; it is never skipped.
import { assert } from '../../src/base/assert.ts'

export interface Edit {
  /** A path in the repository. */
  readonly file: string
  /** Must occur exactly once in that file. */
  readonly find: string
  readonly put: string
}

/** Applies the edits to the text. Throws if one does not match. */
export function edited(text: string, edits: readonly Edit[]): string {
  let result = text
  for (const { file, find, put } of edits) {
    const count = text.split(find).length - 1
    assert(count === 1, `${file} contains ${count} times: ${find}\n${mismatchAdvice(count)}`)
    // Pass a function, because `$` is special in replacement strings.
    result = result.replace(find, () => put)
  }
  return result
}

function mismatchAdvice(count: number): string {
  if (count > 1) return 'An edit must match exactly once. Add the lines around it.'
  return 'Copy the text from that file again, with its indentation.'
}

/** The edits of a mutant, grouped by file. */
export function byFile(edits: readonly Edit[]): ReadonlyMap<string, readonly Edit[]> {
  return new Map(edits.map(({ file }) => [file, edits.filter((edit) => edit.file === file)]))
}
