// The models that `npm test -- explore` checks. Each has different bounds, small enough that most can be explored
// completely.
import { assert } from '../../../src/base/assert.ts'
import type { LockBounds } from './lock-actions.ts'
import { LockSpace } from './lock-space.ts'
import type { RaftBounds } from './moves.ts'
import { RaftSpace } from './raft-space.ts'
import type { Space } from './search.ts'

export type Model =
  | { readonly kind: 'raft'; readonly bounds: RaftBounds }
  | { readonly kind: 'locks'; readonly bounds: LockBounds }

/** The base bounds: two terms, starting with an established leader, and no commands or faults. */
export const smallest: RaftBounds = {
  terms: 2,
  commands: 0,
  heartbeats: 0,
  drops: 0,
  duplicates: 0,
  cuts: 0,
  crashes: 0,
  reads: 0,
  transfers: 0,
  checkpoints: 0,
  disks: 0,
  changes: 0,
  network: 'fifo',
  writes: 'slow',
  turns: 'short',
  from: 'elected',
}

export const models: Readonly<Record<string, Model>> = {
  elections: raft({ from: 'nothing', commands: 1 }),
  commands: raft({ commands: 1, drops: 1 }),
  cuts: raft({ commands: 1, cuts: 1 }),
  crashes: raft({ crashes: 2, drops: 1 }),
  figure8: raft({ from: 'uncommitted', cuts: 1, crashes: 1 }),
  turns: raft({ commands: 1, turns: 'any' }),
  disorder: raft({ duplicates: 1, network: 'any' }),
  reads: raft({ reads: 1 }),
  transfers: raft({ transfers: 1 }),
  snapshots: raft({ checkpoints: 1, crashes: 1 }),
  disks: raft({ disks: 1 }),
  disks2: raft({ disks: 2, writes: 'instant' }),
  removals: raft({ changes: 1 }),
  shrinking: raft({ changes: 2, writes: 'instant' }),
  learners: raft({ from: 'learner', changes: 1 }),
  growing: raft({ from: 'alone', changes: 2, writes: 'instant' }),
  locks: { kind: 'locks', bounds: { commands: 4, passes: 2, modes: 'exclusive' } },
  sharedLocks: { kind: 'locks', bounds: { commands: 4, passes: 1, modes: 'mixed' } },
  runs: { kind: 'locks', bounds: { commands: 4, passes: 2, modes: 'runs' } },
  pairOfLocks: { kind: 'locks', bounds: { commands: 4, passes: 1, modes: 'pair' } },
  timedLocks: { kind: 'locks', bounds: { commands: 3, passes: 4, modes: 'timed' } },
  revokedLocks: { kind: 'locks', bounds: { commands: 4, passes: 2, modes: 'revoked' } },
  keys: { kind: 'locks', bounds: { commands: 4, passes: 1, modes: 'keys' } },
  keyBacklogs: { kind: 'locks', bounds: { commands: 3, passes: 2, modes: 'keys', phaseWorkMax: 1 } },
  pairBacklogs: { kind: 'locks', bounds: { commands: 4, passes: 1, modes: 'pair', phaseWorkMax: 1 } },
  runBacklogs: { kind: 'locks', bounds: { commands: 4, passes: 2, modes: 'runs', phaseWorkMax: 1 } },
  timedBacklogs: { kind: 'locks', bounds: { commands: 3, passes: 3, modes: 'timed', phaseWorkMax: 1 } },
}

function raft(bounds: Partial<RaftBounds>): Model {
  return { kind: 'raft', bounds: { ...smallest, ...bounds } }
}

export function spaceOf(model: Model): Space {
  return model.kind === 'raft' ? new RaftSpace(model.bounds) : new LockSpace(model.bounds)
}

const enumValues: Readonly<Record<string, readonly string[]>> = {
  network: ['fifo', 'any'],
  writes: ['slow', 'instant'],
  turns: ['short', 'any'],
  from: ['nothing', 'elected', 'uncommitted', 'learner', 'alone'],
  modes: ['exclusive', 'mixed', 'runs', 'pair', 'timed', 'revoked', 'keys'],
}

export const boundNames: readonly string[] = [...Object.keys(smallest), 'passes', 'modes']

/** Returns the model with its bounds overridden by command-line flags. */
export function bounded(model: Model, given: readonly (readonly [string, string | undefined])[]): Model {
  const changes = given.map(([name, text = '']) => {
    assert(name in model.bounds, `${model.kind} worlds have no bound ${name}`)
    const isFit = enumValues[name]?.includes(text) ?? /^\d+$/.test(text)
    assert(isFit, `--${name} ${enumValues[name]?.join(' or ') ?? 'is a number'}, not ${text}`)
    return [name, name in enumValues ? text : Number(text)] as const
  })
  return withBounds(model, Object.fromEntries(changes))
}

function withBounds(model: Model, changes: object): Model {
  if (model.kind === 'raft') return { kind: 'raft', bounds: { ...model.bounds, ...changes } }
  return { kind: 'locks', bounds: { ...model.bounds, ...changes } }
}
