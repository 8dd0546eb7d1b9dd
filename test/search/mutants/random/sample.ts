// Draws a sample of mechanical mutants, and compiles it into the code behind switches, so that one copy of the build
// serves every mutant and any combination of them.
import { createHash } from 'node:crypto'

export interface RandomMutant {
  /** Independent of the seed. It changes if the compiled text before the end of the mutant changes its length. */
  readonly id: string
  /** A source file, relative to the repository. */
  readonly file: string
  /** The line in the source file. */
  readonly line: number
  /** The offsets of `original` in the compiled text. */
  readonly start: number
  readonly end: number
  readonly original: string
  /** An expression, or `{}` in place of a statement or a block. */
  readonly replacement: string
}

/** With the same seed, a larger sample starts with the mutants of a smaller one. */
export function drawSample(
  population: readonly RandomMutant[],
  { count, seed }: { count: number; seed: number },
): readonly RandomMutant[] {
  return population
    .map((mutant) => ({ mutant, rank: createHash('sha256').update(`${seed} ${mutant.id}`).digest() }))
    .sort((a, b) => a.rank.compare(b.rank))
    .slice(0, count)
    .map(({ mutant }) => mutant)
}

/** Returns the compiled text of a file in which each mutant takes effect if `isMutantActive(id)` is true. */
export function withSwitches(text: string, mutants: readonly RandomMutant[]): string {
  const openings = new Map<number, string>()
  const closings = new Map<number, string>()
  const outermostFirst = mutants.toSorted((a, b) => b.original.length - a.original.length)
  for (const { id, start, end, replacement } of outermostFirst) {
    const isRemoval = replacement === '{}'
    const opening = isRemoval ? `{ if (!isMutantActive('${id}')) ` : `(isMutantActive('${id}') ? (${replacement}) : (`
    const closing = isRemoval ? ' }' : '))'
    openings.set(start, (openings.get(start) ?? '') + opening)
    closings.set(end, closing + (closings.get(end) ?? ''))
  }

  let result = ''
  for (let offset = 0; offset <= text.length; offset++)
    result += (closings.get(offset) ?? '') + (openings.get(offset) ?? '') + text.charAt(offset)
  return result
}

/** The mutant's id, its place and its change, on one line. */
export function describe({ id, file, line, original, replacement }: RandomMutant): string {
  const change = replacement === '{}' ? 'is removed' : `becomes \`${abbreviate(replacement)}\``
  return `${id} ${file}:${line} \`${abbreviate(original)}\` ${change}`
}

function abbreviate(code: string): string {
  const lengthMax = 120
  const line = code.replaceAll(/\s+/g, ' ')
  return line.length > lengthMax ? `${line.slice(0, lengthMax)}...` : line
}
