// Mutants of the Raft core's handling of disk replacement, snapshots and log compaction.
import type { Mutant } from './mutant.ts'

export const diskMutants: readonly Mutant[] = [
  {
    name: 'a snapshot at or below the commit index is installed',
    breaks: 'B79, B89',
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: 'return hasState ? index > commitIndex : index >= log.start.index;',
        put: 'return index >= log.start.index;',
      },
    ],
  },
  {
    name: 'conflicting entries after an installed snapshot are kept',
    breaks: 'B79',
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: 'termAt(log, snapshot.index) === snapshot.term;',
        put: 'termAt(log, snapshot.index) !== null;',
      },
    ],
  },
  {
    name: 'entries are trimmed before they are on disk',
    breaks: 'H30',
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: 'Math.min(upTo, state.appliedIndex, durability.durableIndex)',
        put: 'Math.min(upTo, state.appliedIndex)',
      },
    ],
  },
  {
    name: 'a wiped node counts toward quorums as soon as it has caught up',
    breaks: 'H28, B90',
    edits: [
      {
        file: 'src/node/membership/bootstrap.ts',
        find: "currentDisk === diskId ? null : 'stranger'",
        put: "currentDisk !== undefined ? null : 'stranger'",
      },
      {
        file: 'src/raft/voter-disks.ts',
        find: 'return voter !== null && voter.disk === currentDisk(state, member) && voter.since >= currentDiskSince(state, member);',
        put: 'return voter !== null;',
      },
      {
        file: 'src/raft/voter-disks.ts',
        find: 'return voterSince !== null && isCurrent && voterSince >= currentDiskSince(state, self);',
        put: 'return voterSince !== null;',
      },
      {
        file: 'src/raft/disk-replacement.ts',
        find: 'if (state.storingVoterSince !== null || currentDisk(state, state.self) !== state.diskId || isVoter(state))',
        put: 'if (state.storingVoterSince !== null || state.commitIndex === 0 || isVoter(state))',
      },
    ],
    tests: ['sim/histories/replaced-disks', 'sim/histories/lost-nodes'],
  },
  {
    name: 'a new disk votes as soon as its replacement is in its log',
    breaks: 'H28',
    edits: [
      {
        file: 'src/raft/disk-replacement.ts',
        find: 'if (since > state.commitIndex || since > state.durability.durableIndex)\n        return;',
        put: '',
      },
    ],
  },
  {
    name: 'messages from a replaced disk still count',
    breaks: 'H28, B21',
    edits: [
      {
        file: 'src/raft/voter-disks.ts',
        find: 'return voter !== null && voter.disk === currentDisk(state, member) && voter.since >= currentDiskSince(state, member);',
        put: 'return voter !== null;',
      },
    ],
  },
  {
    name: 'a re-registered disk counts toward quorums because of an earlier entry',
    breaks: 'H28',
    edits: [
      {
        file: 'src/raft/voter-disks.ts',
        find: '&& voter.since >= currentDiskSince(state, member);',
        put: ';',
      },
      {
        file: 'src/raft/voter-disks.ts',
        find: '&& voterSince >= currentDiskSince(state, self);',
        put: ';',
      },
    ],
  },
  {
    name: 'a member is replaced while another replacement is not committed',
    breaks: 'B94',
    edits: [
      {
        file: 'src/raft/disk-replacement.ts',
        find: "isChanging(state) ? 'underWay' : null",
        put: 'null',
      },
    ],
  },
  {
    name: 'a member is replaced before the leader has committed an entry of its term',
    breaks: 'B93',
    edits: [
      {
        file: 'src/raft/disk-replacement.ts',
        find: "if (!hasCommittedInTerm(state, role))\n        return 'takingOver';",
        put: '',
      },
    ],
  },
  {
    name: 'entries are trimmed while they are read',
    breaks: 'B80',
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: 'end = Math.min(end, from - 1);',
        put: 'void from;',
      },
    ],
  },
]
