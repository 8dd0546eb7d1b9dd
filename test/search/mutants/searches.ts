// Measures the searches: it runs only them against each mutant, and reports the CPU time to the first violation. No test and no
// scripted history takes part.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { SearchName } from '../sim/timed/searches.ts'
import { root } from '../../support/checkout.ts'
import { BuildCopy } from './build-copy.ts'
import type { Mutant } from './mutant.ts'
import type { SearchResult } from './search-process.ts'

export interface SearchLimits {
  readonly from: number
  /** The CPU time for each mutant. */
  readonly seconds: number
}

/** The histories that need the Redis port, which only `--redis` runs. */
const abandonedRedisCommands = /\bH8[2-5]\b/

/** Prints a Markdown table with a row for each mutant. Returns the reasons for which the run fails. */
export async function measureSearches(
  mutants: readonly Mutant[],
  options: SearchLimits & { readonly jobs: number },
): Promise<readonly string[]> {
  const waiting = mutants.filter(({ whyNotSearched }) => whyNotSearched === undefined)
  const count = waiting.length
  const failures: string[] = []
  let found = 0
  const controls = new Map<string, Promise<SearchResult>>()
  console.log('| mutant | search | CPU seconds | seed | violation |\n| --- | --- | --- | --- | --- |')

  async function work(): Promise<void> {
    using copy = new BuildCopy()
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      copy.apply(mutant.edits)
      const { search, seed, cpuSeconds, violation } = await searchFor(mutant, copy.root, options)
      const summary = violation?.split('\n')[0]?.slice(0, 120).replaceAll('|', '\\|') ?? noneFor(mutant)
      console.log(`| ${mutant.name} | ${search} | ${cpuSeconds.toFixed(1)} | ${seed} | ${summary} |`)
      if (violation === null) {
        if (mutant.whyMissed === undefined) failures.push(`not found in ${options.seconds} s: ${mutant.name}`)
      } else if (await failsWithoutMutant(search, seed)) {
        failures.push(`seed ${seed} also fails without: ${mutant.name}`)
      } else found++
    }
  }

  async function failsWithoutMutant(search: SearchName, seed: number): Promise<boolean> {
    const control = controls.get(`${search} ${seed}`) ?? runSearch(root, search, { from: seed, seconds: 0 })
    controls.set(`${search} ${seed}`, control)
    return (await control).violation !== null
  }

  await Promise.all(Array.from({ length: Math.min(options.jobs, count) }, work))
  for (const { name, whyNotSearched } of mutants)
    if (whyNotSearched !== undefined) console.log(`| ${name} | - | - | - | not searched: ${whyNotSearched} |`)
  console.log(
    `\nThe searches found ${found} of ${mutants.length} mutants. ${mutants.length - count} are out of their reach.`,
  )
  return failures
}

function noneFor({ whyMissed }: Mutant): string {
  return whyMissed === undefined ? 'none' : `none, as expected: ${whyMissed}`
}

/** The properties of the lock table find most of its bugs far sooner than whole nodes do, so they get the first seconds. */
async function searchFor(
  { edits, breaks, search: named }: Mutant,
  directory: string,
  { from, seconds }: SearchLimits,
): Promise<SearchResult & { readonly search: SearchName }> {
  if (named !== undefined) return { search: named, ...(await runSearch(directory, named, { from, seconds })) }
  const isIn = (module: string): boolean => edits.every(({ file }) => file.startsWith(`src/${module}/`))
  if (isIn('raft')) return { search: 'core', ...(await runSearch(directory, 'core', { from, seconds })) }
  const table = isIn('lockfsm')
    ? await runSearch(directory, 'table', { from, seconds: Math.min(30, seconds / 2) })
    : null
  if (table !== null && table.violation !== null) return { search: 'table', ...table }
  const usedSeconds = table?.cpuSeconds ?? 0
  const search = abandonedRedisCommands.test(breaks) ? 'redis' : 'dense'
  const result = await runSearch(directory, search, { from, seconds: Math.max(0, seconds - usedSeconds) })
  return { ...result, search, cpuSeconds: usedSeconds + result.cpuSeconds }
}

/** A seed that never ends counts as a miss, because no check has seen the bug. */
async function runSearch(
  directory: string,
  search: SearchName,
  { from, seconds }: SearchLimits,
): Promise<SearchResult> {
  const args = ['test/search/mutants/search-process.ts', search, `${from}`, `${seconds}`]
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined }
  const timeout = Math.ceil(120 + 10 * seconds) * 1000
  const running = promisify(execFile)(process.execPath, args, { cwd: directory, env, timeout, killSignal: 'SIGKILL' })
  const kill = (): void => void running.child.kill('SIGKILL')
  process.once('exit', kill)
  try {
    return JSON.parse((await running).stdout)
  } catch (error) {
    if (!running.child.killed) throw error
    return { seed: from, cpuSeconds: Infinity, violation: null }
  } finally {
    process.off('exit', kill)
  }
}
