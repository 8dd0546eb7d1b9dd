// Mutants of the Redis port: of the rules that keep an abandoned command from taking effect late, and of those
// that keep a delayed release from being lost.
import type { Edit, Mutant } from './mutant.ts'

const window = 'src/redis/write-window.ts'
const connection = 'src/redis/connection.ts'
const watch = 'src/redis/port-watch.ts'
const transaction = 'src/service/key-transaction.ts'
const cutoffs = 'src/node/core/cutoffs.ts'
const rules = 'src/lockfsm/rules/keys.ts'

const historiesOf = (breaks: string): string =>
  ['H86', 'H87', 'H88'].includes(breaks) ? 'sim/redis/stalls' : 'sim/redis/histories'

function mutant(breaks: string, name: string, edit: Edit, test = historiesOf(breaks)): Mutant {
  return { name, breaks, edits: [edit], tests: [test] }
}

export const redisMutants: readonly Mutant[] = [
  {
    name: 'a Redis connection may write at any time, as in 0.3.0',
    breaks: 'H82',
    tests: ['sim/redis/seeds'],
    edits: [{ file: 'src/redis/lock-commands.ts', find: 'owner, watched, window,', put: 'owner, watched,' }],
  },
  mutant('H82', 'the window of a write begins when the node reads it', {
    file: window,
    find: 'this.#inputAfter = polled',
    put: 'this.#inputAfter = { ...polled, at: this.#watch.clock.now() }',
  }),
  mutant('H82', 'a connection from the backlog counts as new', {
    file: watch,
    find: 'return this.#accepted',
    put: 'return this.#takeMark()',
  }),
  mutant('H82', 'a close does not shorten the window', {
    file: connection,
    find: 'deps.window.clientClosed()',
    put: '',
  }),
  mutant('H82', 'a reply does not restart the window', {
    file: connection,
    find: 'this.#deps.window.replied()',
    put: '',
  }),
  mutant('H82', 'slow replies extend the window of the commands behind them', {
    file: window,
    find: 'silentMs < redisLimits.steadyReplyMs',
    put: 'true',
  }),
  mutant('H82', 'a new command has a whole window on a silent connection', {
    file: window,
    find: 'Math.min(since, this.#silentSince)',
    put: 'since',
  }),
  mutant('H83', 'a write is stamped while cluster time stands still', {
    file: 'src/node/commands/validity.ts',
    find: 'termAt(log, appliedIndex) !== currentTerm',
    put: 'false',
  }),
  mutant('H84', 'a connection from a time without a leader can write under the next one', {
    file: cutoffs,
    find: 'this.count++',
    put: 'this.count += Number(this.#leaderTerm !== null)',
  }),
  mutant('H83', 'the lock table ignores the time of a validity', {
    file: rules,
    find: ' && state.time <= validity.until',
    put: '',
  }),
  mutant(
    'H83',
    'the lock table ignores the term of a validity',
    { file: rules, find: 'validity.term === term && ', put: '' },
    'lockfsm/rules/keys',
  ),
  mutant('H83', 'a write is not backdated before cluster version 6', {
    file: 'src/node/commands/validity.ts',
    find: 'Math.max(0, until - ageMaxMs)',
    put: 'table.time',
  }),
  mutant('H83', 'a write is resent to the next leader before cluster version 6', {
    file: 'src/node/commands/command-outbox.ts',
    find: 'command.validity === undefined && isOutOfTime(submission)',
    put: 'false',
  }),
  mutant('H84', 'a connection outlasts the leader of its node', {
    file: cutoffs,
    find: 'this.count++',
    put: '',
  }),
  mutant('H84', 'a connection outlasts a stall', {
    file: watch,
    find: 'now - this.#ranAt >= redisLimits.stallMs',
    put: 'false',
  }),
  mutant('H85', 'a Redis read does not wait for uncommitted entries', {
    file: 'src/service/core/reads.ts',
    find: ': replica.logBarrier',
    put: ': replica',
  }),
  mutant('H85', 'a Redis read reuses a barrier from before a write of its node', {
    file: transaction,
    find: 'replica.logBarrier.invalidate()',
    put: '',
  }),
  mutant('H85', 'Redis reads share a barrier for longer than a short timeout', {
    file: 'src/node/calls/log-barrier.ts',
    find: 'unseenEntryMs = 25',
    put: 'unseenEntryMs = 500',
  }),
  mutant('H84', 'a leader that was cut off and replaced keeps its connections', {
    file: cutoffs,
    find: "this.#wasLeader = role.kind === 'leader'",
    put: '',
  }),
  mutant('H82', 'a key that was updated counts as old', {
    file: 'src/node/core/key-writes.ts',
    find: 'this.#byGrant.get(grant)?.revision !== revision',
    put: '!this.#byGrant.has(grant)',
  }),
  mutant('H82', 'a close after a short timeout leaves time to write', {
    file: window,
    find: 'this.mayHaveTimedOut(arrival, this.#closedAt)',
    put: 'false',
  }),
  mutant('H82', 'a late write is backdated although its client relies on it', {
    file: window,
    find: 'this.#closedAt === null ? this : null',
    put: 'null',
  }),
  mutant('H82', 'a new value counts as an extension', {
    file: transaction,
    find: 'change.value === null',
    put: "change.kind === 'update'",
  }),
  mutant('H86', 'a release needs an open window, as in 0.4.0', {
    file: transaction,
    find: '!releasesOrExtends(keys) && ',
    put: '',
  }),
  mutant('H86', 'a key is reported before a mark includes it', {
    file: transaction,
    find: 'writes.length === 0',
    put: 'true',
  }),
  mutant('H86', 'a late write blocks the release behind it', {
    file: window,
    find: 'backdated.get(write)',
    put: 'undefined',
  }),
  mutant('H86', 'a stall uses up the wait for an outcome', {
    file: 'src/node/calls/calls.ts',
    find: 'this.#resumedAt = now',
    put: '',
  }),
  mutant('H86', 'a stall uses up the wait for a leader', {
    file: 'src/redis/lock-commands.ts',
    find: 'watch.resumedAt > resumedAt',
    put: 'false',
  }),
  mutant('H86', 'the commands of a closed connection are canceled', {
    file: 'src/redis/server.ts',
    find: '!this.#windows.has(connection)',
    put: 'true',
  }),
  mutant('H87', 'every leader change closes the Redis connections, as in 0.4.0', {
    file: cutoffs,
    find: ' && this.#silentMs >= limitMs',
    put: '',
  }),
  mutant('H88', 'a release that crosses the close is lost', {
    file: connection,
    find: "('ending', 'drained')",
    put: "('ending', 'closing')",
  }),
  mutant('H88', 'an unanswered DEL is executed', {
    file: 'src/redis/lock-commands.ts',
    find: 'isUnanswered && statement.deletesByName',
    put: 'false',
  }),
]
