// Mutants of the node around the Raft core: bootstrap, restore, disk writes, peer links and checkpoints.
import type { Mutant } from './mutant.ts'

export const nodeMutants: readonly Mutant[] = [
  {
    name: 'a cluster bootstraps with only a majority of its initial members',
    breaks: 'H27',
    edits: [
      {
        file: 'src/node/membership/bootstrap.ts',
        find: 'others.every((member) => this.#peers.has(member))',
        put: 'others.filter((member) => this.#peers.has(member)).length * 2 >= others.length',
      },
      {
        file: 'src/node/membership/bootstrap.ts',
        find: 'stored.every(Boolean)',
        put: 'stored.filter(Boolean).length * 2 >= stored.length',
      },
    ],
    tests: ['node/membership/bootstrap', 'sim/histories/bootstrap'],
  },
  {
    name: 'a write is reported as done when it begins',
    breaks: 'S3, C11',
    edits: [
      {
        file: 'src/node/core/disk-writer.ts',
        find: `this.#write({ hardState, truncateFrom, entries, trimTo, installed: null }, () => {
            if (lastWrite !== null)
                this.#events.durable(lastWrite);
        });`,
        put: `if (lastWrite !== null) this.#events.durable(lastWrite);
        this.#write({ hardState, truncateFrom, entries, trimTo, installed: null }, () => {});`,
      },
    ],
  },
  {
    name: 'a checkpoint is written before the log is durable up to it',
    breaks: 'H30',
    edits: [
      {
        file: 'src/node/checkpoints/checkpoints.ts',
        find: 'if (this.#deps.durableIndex() < pending.at.index)\n            return;',
        put: '',
      },
    ],
    tests: ['node/checkpoints/checkpoints', 'sim/histories/damaged-disks'],
  },
  {
    name: 'a disk that lost its last entries is not detected',
    breaks: 'S3, H28',
    edits: [
      {
        file: 'src/node/links/peer-process.ts',
        find: 'end.term === known.term && end.lastIndex < known.lastIndex',
        put: 'false',
      },
    ],
  },
  {
    name: 'a legitimate truncation is reported as lost entries',
    breaks: 'H31',
    edits: [{ file: 'src/node/links/peer-process.ts', find: 'end.term === known.term && ', put: '' }],
  },
  {
    name: 'a peer that closes a link is considered dead',
    breaks: 'H34',
    edits: [
      {
        file: 'src/node/links/outbound-link.ts',
        find: "if (closed.why === 'refused' && wasLastAddress)",
        put: 'if (true)',
      },
    ],
    tests: ['node/links/peers', 'sim/histories/links', 'sim/histories/elections'],
  },
  {
    name: 'the log is trimmed while a transfer reads it',
    breaks: 'H36',
    edits: [
      { file: 'src/node/checkpoints/compaction.ts', find: 'held === Infinity ? null : asIndex(held)', put: 'null' },
    ],
    tests: ['sim/histories/snapshots'],
  },
  {
    name: 'a restored cluster continues with the counters of the backup',
    breaks: 'S2',
    edits: [
      {
        file: 'src/node/membership/restore.ts',
        find: 'export const restoreJump = 10 ** 12;',
        put: 'export const restoreJump = 0;',
      },
    ],
    tests: ['node/checkpoints/backup'],
  },
  {
    name: 'a backup of a restored cluster restores to the same counters each time',
    breaks: 'S2',
    edits: [{ file: 'src/node/membership/restore.ts', find: 'isAbove ? start : first', put: 'Math.max(first, now)' }],
    tests: ['node/checkpoints/backup'],
  },
  {
    name: 'a disk for a restored cluster gets its timestamped ID at startup',
    breaks: 'S2',
    edits: [
      {
        file: 'src/node/membership/membership.ts',
        find: "disk.kind === 'empty' && setup.restored !== null && setup.members.length > 1 ? [] : null",
        put: 'null',
      },
    ],
    tests: ['node/node'],
  },
  {
    name: 'a process whose machine was reverted to a snapshot is accepted',
    breaks: 'H38',
    edits: [
      {
        file: 'src/node/membership/peer-histories.ts',
        find: 'process !== null && wasRolledBack(peer, process)',
        put: 'false',
      },
    ],
    tests: ['sim/histories/reverted-machines'],
  },
  {
    name: 'a restored cluster counts from 1 after its first restart',
    breaks: 'S2',
    edits: [
      { file: 'src/node/node.ts', find: 'createState(limits, firstCounters(record))', put: 'createState(limits)' },
    ],
    tests: ['node/checkpoints/backup'],
  },
  {
    name: 'members whose states differ keep running',
    breaks: 'S7, B130',
    edits: [
      {
        file: 'src/node/checkpoints/digests.ts',
        find: "return value === own ? null : 'differs';",
        put: 'return null;',
      },
    ],
  },
  {
    name: 'a frame with a wrong checksum is accepted',
    breaks: 'B126',
    edits: [{ file: 'src/node/links/frame.ts', find: 'if (crc32(frame) !== crc)', put: 'if (false)' }],
  },
  {
    name: 'a process epoch is sent before it is stored',
    breaks: 'H24, old_run',
    edits: [
      {
        file: 'src/node/node.ts',
        find: 'this.#membership.storeEpoch(() => {\n            const connect',
        put: 'this.#membership.storeEpoch(() => {});\n        (() => {\n            const connect',
      },
      {
        file: 'src/node/node.ts',
        find: 'else\n                connect();\n        });',
        put: 'else\n                connect();\n        })();',
      },
    ],
    tests: ['node/startup', 'node/membership/bootstrap'],
  },
  {
    name: 'a call gets no_leader although its command was sent',
    breaks: 'S4',
    edits: [
      {
        file: 'src/node/calls/calls.ts',
        find: 'if (wasNeverSent)\n                this.#abortPaced(',
        put: "if (wasNeverSent || call.phase === 'open')\n                this.#abortPaced(",
      },
    ],
  },
  {
    name: 'new commands are sent before those that must be resent',
    breaks: 'H20',
    edits: [
      {
        file: 'src/node/commands/command-outbox.ts',
        find: 'while (this.#position < this.#sent.length && this.#bytesOnRoute < windowBytes) {',
        put: 'const resendFrom = this.#position;\n        this.#putUnsent(ready, batch);\n        this.#position = resendFrom;\n        while (this.#position < this.#sent.length && this.#bytesOnRoute < windowBytes) {',
      },
    ],
  },
  {
    name: 'frames from a replaced link are accepted',
    breaks: 'DESIGN 6, B71',
    edits: [
      {
        file: 'src/node/links/peers.ts',
        find: 'if (this.#stopped || (from !== null && from.inbound !== link))',
        put: 'if (this.#stopped)',
      },
    ],
  },
  {
    name: 'a read joins the heartbeat round that is already in flight',
    breaks: 'S6, B67',
    edits: [
      {
        file: 'src/node/calls/read-rounds.ts',
        find: 'this.#nextBatch.add(waiting);',
        put: '(this.#rounds.at(-1)?.reads ?? this.#nextBatch).add(waiting);',
      },
    ],
  },
  {
    name: 'a loaded state is not compared with its digest',
    breaks: 'B117, S7',
    edits: [
      {
        file: 'src/node/checkpoints/state-loader.ts',
        find: 'if (digest !== checkpoint.digest)',
        put: 'if (false)',
      },
    ],
  },
  {
    name: 'a silent link never times out',
    breaks: 'L3',
    edits: [
      {
        file: 'src/node/links/link-monitor.ts',
        find: 'const silentTicksMax = 5;',
        put: 'const silentTicksMax = Infinity;',
      },
    ],
  },
  {
    name: 'a process epoch continues after its disk was replaced and named again',
    breaks: 'H24, S4',
    edits: [
      {
        file: 'src/node/applier.ts',
        find: 'return this.#epoch !== null && epochOf(table, self, epoch) !== this.#epoch;',
        put: 'return false;',
      },
    ],
    tests: ['sim/histories/replaced-disks'],
  },
  {
    name: 'renewals wake the node although the leader is unreachable',
    breaks: 'DESIGN 7',
    edits: [
      {
        file: 'src/node/commands/forwarding.ts',
        find: 'if (this.#route() === null)\n            return Infinity;',
        put: 'if (this.#deps.leader() === null) return Infinity;',
      },
    ],
    tests: ['sim/histories/idle-cluster'],
  },
  {
    name: 'a late handshake takes a peer back to an earlier bootstrap stage',
    breaks: 'H32',
    edits: [
      {
        file: 'src/node/membership/bootstrap.ts',
        find: 'before === null ? bootstrap : laterStage(before, bootstrap)',
        put: 'bootstrap',
      },
    ],
  },
  {
    name: 'a late update takes a peer back to an earlier bootstrap stage',
    breaks: 'H32',
    edits: [
      {
        file: 'src/node/membership/bootstrap.ts',
        find: 'peer.view = laterStage(peer.view, update);',
        put: 'peer.view = { ...peer.view, ...update };',
      },
    ],
  },
  {
    name: 'bootstrap progress made during a handshake is never sent',
    breaks: 'H32',
    edits: [{ file: 'src/node/node.ts', find: 'this.peers.send(peer, membership.bootstrapUpdate());', put: '' }],
    tests: ['sim/histories/bootstrap'],
  },
  {
    name: 'entries that are being trimmed count towards the retained log',
    breaks: 'C32',
    edits: [
      {
        file: 'src/node/checkpoints/compaction.ts',
        find: 'this.#trim(this.#retention.checkpointMade(index, this.#retainedFrom()));',
        put: 'this.#retention.measured(this.logBytes); this.#trim(this.#retention.checkpointMade(index, this.#retainedFrom()));',
      },
      {
        file: 'src/node/checkpoints/log-retention.ts',
        find: 'applied(bytes) {',
        put: 'measured(bytes) { this.#applied = this.#positions[0].offset + bytes; } applied(bytes) {',
      },
    ],
    tests: ['sim/histories/snapshots'],
  },
  {
    name: 'the log is kept for a snapshot to a disconnected member',
    breaks: 'C32, H36',
    edits: [
      { file: 'src/node/checkpoints/snapshot-sender.ts', find: 'if (!this.#deps.isConnected(to))', put: 'if (false)' },
    ],
  },
  {
    name: 'a deposed leader sends the appends that it held back',
    breaks: 'DESIGN 3',
    edits: [
      {
        file: 'src/node/core/thrifty-sender.ts',
        find: "role.kind !== 'leader' || term !== currentTerm || !role.progress.has(to)",
        put: 'false',
      },
    ],
  },
]
