// Mutants of cluster time, from reading the clock to expiring leases.
import type { Mutant } from './mutant.ts'

export const timeMutants: readonly Mutant[] = [
  {
    number: 10,
    name: 'deadlines are checked against the local clock of each replica',
    breaks: 'S5, S7, B99',
    edits: [
      {
        file: 'src/node/applier.ts',
        find: 'apply(table, input)',
        put: 'apply(table, { ...input, time: Math.max(table.time, entry.time, Math.floor(this.#deps.host.now())) })',
      },
    ],
    tests: ['sim/histories/time', 'sim/histories/elections'],
  },
  {
    name: 'a new leader takes cluster time from heartbeats',
    breaks: 'H4, S5',
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'role.leaderHeardAt = state.now;',
        put: `state.heardTime = Math.max(state.heardTime ?? 0, state.log.lastTime) + state.now - role.leaderHeardAt;
        role.leaderHeardAt = state.now;`,
      },
      {
        file: 'src/raft/roles.ts',
        find: 'startClock(state.log.lastTime, state.now)',
        put: 'startClock(Math.max(state.log.lastTime, state.heardTime ?? 0), state.now)',
      },
    ],
    tests: ['raft/cluster-time', 'sim/histories/time'],
  },
  {
    name: 'an entry is stamped with a time from before the sockets were read',
    breaks: 'H2, S5',
    edits: [
      {
        file: 'src/node/turn-scheduler.ts',
        find: 'const wokenAt = this.#host.now();',
        put: 'const wokenAt = (this.wokenAt = this.#host.now());',
      },
      { file: 'src/node/turn-scheduler.ts', find: 'const now = this.#host.now();', put: 'const now = this.wokenAt;' },
    ],
    tests: ['sim/histories/time'],
  },
  {
    name: 'after a stall, timers run before the sockets are read',
    breaks: 'H5, DESIGN 7',
    edits: [
      {
        file: 'src/node/turn-scheduler.ts',
        find: 'this.#host.now() - wokenAt < stallMs',
        put: 'this.#host.now() >= wokenAt',
      },
    ],
    tests: ['sim/histories/time', 'sim/histories/elections'],
  },
  {
    name: 'a step can advance cluster time without limit',
    breaks: 'H5',
    edits: [
      {
        file: 'src/raft/cluster-time.ts',
        find: 'Math.min(Math.max(0, now - clock.steppedAt), stepMaxMs)',
        put: 'Math.max(0, now - clock.steppedAt)',
      },
    ],
  },
  {
    name: 'cluster time continues without a majority',
    breaks: 'H5',
    edits: [
      {
        file: 'src/raft/cluster-time.ts',
        find: 'Math.min(clock.time + passed, clock.limit)',
        put: 'clock.time + passed',
      },
    ],
  },
  {
    name: 'an idle leader writes no entries until something is due',
    breaks: 'H7, L1',
    edits: [
      {
        file: 'src/node/commands/leader-duties.ts',
        find: 'const idleEntryMs = 500;',
        put: 'const idleEntryMs = Infinity;',
      },
    ],
    tests: ['node/commands/leader-duties', 'sim/histories/time'],
  },
  {
    name: 'an idle leader steps once a second',
    breaks: 'H9, L1',
    edits: [{ file: 'src/node/replica.ts', find: 'const leaderTickMs = 100;', put: 'const leaderTickMs = 1000;' }],
    tests: ['node/node'],
  },
  {
    name: 'everything ends a millisecond after its deadline',
    breaks: 'expiry off by one',
    edits: [
      {
        file: 'src/lockfsm/collections/deadline-heap.ts',
        find: 'earliest > time ? null : item',
        put: 'earliest >= time ? null : item',
      },
    ],
  },
  {
    name: 'a session counts as ended a millisecond before its deadline',
    breaks: 'expiry off by one',
    edits: [
      {
        file: 'src/lockfsm/state/deadlines.ts',
        find: 'return sessionEnd(session) <= time;',
        put: 'return sessionEnd(session) <= time + 1;',
      },
    ],
  },
  {
    name: 'clients are promised all of the remaining time',
    breaks: 'H3, S5',
    edits: [
      {
        file: 'src/lockfsm/rules/results.ts',
        find: 'Math.floor(((deadline - carriedAt) * 399) / 400) - 1',
        put: 'deadline - carriedAt',
      },
    ],
  },
  {
    name: 'validForMs counts from the grant, not from the attempt',
    breaks: 'H8',
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'grantResult(step.state, request, attempt.carriedAt)',
        put: 'grantResult(step.state, request, step.state.time)',
      },
    ],
  },
  {
    name: 'the TTL of a lock starts while its request is waiting',
    breaks: 'H8',
    edits: [
      {
        file: 'src/lockfsm/rules/queue.ts',
        find: 'grantDeadline(state, request, request.ttlMs)',
        put: 'request.ttlMs === null ? null : (request.attempts[0]?.carriedAt ?? state.time) + request.ttlMs',
      },
    ],
  },
  {
    name: 'a renewal can bring a deadline forward',
    breaks: 'S5',
    edits: [
      {
        file: 'src/lockfsm/rules/sessions.ts',
        find: 'if (renewed > session.deadline)\n        change.deadline = renewed;',
        put: 'change.deadline = renewed;',
      },
    ],
  },
  {
    name: 'a renewal gets the result of another renewal of the same session',
    breaks: 'H1, S5',
    edits: [
      {
        file: 'src/node/commands/renewal-batcher.ts',
        find: 'this.#pending.add(pending);',
        put: 'const [only] = pending.renewals;\n        const twin = pending.renewals.length === 1\n            ? this.underWay?.find(({ renewals: [one, two] }) => two === undefined && one?.session === only.session)\n            : undefined;\n        if (twin === undefined) this.#pending.add(pending);\n        else {\n            const first = twin.submission;\n            twin.submission = { settled: (result) => { first.settled(result); submission.settled(result); } };\n        }',
      },
      {
        file: 'src/node/commands/renewal-batcher.ts',
        find: 'settled: (result) => distribute(group, result),\n        });',
        put: `settled: (result) => { this.underWay = undefined; distribute(group, result); },
        });
        this.underWay = group;`,
      },
    ],
    tests: [
      'node/commands/renewal-batcher',
      'sim/histories/requests',
      'sim/histories/forwarding',
      'sim/histories/time',
    ],
  },
]
