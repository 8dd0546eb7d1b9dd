// `npm run bench -- reactions` measures how soon each client reacts to a failed leader, a revocation and a change,
// beside etcd's Go client, Curator and kazoo. Some cases drop packets, so the rounds run in a sandbox (rounds.ts).
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInSandbox } from '../../test/search/chaos/sandbox.ts'
import { prepareSandbox } from '../host-loss.ts'
import { installMissing } from '../peers/packages.ts'
import type { Collector, Report } from '../report.ts'
import type { Settings } from '../settings.ts'
import { cases } from './cases.ts'
import { contenders, subjects } from './subjects.ts'

export interface Plan {
  readonly rounds: number
  /** The samples of a round, each as `CASE, SYSTEM`. */
  readonly loads: readonly string[]
  /** Where the sandbox writes its `Outcome`. */
  readonly file: string
}

export interface Outcome {
  readonly report: Report
  readonly abandoned: readonly string[]
}

export async function measureReactions({ rounds, isWanted }: Settings, collector: Collector): Promise<void> {
  const loadsOf = (system: string): string[] => cases.map(({ name }) => `${name}, ${system}`).filter(isWanted)
  // The sandbox has no network, so everything is installed first.
  const installed = installMissing(contenders.filter(({ name }) => loadsOf(name).length > 0))
  const systems = installed.map(({ name }) => name)
  if (systems.length === 0) return
  prepareSandbox()
  for (const subject of subjects) if (systems.includes(subject.system)) subject.install()

  const directory = mkdtempSync(join(tmpdir(), 'holdfast-bench-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
  const plan: Plan = { rounds, loads: systems.flatMap(loadsOf), file: join(directory, 'outcome.json') }
  const program = [join(import.meta.dirname, 'rounds.ts'), JSON.stringify(plan)]
  const code = await runInSandbox(program, { hasNamespaces: true, signal: new AbortController().signal })
  if (code !== 0) throw new Error(`the rounds ended with ${code}`)
  const { report, abandoned }: Outcome = JSON.parse(readFileSync(plan.file, 'utf8'))
  collector.include(report, abandoned)
}
