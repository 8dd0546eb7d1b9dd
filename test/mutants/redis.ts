// Mutants of the Redis port: of the rules that keep an abandoned command from taking effect late.
import type { Edit, Mutant } from './mutant.ts'

const window = 'src/redis/write-window.ts'
const connection = 'src/redis/connection.ts'
const rules = 'src/lockfsm/rules/keys.ts'
const unseen = 'only the Redis simulation has connections'

function mutant(breaks: string, name: string, edit: Edit, test = 'sim/redis/histories'): Mutant {
  return { name, breaks, edits: [edit], tests: [test], unseen }
}

export const redisMutants: readonly Mutant[] = [
  {
    name: 'a Redis connection may write at any time, as in 0.3.0',
    breaks: 'H82',
    tests: ['sim/redis/seeds'],
    unseen,
    edits: [{ file: 'src/redis/server.ts', find: 'null, port, this.#watch.accept()', put: 'null, port, null' }],
  },
  mutant('H82', 'the window of a write begins when the node reads it', {
    file: window,
    find: 'const { polledAt } = this.#watch',
    put: 'const polledAt = this.#watch.clock.now()',
  }),
  mutant('H82', 'a connection from the backlog counts as new', {
    file: window,
    find: 'new WriteWindow(this, this.#acceptedAllAt)',
    put: 'new WriteWindow(this, this.clock.now())',
  }),
  mutant('H82', 'a close does not shorten the window', { file: connection, find: 'window?.clientClosed()', put: '' }),
  mutant('H82', 'a reply does not restart the window', {
    file: connection,
    find: 'this.window?.replied()',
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
    file: 'src/node/replica.ts',
    find: 'this.#leader !== null || leader !== null',
    put: 'this.#leader !== null',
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
    file: 'src/node/replica.ts',
    find: 'this.leaderViews++',
    put: '',
  }),
  mutant('H84', 'a connection outlasts a stall', { file: window, find: 'this.#stalls++', put: '' }),
  mutant('H85', 'a Redis read does not wait for uncommitted entries', {
    file: 'src/service/core/reads.ts',
    find: ': replica.logBarrier',
    put: ': replica',
  }),
]
