// Symmetry reduction assumes that the Raft core does not depend on member IDs. This test repeats every step of some
// explorations with permuted IDs.
import t from 'tap'
import { isEligible } from '../../../src/raft/configuration.ts'
import type { Effect } from '../../../src/raft/effect.ts'
import type { RaftState } from '../../../src/raft/state.ts'
import { step } from '../../../src/raft/step.ts'
import { textOf } from './interned.ts'
import { mirrored, renamed, rotatedBy, unchanged } from './symmetry.ts'
import type { Permutation } from './symmetry.ts'
import { RaftSpace } from './raft-space.ts'
import { explore } from './search.ts'
import type { Core } from './turn.ts'
import { smallest } from './models.ts'

t.test('the core behaves the same under any permutation of member IDs', async (t) => {
  let steps = 0
  const compared: Core = (state, input) => {
    // The one exception: a removed leader breaks ties between successors by ID.
    if (state.role.kind === 'leader' && !isEligible(state)) return step(state, input)
    const others = [mirrored, rotatedBy(1), rotatedBy(2)].map((naming) => {
      const other = renamedState(state, naming)
      return { naming, other, effects: step(other, renamed(input, naming)) }
    })
    const effects = step(state, input)
    for (const { naming, other, effects: theirs } of others) {
      const ours = textOf([renamedState(state, naming), inOrder(renamed(effects, naming))])
      if (textOf([renamed(other, unchanged), inOrder(theirs)]) !== ours)
        t.fail(`${naming.join()}: ${textOf(input)} at ${textOf(state)}`)
    }
    steps++
    return effects
  }
  for (const bounds of [{ commands: 1, crashes: 1, drops: 1 }, { disks: 1, checkpoints: 1 }, { changes: 2 }]) {
    explore(new RaftSpace({ ...smallest, ...bounds }, compared), 5000)
  }
  t.ok(steps > 1000, `compared ${steps} steps`)
})

function renamedState(state: RaftState, naming: Permutation): RaftState {
  const other = renamed(state, naming)
  return { ...other, members: other.members.toSorted(), voters: other.voters.toSorted() }
}

/** Sorts effects by recipient, because the core sends in ID order and the order between recipients is irrelevant. */
function inOrder(effects: readonly Effect[]): readonly Effect[] {
  const to = (effect: Effect): string => ('to' in effect && effect.kind === 'send' ? effect.to : '')
  return effects.toSorted((a, b) => (to(a) < to(b) ? -1 : to(a) > to(b) ? 1 : 0))
}

t.test('rotating the IDs three times, or mirroring them twice, changes nothing', async (t) => {
  const disks = ['n1.1', 'n2.12', 'n3']
  const by = (naming: Permutation, times: number): readonly string[] =>
    Array.from({ length: times }).reduce<readonly string[]>((names) => renamed(names, naming), disks)
  t.same(by(rotatedBy(1), 1), ['n2.1', 'n3.12', 'n1'])
  t.same(by(rotatedBy(1), 2), by(rotatedBy(2), 1))
  t.same(by(rotatedBy(1), 3), disks)
  t.same(by(mirrored, 1), ['n1.1', 'n3.12', 'n2'])
  t.same(by(mirrored, 2), disks)
})
