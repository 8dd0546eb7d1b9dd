// Mutants of leader election: votes, pre-votes, leadership transfer and quorum size.
import type { Mutant } from './mutant.ts'

export const electionMutants: readonly Mutant[] = [
  {
    number: 1,
    name: 'messages, votes included, do not wait for the disk',
    breaks: 'B01, C11',
    edits: [
      {
        file: 'src/raft/durability.ts',
        find: 'after: awaitedWrite > doneWrite ? awaitedWrite : null,',
        put: 'after: null,',
      },
    ],
  },
  {
    number: 2,
    name: 'a granted vote is not stored',
    breaks: 'B02, B05, C10',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'state.votedFor = from;\n        persistHardState(state, effects);',
        put: 'state.votedFor = from;',
      },
    ],
  },
  {
    number: 20,
    name: 'granting a pre-vote resets the election timeout',
    breaks: 'B46, L3',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'const term = granted ? message.term : state.currentTerm;',
        put: `const term = granted ? message.term : state.currentTerm;
    if (granted) state.role.electionDeadline = state.now + drawElectionTimeout(state);`,
      },
    ],
  },
  {
    number: 21,
    name: 'a leader without contact to a majority does not step down',
    breaks: 'B51, L3',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'state.now - contactAt <= state.options.electionTimeoutMaxMs',
        put: 'true',
      },
    ],
  },
  {
    number: 23,
    name: 'half of the members are a majority',
    breaks: 'B18',
    edits: [
      {
        file: 'src/raft/quorum.ts',
        find: 'return Math.floor(memberCount / 2) + 1;',
        put: 'return Math.max(1, Math.floor(memberCount / 2));',
      },
    ],
  },
  {
    number: 24,
    name: 'the index that a majority has reached is read from an unsorted list',
    breaks: 'B16',
    edits: [
      {
        file: 'src/raft/quorum.ts',
        find: 'let greatest = null;',
        put: 'let greatest = null; return values[needed - 1] ?? 0;',
      },
    ],
  },
  {
    name: 'a candidate counts its own vote before it is on disk',
    breaks: 'B01',
    edits: [
      {
        file: 'src/raft/roles.ts',
        find: "{ kind: 'candidate', voteWrite, grantedBy: new Set(),",
        put: "{ kind: 'candidate', voteWrite, grantedBy: new Set([state.self]),",
      },
    ],
  },
  {
    name: 'the longer log gets the vote, whatever its last term',
    breaks: '§5.4.1, C04',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'if (theirs.lastLogTerm !== ours)\n        return theirs.lastLogTerm > ours;',
        put: '',
      },
    ],
  },
  {
    name: 'a follower with a live leader still votes for others',
    breaks: 'L3, B48',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'return state.now - role.leaderHeardAt < state.options.electionTimeoutMinMs;',
        put: 'return false;',
      },
    ],
  },
  {
    name: 'a member that lacks entries accepts a leadership transfer',
    breaks: 'B56',
    edits: [
      {
        file: 'src/raft/transfer.ts',
        find: 'state.log.lastIndex < message.lastLogIndex || ',
        put: '',
      },
    ],
  },
  {
    name: 'a pre-vote granted in an earlier round is accepted',
    breaks: 'B45',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'message.preVoteRound !== role.preVoteRound || ',
        put: '',
      },
    ],
  },
  {
    name: 'a granted pre-vote already increments the term of the candidate',
    breaks: 'B47',
    edits: [
      {
        file: 'src/raft/step.ts',
        find: 'return !message.granted;',
        put: 'return true;',
      },
    ],
  },
]
