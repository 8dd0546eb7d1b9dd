// Scenarios for events that seeds seldom draw.
import { eagerCompaction } from './histories/fixture.ts'
import type { Scenario } from './scenario/parameters.ts'

const far = { delayMinMs: 1, delayMeanMs: 30, loss: 0, duplicate: 0, reorder: 0, backoff: true }

const busy = {
  compaction: eagerCompaction,
  clients: 6,
  faultsMs: 30_000,
  faultPauseMs: 800,
  faultMs: 1000,
  bootstrapWipes: 0,
}

const cutInstalls: Partial<Scenario> = {
  members: 3,
  ...busy,
  clients: 3,
  faults: ['rotState', 'hitInstalls'],
  writeMs: [5, 30],
}

/** Each name is also its seed. */
export const tailored: readonly (readonly [seed: string, change: Partial<Scenario>])[] = [
  ['empty disks at the founding', { members: 3, bootstrapWipes: 2, bootstrapCrashes: 1, faultsMs: 8000 }],
  ['an empty disk later', { members: 5, bootstrapWipes: 0, faults: ['wipe', 'crash'], faultPauseMs: 1500 }],
  ['disks that lie', { members: 5, ...busy, faults: ['loseDisk', 'rotLog', 'loseTail', 'crash'] }],
  ['logs that rot', { members: 5, ...busy, faultsMs: 15_000, faults: ['rotLog'] }],
  [
    'disks that come back',
    { members: 3, ...busy, faultPauseMs: 1500, faults: ['loseDisk', 'isolate', 'leaderWithOne', 'crash'] },
  ],
  // About half of the seeds crash a node late enough in an install that its next start has to finish it.
  ...[1, 2, 3, 4, 5, 6].map((number) => [`installs that are cut off ${number}`, cutInstalls] as const),
  ['machines that run short', { members: 3, ...busy, faults: ['shortage', 'crash', 'away'] }],
  ['disks that fail', { members: 3, ...busy, faults: ['fullDisk', 'writeError', 'slowedDisk', 'crashAll', 'away'] }],
  [
    'leadership that goes round',
    {
      ...{ members: 5, ...busy, faultPauseMs: 300, network: far, writeMs: [0.2, 1], stallChance: 0 },
      faults: ['transfer', 'handOver', 'slowLink', 'reset', 'split', 'leaderWithOne'],
    },
  ],
  [
    'clusters from backups',
    { restores: 4, members: 3, clients: 3, bootstrapWipes: 0, faults: ['crash'], faultsMs: 8000 },
  ],
  [
    'machines that go back in time',
    { members: 3, ...busy, faults: ['revert', 'crash', 'isolateLeader'], faultPauseMs: 1500 },
  ],
  [
    'members that come and go',
    {
      members: 5,
      spares: 4,
      ...busy,
      clients: 3,
      faultPauseMs: 3000,
      stallChance: 0,
      writeMs: [0.2, 1],
      faults: ['changeMembers', 'crash', 'split'],
    },
  ],
  ['backlogs', { members: 3, ...busy, clients: 9, locks: 2, phaseWorkMax: 1, faults: ['crash', 'away'] }],
  ['crashes at the founding', { bootstrapCrashes: 3, bootstrapNetworkFaults: true, bootstrapWipes: 0, faultsMs: 8000 }],
]
