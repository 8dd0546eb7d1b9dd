// What the test runner (scripts/test) knows about a test file: its tier, its phase and the programs that it needs.
import { pathToFileURL } from 'node:url'
import { root } from '../../support/checkout.ts'

interface Need {
  obstacle(): string | null
  install(): Promise<void>
}

export interface Group {
  readonly tier: 'quick' | 'long' | 'release'
  readonly phase: 'in-process' | 'processes' | 'leases' | 'deadlines'
  readonly needs: readonly Need[]
  /** Builds what the file tests, such as the tarballs. */
  readonly before?: () => Promise<void>
  readonly usesRegistry?: true
}

const { groupsOf } = await import(pathToFileURL(`${root}scripts/test/files.mjs`).href)

export function groupOf(file: string): Group {
  return groupsOf([file])[0]
}

/** Sorts files by their cost: the quick tier first, and the release tier last. */
export function cheapestFirst(files: readonly string[]): readonly string[] {
  const phases = ['in-process', 'processes', 'leases', 'deadlines']
  const rankOf = ({ tier, phase }: Group): number =>
    ['quick', 'long', 'release'].indexOf(tier) * phases.length + phases.indexOf(phase)
  return files.toSorted((a, b) => rankOf(groupOf(a)) - rankOf(groupOf(b)))
}

const installed = new Set<Need>()
let installing = Promise.resolve()

/** Installs the programs that a file needs, one at a time. A missing one makes the file fail without a mutant, too. */
export function installNeeds(file: string): Promise<void> {
  const { needs } = groupOf(file)
  for (const need of needs) {
    if (installed.has(need)) continue
    installed.add(need)
    if (need.obstacle() === null) installing = installing.then(() => need.install())
  }
  return needs.length === 0 ? Promise.resolve() : installing
}
