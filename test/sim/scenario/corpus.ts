// Reads the seeds that once failed from corpus.txt.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/compiled.ts'
import { onlyNamed } from './scenario.ts'
import type { Only } from './scenario.ts'

export interface CorpusSeed {
  readonly seed: number
  /** The kind of worlds from which it was drawn; null: all. */
  readonly only: Only | null
  /** What it found. */
  readonly found: string
}

const file = join(root, 'test/sim/corpus.txt')

/** In the order of the file. A line that is neither a comment nor a seed with its finding is an error. */
export function readCorpus(): readonly CorpusSeed[] {
  const lines = readFileSync(file, 'utf8').split('\n')
  return lines.filter((line) => line !== '' && !line.startsWith('#')).map(parseLine)
}

function parseLine(line: string): CorpusSeed {
  const [, worlds, seed, found] = /^(disk |calm |members )?(\d+) # (\S.*)$/.exec(line) ?? []
  if (seed === undefined || found === undefined) throw new Error(`corpus.txt: neither a comment nor a seed: ${line}`)
  const only = onlyNamed(worlds?.trim())
  return { seed: Number(seed), only, found }
}
