// Short explorations of every model (`npm test -- explore` runs longer ones). Also shows that the checker can fail: it
// finds each deliberately broken Raft core and lock table, with a short counterexample.
import t from 'tap'
import * as broken from './broken-cores.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { missingCommands } from '../sim/coverage/commands.ts'
import { whyNotExplored } from './lock-actions.ts'
import type { LockBounds } from './lock-actions.ts'
import { LockSpace } from './lock-space.ts'
import type { Table } from './lock-space.ts'
import type { RaftBounds } from './moves.ts'
import { RaftSpace } from './raft-space.ts'
import { explore } from './search.ts'
import type { Core } from './turn.ts'
import { smallest, spaceOf, models } from './models.ts'

for (const [name, world] of Object.entries(models)) {
  t.test(`the first states of the model ${name} satisfy all invariants`, async (t) => {
    const { violation, states } = explore(spaceOf(world), 1500)
    t.equal(violation, null)
    t.equal(states, 1500)
  })
}

t.test('the lock table models use every kind of command that is not explicitly exempt', async (t) => {
  const applied = new Set<string>()
  const table: Table = (state, entry) => {
    for (const { command } of entry.commands) applied.add(command.kind)
    return apply(state, entry)
  }
  explore(new LockSpace({ commands: 3, passes: 0, modes: 'mixed' }, table), 1500)
  explore(new LockSpace({ commands: 2, passes: 0, modes: 'runs' }, table), 1500)
  explore(new LockSpace({ commands: 2, passes: 0, modes: 'pair' }, table), 1500)
  explore(new LockSpace({ commands: 2, passes: 0, modes: 'revoked' }, table), 1500)
  explore(new LockSpace({ commands: 2, passes: 0, modes: 'keys' }, table), 1500)
  t.same(missingCommands(applied, whyNotExplored), [])
})

const cores: readonly {
  readonly name: string
  readonly core: Core
  readonly bounds: Partial<RaftBounds>
  readonly message: RegExp
  readonly steps: number
}[] = [
  {
    name: 'sends messages before their state is on disk',
    core: broken.sendsBeforeSync,
    bounds: { from: 'nothing' },
    message: /speaks in a term it has not stored/,
    steps: 1,
  },
  {
    name: 'votes twice in a term',
    core: broken.votesTwice,
    bounds: { from: 'nothing' },
    message: /a vote is given once/,
    steps: 6,
  },
  {
    name: 'commits entries of old terms by counting',
    core: broken.countsOldTerms,
    bounds: { from: 'uncommitted' },
    message: /of an earlier term by counting/,
    steps: 8,
  },
  {
    name: 'truncates on any overlap',
    core: broken.truncatesOnOverlap,
    bounds: { commands: 2, duplicates: 1, network: 'any' },
    message: /what is verified is in the log/,
    steps: 5,
  },
  {
    name: 'acknowledges entries that it has not stored',
    core: broken.acknowledgesReceived,
    bounds: { from: 'nothing' },
    message: /acknowledges entry 1, which is not on its disk/,
    steps: 6,
  },
  {
    name: 'answers reads without a heartbeat round',
    core: broken.readsWithoutRound,
    bounds: { reads: 1 },
    message: /stale read/,
    steps: 11,
  },
  {
    name: 'considers a snapshot stored on arrival',
    core: broken.trustsSnapshots,
    bounds: { checkpoints: 1, disks: 1 },
    message: /believed to be durable/,
    steps: 7,
  },
  {
    name: 'counts itself after its own removal',
    core: broken.countsNonVoters,
    bounds: { changes: 1 },
    message: /is committed on 1 disks/,
    steps: 5,
  },
  {
    name: 'counts a disk as soon as it is named as a replacement',
    core: broken.countsReplacementEarly,
    bounds: { disks: 1 },
    message: /is committed on 1 disks/,
    steps: 9,
  },
]
for (const { name, core, bounds, message, steps } of cores) {
  t.test(`exploration finds a core that ${name}`, async (t) => {
    const { violation, states } = explore(new RaftSpace({ ...smallest, ...bounds }, core), 50_000)
    t.comment(`${states} states; ${violation?.message}\n${violation?.script.join('\n')}`)
    t.match(violation?.message, message)
    t.equal(violation?.script.length, steps)
  })
}

const tables: readonly {
  readonly name: string
  readonly table: Table
  readonly message: RegExp
  readonly bounds: LockBounds
}[] = [
  {
    name: 'reuses tokens',
    table: broken.resetsTokens,
    message: /token|counter/,
    bounds: { commands: 3, passes: 0, modes: 'exclusive' },
  },
  {
    name: 'ends sessions early',
    table: broken.endsEarly,
    message: /may believe so until/,
    bounds: { commands: 1, passes: 1, modes: 'exclusive' },
  },
  {
    name: 'passes over the first waiter',
    table: broken.skipsFirstWaiter,
    message: /is served before waiter/,
    bounds: { commands: 4, passes: 0, modes: 'exclusive' },
  },
]
for (const { name, table, message, bounds } of tables) {
  t.test(`exploration finds a lock table that ${name}`, async (t) => {
    const { violation, states } = explore(new LockSpace(bounds, table), 20_000)
    t.comment(`${states} states; ${violation?.message}\n${violation?.script.join('\n')}`)
    t.match(violation?.message, message)
  })
}
