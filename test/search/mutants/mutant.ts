// A mutant is Holdfast with one deliberate bug: one that Holdfast or another system had, or one that a design rule
// prevents. It is a list of text edits to the source, which need not pass the type check.
import type { SearchName } from '../sim/timed/searches.ts'
import type { Edit } from '../../support/edits.ts'

export interface Mutant {
  /** What the broken code does. */
  readonly name: string
  /** What the mutant violates: guarantees (S1), histories (H10), known bugs of other systems (B25), or a commit. */
  readonly breaks: string
  /** The number of a bug that another system shipped (README.md); absent for Holdfast-specific mutants. */
  readonly number?: number
  /** Usually one edit; more if several safeguards prevent the bug. */
  readonly edits: readonly Edit[]
  /** Test files below `test`, without their suffix and extension, in which a search starts. */
  readonly tests?: readonly string[]
  /** It reverts the commit in `breaks`. Tests in CI must catch nine in ten of these. */
  readonly isPastFix?: true
  /** The past fix concerns safety, so a test in CI must catch it. */
  readonly isSafety?: true | undefined
  /** It breaks one of S1 to S7 in the code that the searches run, and so measures them (searches.ts). */
  readonly measuresSearches?: true
  /** The search of its area, if that does not follow from the mutated files. */
  readonly search?: SearchName
  /** Why no search can find such a mutant. */
  readonly whyNotSearched?: string
  /** Why the searches are unlikely to find it, although better generators could. */
  readonly whyMissed?: string
}
