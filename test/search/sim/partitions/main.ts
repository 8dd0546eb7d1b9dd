// usage: npm test -- partitions [FLAG ...]
//
// Runs the property-based test of network partitions on a simulated cluster. Without flags, it runs the same schedules as
// `npm test`. The exit code is 1 if it finds a violation.
//
//   --runs N        run N schedules
//   --minutes M     run for M minutes, with a fresh seed unless --seed is given
//   --seed S        draw the schedules from this seed
//   --clients-only  turn off the simulator's internal checks, so that only the clients' history decides
//   --property P    judge only this property, such as exclusion
//   --mutant NAME   plant this bug from test/search/mutants/catalog in a copy of the build
//   --schedule N    run only the seed's Nth schedule, to replay a failure
//   --no-shrink     print a failing schedule as it was drawn
//   --script        also print a failure as a test for test/search/sim/histories
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { BuildCopy } from '../../mutants/build-copy.ts'
import { checkFlag, readFlags } from '../../../support/commands/flags.ts'
import { whenInterrupted } from '../../../support/commands/interrupted.ts'
import { root } from '../../../support/checkout.ts'
import { propertyNames } from './checker.ts'
import type { SearchOptions } from './property.ts'
import { checkoutVariable } from './source-location.ts'

const { values: flags } = readFlags(import.meta.url, {
  options: {
    runs: { type: 'string' },
    minutes: { type: 'string' },
    seed: { type: 'string' },
    'clients-only': { type: 'boolean', default: false },
    property: { type: 'string' },
    mutant: { type: 'string' },
    schedule: { type: 'string' },
    'no-shrink': { type: 'boolean', default: false },
    script: { type: 'boolean', default: false },
  },
})
const runs = integerFlag('runs', 1)
const seed = integerFlag('seed', 0)
const only = integerFlag('schedule', 1)
const minutes = flags.minutes === undefined ? undefined : Number(flags.minutes)
checkFlag(minutes === undefined || minutes > 0, `--minutes must be a positive number, not "${flags.minutes}"`)
const property = propertyNames.find((name) => name === flags.property)
checkFlag(property === flags.property, `--property must be one of ${propertyNames.join(', ')}, not "${flags.property}"`)

const isInCopy = process.env[checkoutVariable] !== undefined
if (flags.mutant === undefined || isInCopy) await search()
else process.exitCode = await searchInCopy(flags.mutant)

async function search(): Promise<void> {
  // tap prints its header when it is loaded, so it must wait until the flags are accepted.
  const { t } = await import('tap')
  const { checkPartitions, defaultRuns, fixedSeed } = await import('./property.ts')
  const extent: Pick<SearchOptions, 'seed' | 'runs' | 'limitMs'> =
    minutes === undefined
      ? { seed: seed ?? fixedSeed, runs: runs ?? defaultRuns }
      : { seed: seed ?? randomInt(2 ** 31), runs: runs ?? Infinity, limitMs: minutes * 60_000 }
  await checkPartitions(t, {
    ...extent,
    only,
    property,
    isClientsOnly: flags['clients-only'],
    mutant: flags.mutant,
    skipsShrinking: flags['no-shrink'],
    printsScript: flags.script,
  })
}

/** Runs this command again in a copy of the build that has the bug. Returns its exit code. */
async function searchInCopy(name: string): Promise<number> {
  const { mutants } = await import('../../mutants/catalog.ts')
  const mutant = mutants.find((each) => each.name === name)
  checkFlag(mutant !== undefined, `there is no mutant "${name}"; their names are in test/search/mutants/catalog`)
  using copy = new BuildCopy()
  copy.apply(mutant.edits)
  const program = join(copy.root, 'test/search/sim/partitions/main.ts')
  const env = { ...process.env, [checkoutVariable]: root }
  const child = spawn(process.execPath, [program, ...process.argv.slice(2)], { env, stdio: 'inherit' })
  whenInterrupted((signal) => child.kill(signal))
  const [exitCode] = await once(child, 'exit')
  return exitCode ?? 130
}

function integerFlag(name: 'runs' | 'seed' | 'schedule', min: number): number | undefined {
  const text = flags[name]
  if (text === undefined) return undefined
  const isValid = /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) && Number(text) >= min
  checkFlag(isValid, `--${name} must be an integer of at least ${min}, not "${text}"`)
  return Number(text)
}
