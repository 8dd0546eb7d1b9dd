// Formats the results as a Markdown table with one row per mutant, and decides whether the run has failed.
import { groupOf } from './groups.ts'
import type { Mutant } from './mutant.ts'
import type { Catch } from './trial.ts'

export interface TrialResult {
  readonly mutant: Mutant
  readonly caught: Catch | null
}

export const head = '| mutant | breaks | tier | file | test |\n| --- | --- | --- | --- | --- |'

export function row({ mutant, caught }: TrialResult): string {
  const name = mutant.number === undefined ? mutant.name : `${mutant.number}. ${mutant.name}`
  const breaks = mutant.isSafety ? `${mutant.breaks} (safety)` : mutant.breaks
  const test = `${caught?.title ?? 'the whole file'}${caught?.hasHung === true ? ' (hangs)' : ''}`
  const cells = [name, breaks, ...(caught === null ? ['-', '-', '-'] : [groupOf(caught.file).tier, caught.file, test])]
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
}

export function summary(results: readonly TrialResult[]): string {
  const fixes = results.filter(({ mutant }) => mutant.isPastFix)
  const safety = fixes.filter(({ mutant }) => mutant.isSafety)
  const inCi = (some: readonly TrialResult[]): string => `${some.filter(isCaughtInCi).length} of ${some.length}`
  return (
    `${results.filter(({ caught }) => caught !== null).length} of ${results.length} mutants were caught. Tests in CI ` +
    `caught ${inCi(results)} mutants, ${inCi(fixes)} past fixes, and ${inCi(safety)} past fixes that concern safety.`
  )
}

/** The reasons for which the run fails. `all` also has the mutants that were not tried. */
export function problems(results: readonly TrialResult[], all: readonly Mutant[]): readonly string[] {
  const survivors = results.filter(({ caught }) => caught === null)
  const late = results.filter((result) => result.mutant.isPastFix && result.caught !== null && !isCaughtInCi(result))
  const isOrdinaryFix = ({ isPastFix, isSafety }: Mutant): boolean => isPastFix === true && !isSafety
  const areTooMany = late.filter(({ mutant }) => isOrdinaryFix(mutant)).length * 10 > all.filter(isOrdinaryFix).length
  return [
    ...survivors.map(({ mutant }) => `survived: ${mutant.name}`),
    ...late
      .filter(({ mutant }) => mutant.isSafety ?? areTooMany)
      .map(({ mutant }) => `caught only in the release tier: ${mutant.name}`),
  ]
}

function isCaughtInCi({ caught }: TrialResult): boolean {
  return caught !== null && groupOf(caught.file).tier !== 'release'
}
