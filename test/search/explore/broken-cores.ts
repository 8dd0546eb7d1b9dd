// Wrappers that add a deliberate bug to the real Raft core or lock table: bugs that other systems shipped
// (test/search/mutants), or violations of Holdfast's own rules. The model checker must find each of them.
import { asIndex, asNodeId, asProcessEpoch, asToken } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { advanceCommit, commitUpTo } from '../../../src/raft/commit.ts'
import { persistEntries } from '../../../src/raft/durability.ts'
import type { Effect } from '../../../src/raft/effect.ts'
import { replaceFrom, termAt } from '../../../src/raft/log.ts'
import { currentDisk, currentDiskSince } from '../../../src/raft/voter-disks.ts'
import { reachedByMajority } from '../../../src/raft/quorum.ts'
import { step } from '../../../src/raft/step.ts'
import type { Table } from './lock-space.ts'
import type { Core } from './turn.ts'

/** Like mutation 2: a vote is forgotten when another candidate of the term asks. */
export const votesTwice: Core = (state, input) => {
  const isAsked = input.kind === 'message' && input.message.kind === 'requestVote'
  if (isAsked && input.message.term === state.currentTerm && state.role.kind === 'follower') state.votedFor = null
  return step(state, input)
}

/** A deliberate bug: commits any entry that is on a majority, regardless of its term (Raft paper, Figure 8; mutant 3). */
export const countsOldTerms: Core = (state, input) => {
  const effects: Effect[] = [...step(state, input)]
  if (state.role.kind !== 'leader') return effects
  const durable = [...state.role.progress.values()].map(({ voterMatchIndex }) => voterMatchIndex)
  const reached = asIndex(reachedByMajority([state.durability.durableIndex, ...durable]))
  if (reached >= state.role.termStart) return effects
  commitUpTo(state, reached, effects)
  return effects
}

/** A deliberate bug: an append of entries that the log already has truncates what follows them (mutant 5). */
export const truncatesOnOverlap: Core = (state, input) => {
  if (input.kind !== 'message' || input.message.kind !== 'appendEntries') return step(state, input)
  const { entries, term, prevLogIndex, prevLogTerm } = input.message
  const effects: Effect[] = [...step(state, input)]
  const last = entries.at(-1)
  const isHeld = term === state.currentTerm && termAt(state.log, prevLogIndex) === prevLogTerm
  if (last === undefined || !isHeld || last.index >= state.log.lastIndex) return effects
  replaceFrom(state.log, entries)
  persistEntries(state, effects, { entries, replaced: true })
  return effects
}

/** Mutations 1 and 13: messages are sent before the state they depend on is durable. */
export const sendsBeforeSync: Core = (state, input) =>
  step(state, input).map((effect) => (effect.kind === 'send' ? { ...effect, after: null } : effect))

/** A deliberate bug: a follower acknowledges entries that it has received but not persisted (mutant 13). */
export const acknowledgesReceived: Core = (state, input) =>
  step(state, input).map((effect) =>
    effect.kind === 'send' && effect.message.kind === 'appendAccepted'
      ? { ...effect, message: { ...effect.message, matchIndex: state.log.lastIndex } }
      : effect,
  )

/** A leader serves reads without confirming its leadership. */
export const readsWithoutRound: Core = (state, input) => {
  if (input.kind !== 'read' || state.role.kind !== 'leader') return step(state, input)
  return [
    ...step(state, { kind: 'tick', now: input.now }),
    { kind: 'readReady', id: input.id, index: state.commitIndex },
  ]
}

/** A snapshot is treated as durable as soon as it arrives. */
export const trustsSnapshots: Core = (state, input) => {
  const effects = step(state, input)
  if (effects.some(({ kind }) => kind === 'installSnapshot')) {
    state.durability.durableIndex = state.log.lastIndex
    state.durability.unsynced.length = 0
  }
  return effects
}

/** H28: an empty disk counts toward quorums as soon as it is named as a replacement. */
export const countsReplacementEarly: Core = (state, input) => {
  if (input.kind !== 'message' || input.voter !== null) return step(state, input)
  const disk = currentDiskSince(state, input.from) > 0 ? currentDisk(state, input.from) : null
  return step(state, { ...input, voter: disk === null ? null : { disk, since: state.log.lastIndex } })
}

/** B17, B95: the leader counts non-voters, including itself after removal, toward the commit quorum. */
export const countsNonVoters: Core = (state, input) => {
  const effects: Effect[] = [...step(state, input)]
  const { role, voters } = state
  if (role.kind !== 'leader') return effects
  state.voters = [state.self, ...role.progress.keys()]
  advanceCommit(state, role, effects)
  state.voters = voters
  return effects
}

/** A deliberate bug: tokens start again from 1 when no lock is held (mutant 12). */
export const resetsTokens: Table = (state, entry) => {
  if (state.held === 0) state.nextToken = asToken(1)
  return apply(state, entry)
}

/** A session that holds a lock ends as soon as time advances, before its TTL has expired. */
export const endsEarly: Table = (state, entry) => {
  const isIdle = entry.commands.length === 0
  const outcomes = apply(state, entry)
  const sessions = [...state.locks.values()].flatMap(({ holder }) => holder?.session ?? [])
  const [session] = isIdle ? sessions : []
  if (session === undefined) return outcomes
  const commandId = { node: asNodeId('n9'), epoch: asProcessEpoch(1), number: state.nextToken }
  const command = { kind: 'closeSession', session: session.id } as const
  return [...outcomes, ...apply(state, { time: state.time, commands: [{ commandId, command }] })]
}

/** A release skips the first waiter in the queue. */
export const skipsFirstWaiter: Table = (state, entry) => {
  const isRelease = entry.commands.some(({ command }) => command.kind === 'release')
  const lines = [...state.locks.values()].map(({ queue }) => queue).filter(({ length }) => isRelease && length > 1)
  const firsts = lines.map((queue) => queue.first(1))
  for (const queue of lines) queue.remove(0)
  const outcomes = apply(state, entry)
  lines.forEach((queue, place) => {
    for (const wait of firsts[place] ?? []) queue.push(wait)
    queue.sort((a, b) => a.sequence - b.sequence)
  })
  return outcomes
}
