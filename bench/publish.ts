// `npm run bench -- publish` regenerates the tables of bench/README.md and the chart. Each section is measured in its own
// process, and is saved and published before the next one starts, so a section that fails does not affect the others.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkFlag } from '../test/support/commands/flags.ts'
import { thisBuild } from './builds.ts'
import { chartOf } from './peers/chart.ts'
import { blocksOf, publishedPart, sections, withBlocks } from './published.ts'
import type { Section } from './published.ts'
import { readReport } from './report.ts'

const page = join(thisBuild.directory, 'bench/README.md')
const chart = join(thisBuild.directory, 'docs/pictures/peers.svg')
const main = fileURLToPath(new URL('main.ts', import.meta.url))

export interface PublishOptions {
  /** The name of one section, or '' for all. */
  readonly only: string
  /** Whether to publish the saved results instead of measuring. */
  readonly isSaved: boolean
  /** Passed to each benchmark. */
  readonly flags: readonly string[]
}

/** Returns whether every section was published. */
export async function publish({ only, isSaved, flags }: PublishOptions): Promise<boolean> {
  const wanted = sections.filter((section) => only === '' || section === only)
  checkFlag(wanted.length > 0, `There is no section named ${only}. The sections are ${sections.join(', ')}`)
  const outcomes = new Map<Section, string | null>()
  for (const section of wanted) {
    const file = join(thisBuild.directory, `.bench-${section}.json`)
    try {
      if (!isSaved) await measure(section, [...flags, '--json', file])
      if (!existsSync(file)) throw new Error(`${file} does not exist`)
      const report = publishedPart(readReport(file))
      writeFileSync(page, withBlocks(readFileSync(page, 'utf8'), blocksOf(section, report)))
      if (section === 'peers') writeFileSync(chart, chartOf(report))
      outcomes.set(section, null)
    } catch (error) {
      outcomes.set(section, error instanceof Error ? error.message : String(error))
    }
  }
  console.log()
  for (const [section, error] of outcomes)
    console.log(
      error === null
        ? `${section}: published`
        : `${section}: NOT published, because ${error}. Repeat it with: npm run bench -- publish --only ${section}`,
    )
  return [...outcomes.values()].every((error) => error === null)
}

async function measure(section: Section, flags: readonly string[]): Promise<void> {
  console.log(`\n# ${section}\n`)
  const child = spawn(process.execPath, [main, section, ...flags], { stdio: 'inherit' })
  const stop = (): void => void child.kill()
  process.once('exit', stop)
  const [code, signal]: unknown[] = await once(child, 'exit')
  process.off('exit', stop)
  if (code !== 0) throw new Error(`the benchmark ended with ${String(code ?? signal)}`)
}
