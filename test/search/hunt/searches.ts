// The searches of a hunt. Each turn starts the program that also repeats its failures.
import { spawnSync } from 'node:child_process'
import { whyNoNamespaces } from '../chaos/sandbox.ts'
import { models } from '../explore/models.ts'
import { postgresProgram } from '../../support/stores/programs.ts'
import { fromRoot } from '../../support/checkout.ts'
import type { Search } from './hunt.ts'
import { propertyFiles, propertySearch } from './properties.ts'

const simulatorModes = {
  sim: [],
  'sim-core': ['--core'],
  'sim-table': ['--table'],
  'sim-dense': ['--dense'],
  'sim-calls': ['--calls'],
  'sim-access': ['--access'],
  'sim-limits': ['--limits'],
  'sim-disk': ['--faults', 'disk'],
  'sim-members': ['--faults', 'members'],
  'sim-calm': ['--calm'],
  'sim-redis': ['--redis'],
  'sim-liveness': ['--liveness'],
  'sim-overload': ['--overload'],
}

/** These find the most bugs for their time (test/search/mutants/README.md). */
const weights: Readonly<Record<string, number>> = { 'sim-core': 2, 'sim-dense': 4 }

/** Chaos injects every fault in each of two rounds, so a shorter run would not end sooner. */
const chaosMinutesMin = 2

export function searchesFor(minutes: number): readonly Search[] {
  const installed = { 'redis-server': canRun('redis-server'), initdb: canRun(postgresProgram('initdb')) }
  return [
    propertySearch(propertyFiles(), installed),
    ...Object.entries(simulatorModes).map(([name, flags]) => simulatorSearch(name, flags)),
    explorerSearch(),
    chaosSearch(minutes),
  ]
}

export function simulatorSearch(name: string, flags: readonly string[]): Search {
  return {
    name,
    unit: 'seeds',
    weight: weights[name] ?? 1,
    next: (from) => ({
      args: [fromRoot('test/search/sim/main.ts'), ...flags, '--jobs', '1', '--from', `${from}`, '--seeds', '1000000'],
      passLine: /^seed \d+: /,
      hangMs: 180_000,
      repeat: (position) => ['npm run sim --', ...flags, '--seed', from + position].join(' '),
    }),
  }
}

function explorerSearch(): Search {
  const names = Object.keys(models)
  return {
    name: 'explore',
    unit: 'explorations',
    next(seed, sliceMs) {
      const flags = ['--only', names[seed % names.length] ?? '', '--seed', `${seed}`]
      return {
        args: [fromRoot('test/search/explore/main.ts'), ...flags, '--seconds', `${Math.ceil(sliceMs / 4000)}`],
        failureLine: /BROKEN$/,
        hangMs: 180_000,
        repeat: () => `npm test -- explore ${flags.join(' ')}`,
      }
    },
  }
}

function chaosSearch(huntMinutes: number): Search {
  const isTooShort = huntMinutes < 2 * chaosMinutesMin
  const tooShort = `it needs a hunt of at least ${2 * chaosMinutesMin} minutes`
  return {
    name: 'chaos',
    unit: 'runs',
    isAlone: true,
    obstacle: isTooShort ? tooShort : hasSupportedPython() ? null : 'it needs Python 3.15 or later as python3 in PATH',
    omissions() {
      const why = whyNoNamespaces()
      return why === null ? [] : [`no packets were dropped and no disk was filled, because namespaces fail: ${why}`]
    },
    next(seed, sliceMs) {
      const minutes = Math.max(chaosMinutesMin, Math.floor(sliceMs / 60_000))
      const flags = ['--minutes', `${minutes}`, '--seed', `${seed}`]
      return {
        args: [fromRoot('test/search/chaos/main.ts'), ...flags],
        failureLine: /^ +BREACH: /,
        hangMs: (2 * minutes + 3) * 60_000,
        repeat: () => `npm test -- chaos ${flags.join(' ')}`,
      }
    },
  }
}

function hasSupportedPython(): boolean {
  return spawnSync('python3', ['-c', 'import sys; sys.exit(sys.version_info < (3, 15))']).status === 0
}

function canRun(program: string): boolean {
  return spawnSync(program, ['--version']).status === 0
}
