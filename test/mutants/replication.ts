// Mutants of log replication: appends, acknowledgments, commits and linearizable reads.
import type { Mutant } from './mutant.ts'

export const replicationMutants: readonly Mutant[] = [
  {
    number: 3,
    name: 'an entry of an earlier term is committed by counting',
    breaks: 'B13, C08',
    edits: [
      {
        file: 'src/raft/commit.ts',
        find: 'if (index <= state.commitIndex || termAt(state.log, index) !== state.currentTerm)\n        return;',
        put: `if (index <= state.commitIndex) return;
    if (termAt(state.log, index) !== state.currentTerm) return commitUpTo(state, index, effects);`,
      },
    ],
  },
  {
    number: 4,
    name: 'a follower commits entries that may differ from those of the leader',
    breaks: 'B20',
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'Math.min(follower.leaderCommit, follower.verifiedIndex)',
        put: 'Math.min(follower.leaderCommit, state.log.lastIndex)',
      },
    ],
  },
  {
    number: 5,
    name: 'an append truncates entries that already match',
    breaks: 'B25, B26',
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'entries.findIndex(({ index, term }) => !hasEntry(state, index, term))',
        put: 'entries.findIndex(({ index }) => index > log.start.index)',
      },
    ],
  },
  {
    number: 7,
    name: 'a new leader serves reads before it has committed an entry of its own term',
    breaks: 'S6, B65',
    edits: [
      {
        file: 'src/raft/reads.ts',
        find: 'leader.reads.waiting.length > 0 && hasCommittedInTerm(state, leader);',
        put: 'leader.reads.waiting.length > 0;',
      },
    ],
  },
  {
    number: 8,
    name: 'a response to an earlier heartbeat round confirms a read',
    breaks: 'S6, B67',
    edits: [
      {
        file: 'src/raft/reads.ts',
        find: 'leader.rounds.current) < confirming.round',
        put: 'leader.rounds.current) < confirming.round - 1',
      },
    ],
  },
  {
    number: 13,
    name: 'a follower acknowledges entries before they are on disk',
    breaks: 'S3, B11, C11',
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'return asIndex(Math.min(follower.verifiedIndex, state.durability.durableIndex));',
        put: 'return follower.verifiedIndex;',
      },
    ],
  },
  {
    number: 17,
    name: 'a truncation does not lower the durable index',
    breaks: 'B22, B23, H29',
    edits: [
      {
        file: 'src/raft/durability.ts',
        find: 'if (first.index <= durability.durableIndex)\n        durability.durableIndex = asIndex(first.index - 1);',
        put: '',
      },
    ],
  },
  {
    number: 18,
    name: 'a rejection raises the match index of a follower',
    breaks: 'B15',
    edits: [
      {
        file: 'src/raft/replication.ts',
        find: 'if (isFromVoter(state, from, voter))\n        noteContact(leader, progress, message.round);',
        put: `if (isFromVoter(state, from, voter)) {
        noteContact(leader, progress, message.round);
        progress.countedIndex = Math.max(progress.countedIndex, message.hintIndex);
    }`,
      },
    ],
  },
  {
    name: 'a leader counts its own log before it is on disk',
    breaks: 'S3, B11, B12',
    edits: [
      {
        file: 'src/raft/commit.ts',
        find: "'voterMatchIndex', state.durability.durableIndex)",
        put: "'voterMatchIndex', state.log.lastIndex)",
      },
    ],
  },
  {
    name: 'reads are served without a heartbeat round',
    breaks: 'S6, B66',
    edits: [
      {
        file: 'src/raft/reads.ts',
        find: "if (reachedByVoters(state, leader, 'roundAnswered', leader.rounds.current) < confirming.round)\n        return;",
        put: '',
      },
    ],
  },
  {
    name: 'an entry is durable when an earlier write at its index completes',
    breaks: 'H29, B23',
    edits: [
      {
        file: 'src/raft/durability.ts',
        find: 'while ((durability.unsynced.at(-1)?.firstIndex ?? -1) >= first.index)\n        durability.unsynced.pop();',
        put: `const older = durability.unsynced.findLast((span) => span.firstIndex <= first.index);
    while ((durability.unsynced.at(-1)?.firstIndex ?? -1) >= first.index) durability.unsynced.pop();
    if (older !== undefined) return void effects.push({ kind: 'persist', writeNumber, hardState: null,
        truncateFrom: write.replaced ? first.index : null, entries: write.entries, trimTo: null });`,
      },
    ],
  },
  {
    name: 'heartbeat responses wait for pending disk writes',
    breaks: 'H35, B62',
    edits: [{ file: 'src/raft/follower.ts', find: 'if (isNewRound || isRepeated ||', put: 'if (isRepeated ||' }],
  },
  {
    name: 'a delayed response counts as contact at its arrival time',
    breaks: 'B54',
    edits: [
      {
        file: 'src/raft/replication.ts',
        find: 'roundStartedAt(leader.rounds, round)',
        put: 'roundStartedAt(leader.rounds, leader.rounds.current)',
      },
    ],
  },
  {
    name: 'a leader keeps its match index for a member that has restarted',
    breaks: 'B22',
    edits: [
      {
        file: 'src/raft/replication.ts',
        find: 'progress.matchIndex = asIndex(0);\n        progress.voterMatchIndex = asIndex(0);',
        put: '',
      },
    ],
  },
  {
    name: 'after a truncation, cluster time continues from a dropped entry',
    breaks: 'S5, B24',
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'log.lastTime = log.window.at(-1)?.time ?? asClusterTime(0);',
        put: '',
      },
    ],
  },
]
