// Appends each mutant's results to a git-ignored file, so that an interrupted run can continue (`--resume`) and the
// test that caught a mutant last time runs first. A result is valid only for the same edits, and records the commit it
// came from.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Type } from 'typebox'
import type { Static } from 'typebox'
import { Value } from 'typebox/value'
import type { Mutant } from './mutant.ts'

const path = '.holdfast/mutants.jsonl'

const of = { mutant: Type.String(), edits: Type.String(), revision: Type.String() }

const SavedTestResult = Type.Object({
  ...of,
  kind: Type.Literal('tests'),
  /** The first test that failed; null if none did. */
  caught: Type.Union([Type.Object({ title: Type.String(), file: Type.String() }), Type.Null()]),
})

const SavedSimulatorResult = Type.Object({
  ...of,
  kind: Type.Literal('simulator'),
  /** The maximum number of seeds. */
  budget: Type.Number(),
  /** The number of seeds up to the first that failed; null if none did. */
  seeds: Type.Union([Type.Number(), Type.Null()]),
  why: Type.String(),
})

export type SavedTestResult = Static<typeof SavedTestResult>
export type SavedSimulatorResult = Static<typeof SavedSimulatorResult>
export type Caught = SavedTestResult['caught']
export type Hunted = Pick<SavedSimulatorResult, 'budget' | 'seeds' | 'why'>

export class Verdicts {
  readonly #path: string
  readonly #revision: string
  readonly #tests = new Map<string, SavedTestResult>()
  readonly #simulator = new Map<string, SavedSimulatorResult>()

  constructor(repository: string) {
    this.#path = join(repository, path)
    this.#revision = revisionOf(repository)
    mkdirSync(dirname(this.#path), { recursive: true })
    const lines = existsSync(this.#path) ? readFileSync(this.#path, 'utf8').split('\n') : []
    for (const line of lines) this.#take(parsed(line))
  }

  /**
   * Returns the saved test result only if it caught the mutant. Survivors are rerun, because a new test may catch them.
   */
  tests({ name, edits }: Mutant): SavedTestResult | null {
    const said = this.#tests.get(name)
    return said?.edits === digestOf(edits) && said.caught !== null ? said : null
  }

  /** Returns the saved simulator result if a run with this seed budget would give the same result. */
  simulator(mutant: Mutant, budget: number): SavedSimulatorResult | null {
    const said = this.#simulator.get(mutant.name)
    if (said?.edits !== digestOf([mutant.edits, mutant.faults])) return null
    const holds = said.seeds === null ? budget <= said.budget : said.seeds <= budget
    return holds ? said : null
  }

  /** Returns how many seeds, starting from the first, are known not to detect the mutant. */
  cleared({ name, edits, faults }: Mutant): number {
    const said = this.#simulator.get(name)
    return said?.edits === digestOf([edits, faults]) && said.seeds === null ? said.budget : 0
  }

  keepTests({ name, edits }: Mutant, caught: Caught): SavedTestResult {
    const said: SavedTestResult = { ...this.#head(name, edits), kind: 'tests', caught }
    return this.#keep(said)
  }

  keepSimulator({ name, edits, faults }: Mutant, hunted: Hunted): SavedSimulatorResult {
    const said: SavedSimulatorResult = { ...this.#head(name, [edits, faults]), kind: 'simulator', ...hunted }
    return this.#keep(said)
  }

  #head(mutant: string, edits: unknown): Pick<SavedTestResult, 'mutant' | 'edits' | 'revision'> {
    return { mutant, edits: digestOf(edits), revision: this.#revision }
  }

  #keep<T extends SavedTestResult | SavedSimulatorResult>(said: T): T {
    this.#take(said)
    appendFileSync(this.#path, `${JSON.stringify(said)}\n`)
    return said
  }

  #take(said: unknown): void {
    if (Value.Check(SavedTestResult, said)) this.#tests.set(said.mutant, said)
    if (Value.Check(SavedSimulatorResult, said)) this.#simulator.set(said.mutant, said)
  }
}

/** Parses a saved result. Returns null for a line that an interrupted run left incomplete. */
function parsed(line: string): unknown {
  try {
    return JSON.parse(line)
  } catch {
    return null
  }
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16)
}

function revisionOf(cwd: string): string {
  const { stdout } = spawnSync('git', ['describe', '--always', '--dirty', '--abbrev=7', '--exclude=*'], {
    cwd,
    encoding: 'utf8',
  })
  return stdout.trim() || 'unknown'
}
