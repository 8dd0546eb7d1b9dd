// `npm test -- explore` model-checks the real code: every interleaving of small Raft clusters, and every order of a few
// lock table commands. It explores the models of models.ts, one per core at a time. `--only NAME` selects one of them;
// `--terms 3`, `--crashes 2` and so on change its bounds. `--seed S` starts each exploration after a random walk.
// `--seconds` and `--states` limit each exploration. The exit code is 1 if an exploration is interrupted, or if an
// invariant is violated, which prints a shortest counterexample.
import { availableParallelism } from 'node:os'
import { whenInterrupted } from '../../support/commands/interrupted.ts'
import type { Report } from './search.ts'
import { startExploration } from './walk.ts'
import { boundNames, bounded, models } from './models.ts'
import type { Model } from './models.ts'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'

const { values } = readFlags(import.meta.url, {
  options: {
    only: { type: 'string' },
    seed: { type: 'string' },
    states: { type: 'string', default: '10000000' },
    seconds: { type: 'string', default: '120' },
    jobs: { type: 'string', default: String(availableParallelism()) },
    ...Object.fromEntries(boundNames.map((name) => [name, { type: 'string' } as const])),
  },
})
const limits = { statesMax: numberIn('states'), secondsMax: numberIn('seconds') }
const given = Object.entries(values).filter(([name]) => boundNames.includes(name))
const chosen = Object.entries(models).filter(([name]) => values.only === undefined || values.only === name)
checkFlag(chosen.length > 0, `--only needs one of ${Object.keys(models).join(', ')}`)
checkFlag(given.length === 0 || chosen.length === 1, 'bounds need --only, because they are for a single world')

/** The latest progress report of each model. */
const reports = new Map<string, Report>()
whenInterrupted((signal) => {
  for (const [name, report] of reports) console.log(line(name, report))
  console.log(`ended by ${signal}`)
  process.exit(1)
})
const queue = chosen.map(([name, world]): [string, Model] => [name, bounded(world, given)])
await Promise.all(Array.from({ length: Math.min(numberIn('jobs'), queue.length) }, work))
console.log(sum([...reports.values()]))

async function work(): Promise<void> {
  for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
    const [name, world] = next
    console.log(`${name.padEnd(10)} ${boundsOf(world)}`)
    try {
      const report = await startExploration({ world, seed: values.seed, ...limits }, (soFar) =>
        printProgress(name, soFar),
      ).report
      console.log(line(name, report))
      if (report.violation === null) continue
      console.log(`${report.violation.message}\n${report.violation.script.map((step) => `  ${step}`).join('\n')}`)
    } catch (error) {
      console.log(`${name}: ${String(error)}`)
    }
    process.exitCode = 1
  }
}

function boundsOf({ bounds }: Model): string {
  const parts = Object.entries(bounds).filter(([, value]) => value !== 0)
  return parts.map(([name, value]) => `${name} ${value}`).join(', ')
}

function printProgress(name: string, soFar: Report): void {
  const before = reports.get(name)?.seconds ?? 0
  reports.set(name, soFar)
  if (Math.floor(soFar.seconds / 30) > Math.floor(before / 30)) console.log(`${line(name, soFar)} ..`)
}

function line(name: string, { states, transitions, depth, seconds, isComplete, violation }: Report): string {
  const end = violation !== null ? 'BROKEN' : isComplete ? 'whole' : 'not whole'
  const figures = `${count(states)} states, ${count(transitions)} transitions, depth ${depth}, ${seconds.toFixed(0)} s`
  return `${name.padEnd(10)} ${figures}, ${end}`
}

function sum(all: readonly Report[]): string {
  const total = (of: 'states' | 'transitions'): string => count(all.reduce((before, report) => before + report[of], 0))
  const broken = all.filter(({ violation }) => violation !== null).length
  return `${all.length} worlds: ${total('states')} states, ${total('transitions')} transitions, ${broken} broken`
}

function count(number: number): string {
  return number.toLocaleString('en')
}

function numberIn(name: 'states' | 'seconds' | 'jobs'): number {
  const number = Number(values[name])
  checkFlag(Number.isSafeInteger(number) && number > 0, `--${name} needs a number, not ${values[name]}`)
  return number
}
