// The simulator's command line, `npm run sim`. The exit code is 1 if a guarantee was violated, and 2 for any other error.
//
// - `--seeds N [--from S]` runs N seeds, on all cores or on `--jobs J`.
// - `--seconds N [--from S]` searches for that long, or up to the first violation, and prints only the result. It shares the
//   time among `--table`, `--dense`, `--calls`, `--access`, `--limits` and `--redis`, unless a flag chooses one search.
//   Shrinking a failure takes up to a minute more.
// - `--table` searches only the lock table. It can be combined with `--seconds`, `--seeds`, `--seed` and `--quiet`.
// - `--access` compares access control with a model, and `--limits` stores the largest values. Both take the flags of `--table`.
// - `--core` searches the Raft core alone, in one thread. It can be combined with `--seconds`, `--seeds`, `--seed` and `--quiet`.
//   A failure shrinks to a short history, which `--history` replays.
// - `--seed S` runs one seed and prints its full log.
// - `--twice` runs each seed twice and compares the traces.
// - `--faults disk` injects only disk and process faults. `--faults members` adds membership changes to every seed.
// - `--dense` uses short runs with busy clients and frequent faults.
// - `--calm` uses three members and few clients.
// - `--quiet` prints only failures and totals.
// - `--shrink` reduces a failing seed to the events that the failure needs, and prints a `--plan` that replays them. A
//   run of many seeds shrinks its first few failures automatically.
// - `--calls` simulates real HTTP servers and clients, with their connections and leases. It can be combined with `--seeds`,
//   `--seed`, `--twice` and `--quiet`.
// - `--redis` simulates Redis clients that time out and resend. It can be combined with `--seeds`, `--seed` and `--quiet`.
// - `--liveness` simulates slow nodes and faults that stay. It can be combined with `--seeds`, `--seed` and `--quiet`.
// - `--overload` simulates bursts of calls beside a holder. It can be combined with `--seeds`, `--seed` and `--quiet`.
import { availableParallelism } from 'node:os'
import { runSeeds } from './runner/workers.ts'
import type { SeedOptions } from './runner/workers.ts'
import { runCallsVerbose, runCallsSeeds } from './calls/command.ts'
import { logCalls, Totals } from './runner/report.ts'
import type { Plan } from './scenario/plan.ts'
import { runSeed, runToFailure, runTwice, SeedFailed, summary } from './runner/run.ts'
import type { RunOptions } from './runner/run.ts'
import { shrink } from './runner/shrink.ts'
import { checkFlag, readFlags } from '../../support/commands/flags.ts'
import { faultKinds } from './scenario/fault-kinds.ts'
import { profileNamed } from './scenario/scenario.ts'
import { printCoreSeed, searchCore } from './core/command.ts'
import { printSeed, searchInTurns } from './timed/command.ts'
import type { SearchName } from './timed/searches.ts'
import { defaultShares } from './timed/turns.ts'
import type { Shares } from './timed/turns.ts'

const { values } = readFlags(import.meta.url, {
  options: {
    seeds: { type: 'string' },
    seconds: { type: 'string' },
    from: { type: 'string', default: '1' },
    jobs: { type: 'string', default: String(availableParallelism()) },
    seed: { type: 'string' },
    plan: { type: 'string' },
    shrink: { type: 'boolean', default: false },
    quiet: { type: 'boolean', default: false },
    twice: { type: 'boolean', default: false },
    faults: { type: 'string' },
    dense: { type: 'boolean', default: false },
    core: { type: 'boolean', default: false },
    table: { type: 'boolean', default: false },
    access: { type: 'boolean', default: false },
    limits: { type: 'boolean', default: false },
    history: { type: 'string' },
    calm: { type: 'boolean', default: false },
    redis: { type: 'boolean', default: false },
    liveness: { type: 'boolean', default: false },
    overload: { type: 'boolean', default: false },
    calls: { type: 'boolean', default: false },
  },
})
checkFlag(['all', 'disk', 'members'].includes(values.faults ?? 'all'), '--faults must be all, disk or members')
const modes = (
  ['core', 'table', 'access', 'limits', 'calls', 'redis', 'liveness', 'overload', 'dense', 'calm'] as const
).filter((mode) => values[mode])
checkFlag(modes.length <= 1, `--${modes.join(' and --')} cannot be combined`)
checkFlag(values.faults === undefined || !values.dense, '--faults and --dense cannot be combined')
if (values.core || values.table || values.access || values.limits) {
  for (const flag of ['twice', 'faults', 'plan'] as const)
    checkFlag(!values[flag], `--${modes[0]} does not take --${flag}`)
}
const isTimed = values.seconds !== undefined
checkFlag(!isTimed || values.seed === undefined, '--seconds runs many seeds, so give the first one with --from')
checkFlag(!isTimed || !(values.liveness || values.overload), `--${modes[0]} takes --seeds, not --seconds`)
const choosesScenarios = values.dense || values.calm || values.faults !== undefined
checkFlag(
  !isTimed || !values.twice || choosesScenarios,
  '--seconds takes --twice only with --dense, --calm or --faults',
)
checkFlag(
  values.history === undefined || (values.core && values.seed !== undefined),
  '--history needs --core and --seed',
)

const jobs = integerFlag('jobs')
const from = integerFlag('from')
const count = values.seeds !== undefined ? integerFlag('seeds') : isTimed ? Infinity : 100
const until = isTimed ? performance.now() + integerFlag('seconds') * 1000 : Infinity
const printsEachSeed = !values.quiet && !isTimed
const manner: SeedOptions = {
  only: values.calm ? 'calm' : values.dense ? 'dense' : profileNamed(values.faults),
  twice: values.twice,
}

/** The time limits for `--shrink` and for each automatic shrink, and the maximum number of automatic shrinks. */
const shrinkMs = 600_000
const autoShrinkMs = 60_000
const autoShrinksMax = 3

// Node.js would exit with 1, which must mean a violation.
process.on('uncaughtException', (error) => {
  console.error(error)
  process.exit(2)
})

if (values.core) runCore()
else if (values.table) await runSearch('table')
else if (values.access) await runSearch('access')
else if (values.limits) await runSearch('limits')
else if (isTimed && values.calls) await runSearch('calls')
else if (isTimed && values.redis) await runSearch('redis')
else if (values.redis) await runInThisThread((await import('./redis/run.ts')).runRedisSeeds)
else if (values.liveness) await runInThisThread((await import('./liveness/run.ts')).runLivenessSeeds)
else if (values.overload) await runInThisThread((await import('./overload/run.ts')).runOverloadSeeds)
else if (values.calls) await runCalls()
else if (values.seed !== undefined) runOne(values.seed)
else if (isTimed && !choosesScenarios) await runInTurns(defaultShares)
else await runMany()

async function runSearch(search: SearchName): Promise<void> {
  if (values.seed === undefined) return runInTurns({ [search]: 100 })
  const hasPassed = await printSeed({ search, seed: integerFlag('seed') }, values)
  if (!hasPassed) process.exitCode = 1
}

async function runInTurns(shares: Shares): Promise<void> {
  const failed = await searchInTurns(shares, { from, count, jobs, until, quiet: !printsEachSeed })
  if (failed === null) return
  process.exitCode = 1
  if (failed.search === 'dense') shrinkSeed(failed.seed, 'dense')
}

function runCore(): void {
  const hasPassed =
    values.seed === undefined
      ? searchCore({ from, count, until, quiet: !printsEachSeed })
      : printCoreSeed(integerFlag('seed'), values.history)
  if (!hasPassed) process.exitCode = 1
}

async function runInThisThread(
  run: (from: number, count: number, output: { quiet: boolean; log?: (line: string) => void }) => Promise<boolean>,
): Promise<void> {
  const hasPassed =
    values.seed === undefined
      ? await run(from, count, values)
      : await run(integerFlag('seed'), 1, { quiet: true, log: console.log })
  if (!hasPassed) process.exitCode = 1
}

async function runCalls(): Promise<void> {
  const hasPassed =
    values.seed === undefined
      ? await runCallsSeeds({ count, from, jobs, manner }, values)
      : await runCallsVerbose(integerFlag('seed'), values.quiet ? () => {} : (line) => console.log(line))
  if (!hasPassed) process.exitCode = 1
}

function integerFlag(name: 'seeds' | 'seconds' | 'from' | 'jobs' | 'seed'): number {
  const number = Number(values[name])
  checkFlag(
    Number.isSafeInteger(number) && number >= (name === 'from' || name === 'seed' ? 0 : 1),
    `--${name} must be a whole number, not ${values[name]}`,
  )
  return number
}

function runOne(seed: string): void {
  const plan: Plan = { only: manner.only, ...JSON.parse(values.plan ?? '{}') }
  for (const fault of plan.change?.faults ?? [])
    checkFlag(faultKinds.includes(fault), `--plan has the unknown fault ${fault}`)
  const failed = runVerbose(seed, plan)
  if (failed === null) return
  process.exitCode = 1
  console.log(failed.message)
  if (values.shrink) shrinkAndPrint(failed, shrinkMs)
}

/** Runs a seed and prints its log. A plan with events has few client calls, so those are printed, too. */
function runVerbose(seed: number | string, plan: Plan): SeedFailed | null {
  const log = values.quiet ? () => {} : (line: string) => console.log(line)
  const options: RunOptions = plan.events === undefined ? { ...plan, log } : { ...plan, log, prepare: logCalls }
  return failureOf(() => {
    const result = (manner.twice ? runTwice : runSeed)(seed, options)
    console.log(result.scenario)
    console.log(summary(result))
  })
}

function failureOf(play: () => void): SeedFailed | null {
  try {
    play()
    return null
  } catch (error) {
    if (error instanceof SeedFailed) return error
    throw error
  }
}

function shrinkAndPrint(failed: SeedFailed, budgetMs: number): void {
  const { failed: smallest, runs: plays } = shrink(failed, budgetMs)
  const [before, left] = [failed, smallest].map(({ events }) => Object.keys(events).length)
  console.log(`\nshrunk from ${before} faults and jobs to ${left} in ${plays} plays:`)
  runVerbose(smallest.seed, smallest.plan)
  console.log(smallest.message)
}

async function runMany(): Promise<void> {
  const began = performance.now()
  const totals = new Totals(manner.twice ? 2 : 1)
  await runSeeds({
    ...{ count, from, jobs, manner },
    isOver: () => isTimed && (performance.now() >= until || totals.failed.length > 0),
    onVerdict: (verdict) => {
      if (verdict.kind === 'passed') {
        totals.add(verdict.result)
        if (printsEachSeed) console.log(summary(verdict.result))
      } else {
        totals.failed.push(verdict.seed)
        process.exitCode = 1
        console.log(verdict.message)
      }
    },
  })
  const { user, system } = process.cpuUsage()
  const effort = { elapsedMs: performance.now() - began, cpuMs: (user + system) / 1000, jobs }
  for (const line of totals.lines(effort)) console.log(line)
  if (totals.failed.length > 0) console.log(`failed: ${totals.failed.join(' ')}`)
  for (const seed of totals.failed.slice(0, isTimed ? 1 : autoShrinksMax)) shrinkSeed(seed, manner.only)
}

function shrinkSeed(seed: number, only: SeedOptions['only']): void {
  const failed = runToFailure(seed, { only })
  if (failed !== null) shrinkAndPrint(failed, autoShrinkMs)
}
