// A mutant is our code with one deliberate mistake: one that somebody else shipped, or one that a rule of the design
// prevents. It is a list of edits of the compiled text, so nothing has to be compiled. An edit that no longer matches
// its file exactly once is an error; it is never skipped.
import { assert } from '../../src/base/assert.ts'

export interface Edit {
  /** The source file. The edit applies to its compiled text. */
  readonly file: string
  /** Must occur exactly once in the compiled text. */
  readonly find: string
  readonly put: string
}

export interface Mutant {
  /** What the broken code does. */
  readonly name: string
  /** What that violates: promises (S1), histories (H10), bugs that others shipped (B25). */
  readonly breaks: string
  /** The number of a mistake that others shipped (README.md); our own have none. */
  readonly number?: number
  /** Usually one edit; if two guards prevent the mistake, two. */
  readonly edits: readonly Edit[]
  /** Test files below `test`, without their extension, to run first. */
  readonly tests?: readonly string[]
  /**
   * Where the simulator looks for it: only with faults of disks, where members change, or in worlds with connections
   * for many calls. Default: whole clusters with all faults.
   */
  readonly faults?: 'disk' | 'members' | 'calls'
  /** Why the simulator cannot see it. If given, the simulator is not used. */
  readonly unseen?: string
}

export function compiledPath(file: string): string {
  return `build/${file.replace(/\.ts$/, '.js')}`
}

/** Applies the edits to the text. Throws if one does not match. */
export function edited(text: string, edits: readonly Edit[]): string {
  let result = text
  for (const { file, find, put } of edits) {
    const count = text.split(find).length - 1
    assert(count === 1, `${file} contains ${count} times: ${find}`)
    // A function, because `$` has a meaning in replacement strings.
    result = result.replace(find, () => put)
  }
  return result
}

/** The edits of a mutant, grouped by file. */
export function byFile(edits: readonly Edit[]): ReadonlyMap<string, readonly Edit[]> {
  return new Map(edits.map(({ file }) => [file, edits.filter((edit) => edit.file === file)]))
}
