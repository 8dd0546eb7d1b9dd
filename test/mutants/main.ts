// `npm test -- mutants` applies one deliberate bug at a time to a copy of the compiled code, and checks whether a test
// or the simulator detects it. Options: `--only TEXT` selects mutants by a part of their name or by number, `--quick`
// the sample of `npm test`. `--seeds N` limits the simulator (0 disables it), `--seeds-only` skips the tests, `--jobs
// N` runs that many mutants at once (default: one per CPU), `--resume` reuses the results of earlier runs. The output
// also goes to `.holdfast/mutants.md`. The exit code is 1 if a mutant survives both tests and simulator.
import { appendFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'
import { whenInterrupted } from '../support/commands/interrupted.ts'
import { mutants, sample } from './catalog.ts'
import type { Mutant } from './mutant.ts'
import { head, row, summary, survived } from './table.ts'
import { tryMutant } from './trial.ts'
import type { TrialResult, TrialOptions } from './trial.ts'
import { ResultStore } from './result-store.ts'
import { BuildCopy } from './build-copy.ts'
import { checkFlag, readFlags } from '../support/commands/flags.ts'

const { values } = readFlags(import.meta.url, {
  options: {
    only: { type: 'string', default: '' },
    seeds: { type: 'string' },
    jobs: { type: 'string', default: `${availableParallelism()}` },
    quick: { type: 'boolean', default: false },
    'seeds-only': { type: 'boolean', default: false },
    resume: { type: 'boolean', default: false },
  },
})
const began = performance.now()
const seeds = Number(values.seeds ?? (values.quick ? 0 : 60))
const jobs = Number(values.jobs)
checkFlag(Number.isInteger(seeds) && seeds >= 0, '--seeds needs a number of seeds')
checkFlag(Number.isInteger(jobs) && jobs >= 1, '--jobs needs a number of mutants to try at once')
const options: TrialOptions = {
  repository: root,
  seeds,
  withTests: !values['seeds-only'],
  verdicts: new ResultStore(root),
  resume: values.resume,
}

const chosen = (values.quick ? sample : mutants).filter(
  ({ name, number }) => `${number ?? ''}` === values.only || name.includes(values.only),
)
checkFlag(chosen.length > 0, `no mutant matches ${values.only}`)
// Exiting also removes the copies and kills the children.
whenInterrupted(() => process.exit(1))
const page = join(root, '.holdfast/mutants.md')
rmSync(page, { force: true })
print(head)
const findings: TrialResult[] = []
const useless = new Set<string>()
const waiting = [...chosen]
await Promise.all(Array.from({ length: Math.min(jobs, chosen.length) }, work))
print(`\n${summary(findings, seeds)}; this run took ${Math.ceil((performance.now() - began) / 60_000)} min`)
for (const finding of findings.filter(survived)) print(`survived: ${finding.mutant.name}`)
for (const test of useless) print(`fails without a mutant: ${test}`)
if (findings.some(survived) || useless.size > 0) process.exitCode = 1

function print(line: string): void {
  console.log(line)
  appendFileSync(page, `${line}\n`)
}

/** Runs queued mutants one after the other in a private copy of the build. */
async function work(): Promise<void> {
  const copy = new BuildCopy(root)
  const dispose = (): void => copy.dispose()
  process.once('exit', dispose)
  try {
    for (let mutant: Mutant | undefined = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const finding = await tryMutant(mutant, copy, options)
      findings.push(finding)
      print(row(finding))
    }
  } finally {
    process.off('exit', dispose)
    for (const [test, passes] of copy.passes) if (!passes) useless.add(test)
    dispose()
  }
}
