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
export type SimulatorResult = Pick<SavedSimulatorResult, 'budget' | 'seeds' | 'why'>

export class ResultStore {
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
    const saved = this.#tests.get(name)
    return saved?.edits === digestOf(edits) && saved.caught !== null ? saved : null
  }

  /** Returns the saved simulator result if a run with this seed budget would give the same result. */
  simulator(mutant: Mutant, budget: number): SavedSimulatorResult | null {
    const saved = this.#simulator.get(mutant.name)
    if (saved?.edits !== digestOf([mutant.edits, mutant.faults])) return null
    const holds = saved.seeds === null ? budget <= saved.budget : saved.seeds <= budget
    return holds ? saved : null
  }

  /** Returns how many seeds, starting from the first, are known not to detect the mutant. */
  cleared({ name, edits, faults }: Mutant): number {
    const saved = this.#simulator.get(name)
    return saved?.edits === digestOf([edits, faults]) && saved.seeds === null ? saved.budget : 0
  }

  saveTests({ name, edits }: Mutant, caught: Caught): SavedTestResult {
    const saved: SavedTestResult = { ...this.#head(name, edits), kind: 'tests', caught }
    return this.#save(saved)
  }

  saveSimulator({ name, edits, faults }: Mutant, hunted: SimulatorResult): SavedSimulatorResult {
    const saved: SavedSimulatorResult = { ...this.#head(name, [edits, faults]), kind: 'simulator', ...hunted }
    return this.#save(saved)
  }

  #head(mutant: string, edits: unknown): Pick<SavedTestResult, 'mutant' | 'edits' | 'revision'> {
    return { mutant, edits: digestOf(edits), revision: this.#revision }
  }

  #save<T extends SavedTestResult | SavedSimulatorResult>(saved: T): T {
    this.#take(saved)
    appendFileSync(this.#path, `${JSON.stringify(saved)}\n`)
    return saved
  }

  #take(saved: unknown): void {
    if (Value.Check(SavedTestResult, saved)) this.#tests.set(saved.mutant, saved)
    if (Value.Check(SavedSimulatorResult, saved)) this.#simulator.set(saved.mutant, saved)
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
