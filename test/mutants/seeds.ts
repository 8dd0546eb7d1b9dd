// Runs simulator seeds against a mutant until one fails. Run as a script, this file is the child process: it prints
// each seed that it starts, and the error of the first that fails.
import { join } from 'node:path'
import { argv } from 'node:process'
import { fileURLToPath } from 'node:url'
import { runCallsSeed } from '../sim/calls/run.ts'
import { SharedServers } from '../sim/calls/servers.ts'
import { runSeed } from '../sim/runner/run.ts'
import { profileNamed } from '../sim/scenario/scenario.ts'
import { runChild } from './child.ts'

export interface SeedRange {
  readonly from: number
  readonly to: number
  readonly faults: 'all' | 'disk' | 'members' | 'calls'
}

export type SeedSearchResult =
  | { readonly kind: 'clean' }
  | { readonly kind: 'failed'; readonly seed: number; readonly why: string }
  /** This seed did not end within the time limit. */
  | { readonly kind: 'stuck'; readonly seed: number }

const script = 'build/test/mutants/seeds.js'

/** Runs seeds with the code below `root` until one fails. */
export async function searchSeeds(
  root: string,
  { from, to, faults }: SeedRange,
  silenceMs: number,
): Promise<SeedSearchResult> {
  let seed = from
  let why: string | null = null
  const take = (line: string): boolean => {
    const [, word, rest] = /^(seed|failed) (.*)$/.exec(line) ?? []
    if (word === 'seed') seed = Number(rest)
    if (word === 'failed') why = rest ?? ''
    return why !== null
  }
  const end = await runChild([join(root, script), `${from}`, `${to}`, faults], { cwd: root, silenceMs, take })
  if (end.kind === 'silent') return { kind: 'stuck', seed }
  if (why !== null) return { kind: 'failed', seed, why }
  if (end.kind === 'ended' && end.status === '0') return { kind: 'clean' }
  return { kind: 'failed', seed, why: 'the process ended' }
}

async function runAll([from, to, faults]: readonly (string | undefined)[]): Promise<void> {
  const only = profileNamed(faults)
  const servers = new SharedServers()
  for (let seed = Number(from); seed <= Number(to); seed++) {
    console.log(`seed ${seed}`)
    try {
      if (faults === 'calls') await runCallsSeed(seed, servers)
      else runSeed(seed, { only })
    } catch (error) {
      const [why = ''] = String(error instanceof Error ? error.message : error).split('\n')
      console.log(`failed ${why.replace(/^seed \S+ at /, '')}`)
      process.exit(1)
    }
  }
  await servers.close()
}

if (argv[1] === fileURLToPath(import.meta.url)) await runAll(argv.slice(2))
