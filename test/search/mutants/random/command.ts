// `npm test -- mutants --random N` measures the tests with a sample of mechanical mutants, and prints the survivors and
// the score.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { checkFlag } from '../../../support/commands/flags.ts'
import { cheapestFirst, groupOf, installNeeds } from '../groups.ts'
import { Measurement } from './measurement.ts'
import type { Kill } from './measurement.ts'
import { describe, drawSample } from './sample.ts'
import type { RandomMutant } from './sample.ts'
import { SwitchedBuild } from './switched-build.ts'

/** These tests read the text of the sources or of the build, so they say nothing about behavior. */
const textTests = /^test\/(repo|search\/mutants|manual\/docs)\//

export interface RandomOptions {
  readonly count: number
  readonly seed: number
  /** Directories or files below `src`. */
  readonly modules: readonly string[]
  /** Directories or files below `test`. */
  readonly tests: readonly string[]
  /** If there are any, only the mutants of the sample with these ids are tried. */
  readonly ids: readonly string[]
  readonly jobs: number
}

/** Expects the repository as the working directory. */
export async function measureRandomMutants(options: RandomOptions): Promise<void> {
  const modules = options.modules.map((name) => pathBelow('src', name))
  const sources = filesIn(modules).filter((file) => /(?<!\.d)\.ts$/.test(file))
  checkFlag(sources.length > 0, '--modules names no TypeScript file')
  const files = cheapestFirst(filesIn(options.tests.map((name) => pathBelow('test', name))).filter(isUsableTest))
  checkFlag(files.length > 0, '--tests names no in-process test of the quick or the long tier')
  const sample = await chooseMutants(sources, options)

  for (const file of files) await installNeeds(file)
  using build = new SwitchedBuild(sample)
  const measurement = new Measurement(sample, build, printKill)
  const mirrors = modules.map((path) => `test/modules/${path.split('/')[1] ?? ''}`)
  const ownFiles = files.filter((file) => mirrors.some((mirror) => file.startsWith(mirror)))
  const ownQuickFiles = ownFiles.filter((file) => groupOf(file).tier === 'quick')
  await forEach(sample, options.jobs, (mutant) => measurement.tryAlone(mutant, ownQuickFiles))
  await forEach([...new Set([...ownFiles, ...files])], options.jobs, async (file) => {
    if (measurement.alive.size > 0) console.log(`running ${file} with ${measurement.alive.size} mutants`)
    await measurement.tryTogether(file)
  })

  printSurvivors(measurement)
  const killed = sample.length - measurement.alive.size
  const percent = ((100 * killed) / sample.length).toFixed(1)
  console.log(
    `\nThe tests killed ${killed} of ${sample.length} mutants (${percent}%) of ${modules.join(', ')}, with the seed ` +
      `${options.seed} and ${files.length} test files. This run took ${Math.round(process.uptime())} s.`,
  )
}

async function chooseMutants(sources: readonly string[], options: RandomOptions): Promise<readonly RandomMutant[]> {
  // Importing this module installs the instrumenter, which no other mode of the command needs.
  const { mutantsOf } = await import('./population.ts')
  const population: RandomMutant[] = []
  for (const file of sources) population.push(...(await mutantsOf(file)))
  checkFlag(population.length > 0, '--modules names no code that can be mutated')
  const sample = drawSample(population, options)
  console.log(`The sample has ${sample.length} of ${population.length} mutants.`)

  const { ids } = options
  const unknown = ids.filter((id) => !sample.some((mutant) => mutant.id === id))
  checkFlag(unknown.length === 0, `--only names mutants that are not in this sample: ${unknown.join(', ')}`)
  return ids.length === 0 ? sample : sample.filter(({ id }) => ids.includes(id))
}

/** Accepts a path with or without its top directory, such as `lockfsm` or `src/lockfsm`. */
function pathBelow(top: 'src' | 'test', name: string): string {
  const paths = [join(top, name), name].map((path) => relative('.', resolve(path)))
  const path = paths.find((path) => path.split('/')[0] === top && existsSync(path))
  checkFlag(path !== undefined, `there is no file or directory "${name}" in ${top}`)
  return path
}

function filesIn(paths: readonly string[]): readonly string[] {
  const filesOf = (path: string): readonly string[] =>
    statSync(path).isDirectory() ? readdirSync(path).flatMap((name) => filesOf(join(path, name))) : [path]
  return [...new Set(paths.flatMap(filesOf))].sort()
}

/** Real nodes run from bundles, which contain no switches. */
function isUsableTest(file: string): boolean {
  return file.endsWith('.test.ts') && !textTests.test(file) && groupOf(file).phase === 'in-process'
}

async function forEach<Item>(items: readonly Item[], jobs: number, work: (item: Item) => Promise<void>): Promise<void> {
  const waiting = items.values()
  const workers = Array.from({ length: jobs }, async () => {
    for (const item of waiting) await work(item)
  })
  await Promise.all(workers)
}

function printKill({ mutant, file, title, hasHung }: Kill): void {
  const test = title === null ? file : `${file}: ${title}`
  console.log(`killed ${mutant.id} ${mutant.file}:${mutant.line} by ${hasHung ? 'a hang of ' : ''}${test}`)
}

function printSurvivors({ alive, reached, failingFiles }: Measurement): void {
  console.log()
  for (const mutant of [...alive].sort((a, b) => a.file.localeCompare(b.file) || a.start - b.start))
    console.log(`${reached.has(mutant) ? 'survived' : 'not reached'} ${describe(mutant)}`)
  for (const file of failingFiles) console.log(`ignored, because it fails without a mutant: ${file}`)
}
