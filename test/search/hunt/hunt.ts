// Divides the time of a hunt among its searches, and reports what they found.
import { randomInt } from 'node:crypto'
import { runTurn } from './turn.ts'
import type { Failure, Turn } from './turn.ts'

export interface Search {
  readonly name: string
  /** What its cases are called, such as `seeds`. */
  readonly unit: string
  /** Its share of the time, relative to the other searches. The default is 1. */
  readonly weight?: number
  /** It has real deadlines, so no other search runs beside it. */
  readonly isAlone?: boolean
  /** Why it cannot run. */
  readonly obstacle?: string | null
  /** What it has left out, and why. */
  omissions?(): readonly string[]
  /** Returns its next turn, which should take about `sliceMs`. */
  next(seed: number, sliceMs: number): Turn
}

export interface HuntOptions {
  readonly ms: number
  readonly jobs: number
  /** Ends the hunt early. */
  readonly signal: AbortSignal
  readonly print: (line: string) => void
  readonly drawSeed?: () => number
}

interface Tally {
  readonly search: Search
  readonly failures: Failure[]
  passed: number
  cutOff: number
  /** Includes the planned time of turns in progress. */
  usedMs: number
}

/** A long hunt has several cycles. Each begins with the searches that run alone, which get a quarter of it. */
const cycleMsMax = 80 * 60_000
/** Shorter turns spend most of their time on starting and warming up a process. */
const sliceMsMin = 5000
const sliceMsMax = 60_000
/** One bug can fail many cases, so only the first failures of a search are printed with their output. */
const outputsMax = 3

/** Prints each failure when it occurs, and a summary at the end. Returns the number of failures. */
export async function hunt(searches: readonly Search[], options: HuntOptions): Promise<number> {
  const { ms, jobs, print, drawSeed = () => randomInt(10_000_000, 2_000_000_000) } = options
  const end = new AbortController()
  const timer = setTimeout(() => end.abort(), ms)
  options.signal.addEventListener('abort', () => end.abort())
  const tallies = searches.map((search): Tally => ({ search, failures: [], passed: 0, cutOff: 0, usedMs: 0 }))
  const runnable = tallies.filter(({ search }) => (search.obstacle ?? null) === null)
  const alone = runnable.filter(({ search }) => search.isAlone === true)
  const sharing = runnable.filter((tally) => !alone.includes(tally))

  const play = async (tally: Tally, sliceMs: number): Promise<void> => {
    if (end.signal.aborted) return
    const startedAt = performance.now()
    tally.usedMs += sliceMs
    const { passed, failure, isCutOff } = await runTurn(tally.search.next(drawSeed(), sliceMs), sliceMs, end.signal)
    tally.usedMs += performance.now() - startedAt - sliceMs
    tally.passed += passed
    tally.cutOff += Number(isCutOff)
    if (failure === null) return
    print(describe(tally.search, failure))
    if (tally.failures.push(failure) <= outputsMax) print(`${failure.output}\n`)
  }

  const cycleMs = ms / Math.ceil(ms / cycleMsMax)
  const sliceMs = Math.min(Math.max((cycleMs * jobs) / (3 * sharing.length), sliceMsMin), sliceMsMax)
  while (!end.signal.aborted && runnable.length > 0) {
    const cycleEnd = performance.now() + cycleMs
    for (const tally of alone) await play(tally, cycleMs / 4)
    const work = async (): Promise<void> => {
      do await play(mostBehind(sharing), sliceMs)
      while (!end.signal.aborted && performance.now() < cycleEnd)
    }
    if (sharing.length > 0) await Promise.all(Array.from({ length: jobs }, work))
  }
  clearTimeout(timer)
  for (const line of summaryOf(tallies)) print(line)
  return tallies.flatMap(({ failures }) => failures).length
}

function mostBehind(tallies: readonly Tally[]): Tally {
  const share = ({ search, usedMs }: Tally): number => usedMs / (search.weight ?? 1)
  return tallies.reduce((least, tally) => (share(tally) < share(least) ? tally : least))
}

function describe({ name }: Search, { reason, repeat }: Failure): string {
  return `not ok ${name}: ${reason.slice(0, 300)}\n  ${repeat}`
}

function summaryOf(tallies: readonly Tally[]): readonly string[] {
  const row = (name: string, unit: string, ...cells: (string | number)[]): string =>
    name.padEnd(14) + unit.padEnd(14) + cells.map((cell) => `${cell}`.padStart(9)).join('')
  const failures = tallies.flatMap(({ search, failures }) => failures.map((failure) => describe(search, failure)))
  return [
    row('search', 'cases', 'passed', 'failed', 'cut off', 'time s'),
    ...tallies.map(({ search, passed, failures, cutOff, usedMs }) =>
      row(search.name, search.unit, passed, failures.length, cutOff, Math.round(usedMs / 1000)),
    ),
    ...tallies.flatMap((tally) => gapsOf(tally).map((gap) => `${tally.search.name}: ${gap}`)),
    ...failures,
    `${tallies.reduce((sum, { passed }) => sum + passed, 0)} passed, ${failures.length} failed`,
  ]
}

function gapsOf({ search, passed, failures, cutOff }: Tally): readonly string[] {
  if (typeof search.obstacle === 'string') return [`not run, because ${search.obstacle}`]
  if (passed + failures.length > 0) return search.omissions?.() ?? []
  return [cutOff > 0 ? 'no result, because the hunt ended first' : 'not reached, because the hunt ended first']
}
