// The chaos program inside the sandbox. Runs the rounds in sequence, prints each result, and writes the report.
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join, resolve } from 'node:path'
import { exitWithParent } from './sandbox.ts'
import { pageOf, sectionOf } from './report/html.ts'
import { textOf } from './report/text.ts'
import { runRound } from './round.ts'
import type { RoundResult, RoundPlan } from './round.ts'

export interface RunPlan {
  readonly minutes: number
  readonly seed: string
  readonly hasNamespaces: boolean
  /** The directory for temporary files. */
  readonly directory: string
  /** The directory for the report. */
  readonly report: string
  /** The path of an alternative server build, or null for the current build. */
  readonly program: string | null
}

const roundMinutesMax = 5

const plan: RunPlan = JSON.parse(process.argv[2] ?? '')
exitWithParent()

mkdirSync(plan.report, { recursive: true })
const rounds = roundsOf(plan)
console.log(`${rounds.length} rounds, seed ${plan.seed}`)
const sections: string[] = []
const violations: string[] = []
for (const [number, round] of rounds.entries()) {
  // Stop at the first violation: an aborted round leaves unhealed faults behind.
  if (violations.length > 0) break
  const played = await runRound(round)
  console.log(`\n${number + 1} of ${rounds.length}: ${textOf(played)}`)
  sections.push(sectionOf(played))
  violations.push(...played.violations)
  if (played.violations.length > 0) keepEvidence(played)
}
const page = join(plan.report, 'report.html')
writeFileSync(page, pageOf({ title: 'Chaos', facts: factsOf(plan), violations, sections }))
console.log(`\n${factsOf(plan)}\nthe full report: ${resolve(page)}`)
// Print a TAP summary for programs that count results.
const failed = violations.length === 0 ? 0 : 1
console.log(`# { total: ${sections.length}, pass: ${sections.length - failed}, fail: ${failed} }`)
process.exit(failed)

function roundsOf({ minutes, seed, hasNamespaces, directory, program }: RunPlan): readonly RoundPlan[] {
  const count = Math.max(2, Math.ceil(minutes / roundMinutesMax))
  return Array.from({ length: count }, (_, number) => ({
    seed: `${seed}/${number + 1}`,
    // Four consecutive rounds cover both cluster sizes on both kinds of network.
    size: number % 2 === 0 ? 3 : 5,
    network: hasNamespaces && [1, 2].includes(number % 4) ? 'namespaces' : 'proxies',
    forMs: (minutes * 60_000) / count,
    canMount: hasNamespaces,
    directory: join(directory, `round-${number + 1}`),
    program,
  }))
}

/** Keeps the members' logs and the clients' records. */
function keepEvidence({ plan: { directory, seed }, records }: RoundResult): void {
  const kept = join(plan.report, `evidence-${seed.replace('/', '-')}`)
  mkdirSync(kept, { recursive: true })
  for (const name of readdirSync(directory)) if (name.endsWith('.log')) cpSync(join(directory, name), join(kept, name))
  writeFileSync(join(kept, 'told.jsonl'), records.map((record) => `${JSON.stringify(record)}\n`).join(''))
}

function factsOf({ minutes, seed }: RunPlan): string {
  const [cpu] = cpus()
  const today = new Date().toISOString().slice(0, 10)
  return `${today}, ${cpus().length} x ${cpu?.model}, Node.js ${process.version}; npm test -- chaos --minutes ${minutes} --seed ${seed}`
}
