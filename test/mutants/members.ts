// Mutants of membership changes: adding, promoting, removing and moving members.
import type { Edit, Mutant } from './mutant.ts'

const changes = 'src/raft/member-changes.ts'
const tests = ['raft/member-changes', 'raft/scripts', 'sim/histories/members']

function mutant(name: string, breaks: string, edit: Edit, more: Partial<Mutant> = {}): Mutant {
  return { name, breaks, edits: [edit], tests, ...more }
}

export const memberMutants: readonly Mutant[] = [
  mutant(
    'a learner counts towards a commit',
    'B17, B75',
    {
      file: 'src/raft/quorum.ts',
      find: 'for (const voter of voters)',
      put: 'for (const voter of new Set([...voters, ...progress.keys()]))',
    },
    { number: 6 },
  ),
  mutant(
    'members change before the leader has committed an entry of its term',
    'B93',
    { file: changes, find: '!hasCommittedInTerm(state, role)', put: 'false' },
    { number: 16 },
  ),
  mutant('members change while another change is not committed', 'B94', {
    file: changes,
    find: 'if (isChanging(state))',
    put: 'if (false)',
  }),
  mutant('a removed leader counts its own disk', 'B95', {
    file: 'src/raft/quorum.ts',
    find: 'for (const voter of voters)',
    put: 'for (const voter of new Set([...voters, self]))',
  }),
  mutant('a removed candidate counts its own vote', 'B95, H67', {
    file: 'src/raft/quorum.ts',
    find: 'voters.filter((voter) => granted.has(voter)).length',
    put: 'granted.size',
  }),
  mutant('a removed leader does not step down', 'B95', {
    file: 'src/raft/transfer.ts',
    find: 'if (!isEligible(state))',
    put: 'if (false)',
  }),
  mutant('a leader steps down as soon as it has appended its removal', 'B95, H67', {
    file: 'src/raft/configuration.ts',
    find: 'newest === undefined || !isChanging(state)',
    put: 'true',
  }),
  mutant('a learner campaigns', 'B60', { file: 'src/raft/election.ts', find: ' && isEligible(state)', put: '' }),
  mutant('a learner refuses its vote', 'H66', {
    file: 'src/raft/election.ts',
    find: 'isVoter(state) && voter !== null',
    put: 'isVoter(state) && isEligible(state) && voter !== null',
  }),
  mutant('a learner is sent entries that are not committed', 'H68', {
    file: 'src/raft/replication.ts',
    find: 'state.voters.includes(member) ?',
    put: 'true ?',
  }),
  mutant('a membership change survives the truncation of its entry', 'B94', {
    file: 'src/raft/follower.ts',
    find: 'replaced || log.changes',
    put: 'log.changes',
  }),
  mutant('a member that the log does not name yet is ignored', 'H65', {
    file: 'src/raft/step.ts',
    find: 'from === state.self ||',
    put: 'from === state.self || !state.members.includes(from) ||',
  }),
  mutant('a member that the log does not name yet is treated as removed', 'H65', {
    file: 'src/node/membership/roster.ts',
    find: 'raft.commitIndex < memberSince',
    put: 'false',
  }),
  mutant('a member without a state ignores the snapshot of a leader that it does not know', 'H65', {
    file: 'src/node/membership/roster.ts',
    find: '[...this.ids(), leader ?? this.#options.self]',
    put: 'this.ids()',
  }),
  mutant('a removed node keeps its attempts', 'H69', {
    file: 'src/node/core/table-entry.ts',
    find: "note.change === 'remove'",
    put: 'false',
  }),
  mutant('a new node treats entries from before it joined as its removal', 'H70', {
    file: 'src/node/membership/membership.ts',
    find: '(this.#memberSince ?? Infinity) < index',
    put: 'index > 0',
  }),
  mutant('a re-registered disk acts as a voter before its snapshot is durable', 'H28', {
    file: 'src/raft/durability.ts',
    find: '    durability.awaitedWrite = writeNumber;',
    put: '',
  }),
  mutant('a learner is promoted however far behind it is', 'B96', {
    file: 'src/node/membership/reconfiguration.ts',
    find: 'progress.voterMatchIndex >= round.target',
    put: 'true',
  }),
  mutant('a member announces its new address before the move is committed', 'H71', {
    file: 'src/node/membership/roster.ts',
    find: ' && !isYetToMove',
    put: '',
  }),
  mutant('a peer whose handshake had no address is never asked again', 'H71', {
    file: 'src/node/links/peers.ts',
    find: 'lacksAddress: () => peer.inbound?.close()',
    put: 'lacksAddress: () => {}',
  }),
]
