// Prints benchmark results as a table, saves them as JSON, and compares them with an earlier run.
import { readFileSync, writeFileSync } from 'node:fs'
import { arch, cpus, tmpdir, totalmem } from 'node:os'
import { describeFileSystem, unknownFileSystem } from './file-system.ts'
import { spread } from './statistics.ts'
import type { Spread } from './statistics.ts'

/** One measurement of one load, summarized over all rounds. */
export interface Measurement {
  readonly load: string
  readonly figure: string
  readonly unit: string
  /** In the order in which they were measured. */
  readonly values: readonly number[]
  readonly spread: Spread
}

export interface Report {
  readonly at: string
  readonly machine: string
  readonly node: string
  /** The file system that held the data of all systems. */
  readonly fileSystem: string
  readonly figures: readonly Measurement[]
  readonly failures: readonly Failure[]
}

/** A failed attempt at a sample. */
export interface Failure {
  readonly load: string
  readonly error: string
}

export type Figures = Readonly<Record<string, readonly [value: number, unit: string]>>

/** One sample of one load. */
export interface Result {
  readonly load: string
  readonly figures: Figures
}

const attemptsPerSample = 3
/** How much longer than expected an attempt may take before it counts as failed. */
const graceSeconds = 30

/** Collects the measured values of all rounds. */
export class Collector {
  readonly #values = new Map<string, { load: string; figure: string; unit: string; values: number[] }>()
  readonly #failures: Failure[] = []
  readonly #abandoned = new Set<string>()

  /**
   * Takes a sample that lasts about `seconds`, and takes it again if it throws or hangs. Each failure is printed and
   * becomes part of the report. Returns null if every attempt failed, and from then on for this load.
   */
  async sample(load: string, seconds: number, measure: () => Promise<Figures>): Promise<Result | null> {
    if (this.#abandoned.has(load)) return null
    for (let attempt = 1; attempt <= attemptsPerSample; attempt++) {
      try {
        const figures = await within(seconds + graceSeconds, measure())
        console.log(`${Math.round(process.uptime())} s: ${load}`)
        return { load, figures }
      } catch (thrown) {
        const error = describe(thrown)
        this.#failures.push({ load, error })
        console.error(`${load}: attempt ${attempt} of ${attemptsPerSample} failed: ${error}`)
      }
    }
    this.#abandoned.add(load)
    return null
  }

  /** The loads that lack samples, because every attempt at one failed. */
  get abandoned(): readonly string[] {
    return [...this.#abandoned]
  }

  add(load: string, figures: Figures): void {
    for (const [figure, [value, unit]] of Object.entries(figures)) {
      const key = `${load}/${figure}`
      const known = this.#values.get(key)
      if (known === undefined) this.#values.set(key, { load, figure, unit, values: [value] })
      else known.values.push(value)
    }
  }

  /**
   * Adds one round of a comparison. Each load also gets the ratio of its `figure` to the highest among the loads with
   * `baseline` as a part of their name. The machine's drift affects such a ratio less than a ratio of medians.
   */
  addRound(results: readonly Result[], { figure, baseline }: { figure: string; baseline: string }): void {
    const bases = results.flatMap(({ load, figures }) =>
      load.split(', ').includes(baseline) ? (figures[figure]?.[0] ?? []) : [],
    )
    for (const { load, figures } of results) {
      const own = figures[figure]
      if (own === undefined || bases.length === 0) this.add(load, figures)
      else this.add(load, { [figure]: own, [`ratio to ${baseline}`]: [own[0] / Math.max(...bases), ''], ...figures })
    }
  }

  /** Adds what another process has collected. */
  include({ figures, failures }: Report, abandoned: readonly string[]): void {
    for (const { load, figure, unit, values } of figures)
      for (const value of values) this.add(load, { [figure]: [value, unit] })
    this.#failures.push(...failures)
    for (const load of abandoned) this.#abandoned.add(load)
  }

  report(at: Date): Report {
    const figures = [...this.#values.values()].map((figure) => ({ ...figure, spread: spread(figure.values) }))
    const [cpu] = cpus()
    const machine = `${cpus().length} x ${cpu?.model ?? arch()}, ${Math.round(totalmem() / 2 ** 30)} GiB`
    const fileSystem = describeFileSystem(tmpdir())
    return { at: at.toISOString(), machine, node: process.version, fileSystem, figures, failures: this.#failures }
  }
}

function within<T>(seconds: number, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no result after ${Math.round(seconds)} s`)), seconds * 1000)
    void work.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}

/** If `await using` fails while it cleans up after an error, that first error is the cause. */
function describe(thrown: unknown): string {
  if (thrown instanceof Error && 'suppressed' in thrown) return describe(thrown.suppressed)
  return String(thrown)
}

export function print(report: Report, earlier: Report | null): void {
  console.log(`${report.at}  ${report.machine}  Node ${report.node}  data on ${report.fileSystem}`)
  if (earlier !== null) console.log(`compared with ${earlier.at}  ${earlier.machine}  data on ${earlier.fileSystem}`)
  let load = ''
  for (const figure of report.figures) {
    if (figure.load !== load) console.log(`\n${(load = figure.load)}`)
    const { median, min, max } = figure.spread
    const before = earlier?.figures.find((other) => other.load === load && other.figure === figure.figure)
    const change =
      before === undefined
        ? ''
        : `   ${percentChange(before.spread.median, median)} from ${format(before.spread.median)}`
    const range = `(${format(min)} .. ${format(max)})`
    console.log(
      `  ${figure.figure.padEnd(34)} ${format(median).padStart(9)} ${figure.unit.padEnd(6)} ${range}${change}`,
    )
  }
}

export function writeReport(file: string, report: Report): void {
  writeFileSync(file, `${JSON.stringify(report, null, 2)}\n`)
}

/** Reads a saved report. Throws if the file is not a benchmark report. */
export function readReport(file: string): Report {
  const found: unknown = JSON.parse(readFileSync(file, 'utf8'))
  if (!isReport(found)) throw new Error(`${file} is not a report of \`npm run bench\``)
  // Reports of earlier releases have no failures and no file system.
  return { ...found, failures: found.failures ?? [], fileSystem: found.fileSystem ?? unknownFileSystem }
}

function isReport(value: unknown): value is Omit<Report, 'failures' | 'fileSystem'> & Partial<Report> {
  return typeof value === 'object' && value !== null && 'figures' in value && Array.isArray(value.figures)
}

function percentChange(before: number, now: number): string {
  const percent = ((now - before) / before) * 100
  return `${percent >= 0 ? '+' : ''}${percent.toFixed(0)} %`
}

function format(value: number): string {
  if (Math.abs(value) >= 100) return value.toFixed(0)
  return Math.abs(value) >= 10 ? value.toFixed(1) : value.toFixed(2)
}
