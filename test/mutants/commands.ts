// Mutants of the command path: resending, responses to clients, and withdrawal of attempts.
import type { Mutant } from './mutant.ts'

export const commandMutants: readonly Mutant[] = [
  {
    name: 'commands are resent only to a new leader',
    breaks: 'H20',
    edits: [
      {
        file: 'src/node/replica.ts',
        find: 'if (peer === this.#leader)\n            this.#routeChanged();',
        put: '',
      },
    ],
    tests: ['sim/histories/forwarding', 'sim/histories/requests'],
  },
  {
    name: 'the rejection of one copy of a command counts for all copies',
    breaks: 'H18',
    edits: [
      {
        file: 'src/node/commands/command-outbox.ts',
        find: 'command.batches.filter((other) => other !== batch)',
        put: '[]',
      },
    ],
  },
  {
    name: 'renewals are appended before commands with lower numbers',
    breaks: 'H21',
    edits: [
      {
        file: 'src/node/commands/intake.ts',
        find: 'this.#pending.push({ node,',
        put: "this.#pending[decodeCommand(bytes).command.kind === 'renewSessions' ? 'unshift' : 'push']({ node,",
      },
    ],
  },
  {
    name: 'commands covered by an installed snapshot are reported as not executed',
    breaks: 'H19',
    edits: [
      {
        file: 'src/node/commands/command-outbox.ts',
        find: "command.submission.settled({ kind: 'unknown' });",
        put: "command.submission.settled({ kind: 'notDone', code: 'no_leader' });",
      },
    ],
  },
  {
    name: 'the node responds with 202 on its own timer',
    breaks: 'H13, H17',
    edits: [
      {
        file: 'src/node/calls/calls.ts',
        find: 'queued() {',
        put: 'queued(index) { this.queuedAt = index;',
      },
      {
        file: 'src/node/calls/calls.ts',
        find: 'const unknownAt = since + call.request.waitMs + unknownAfterMs;',
        put: "const unknownAt = since + call.request.waitMs + unknownAfterMs;\n            const { command, waitMs } = call.request;\n            if (call.phase === 'queued' && now >= call.since + waitMs) {\n                const { lock, session, requestId } = command;\n                const place = { sequence: 1, position: 1, queueLength: 1 };\n                call.wasAnswered = true;\n                this.#settle(call, { kind: 'outcome', index: call.queuedAt, result: { kind: 'stillWaiting', lock, session, requestId, ...place } });\n                continue;\n            }\n            if (call.phase === 'queued' && call.lookAt < call.since + waitMs) {\n                this.#deadlines.add(call, (call.lookAt = call.since + waitMs));\n                continue;\n            }",
      },
      {
        file: 'src/node/calls/calls.ts',
        find: 'if (needsOwner)\n                this.#withdraw(call);',
        put: 'if (needsOwner && call.wasAnswered !== true)\n                this.#withdraw(call);',
      },
    ],
    tests: ['node/calls/calls', 'sim/histories/requests'],
  },
  {
    name: 'an attempt is withdrawn only when its client disconnects',
    breaks: 'H13',
    edits: [
      {
        file: 'src/node/calls/calls.ts',
        find: "this.#settle(call, response);\n        if (phase === 'queued')",
        put: "this.#settle(call, response);\n        call.wasAnswered = response !== null;\n        if (phase === 'queued' && response === null)",
      },
      {
        file: 'src/node/calls/calls.ts',
        find: 'if (needsOwner)\n                this.#withdraw(call);',
        put: 'if (needsOwner && call.wasAnswered !== true)\n                this.#withdraw(call);',
      },
    ],
    tests: ['node/calls/calls', 'sim/histories/requests'],
  },
  {
    name: 'a response that could not be sent counts as delivered',
    breaks: 'H14',
    edits: [{ file: 'src/node/calls/calls.ts', find: 'if (!isDelivered && needsOwner)', put: 'if (false)' }],
  },
  {
    name: 'an ignored withdrawal is not retried',
    breaks: 'H13',
    edits: [{ file: 'src/node/commands/withdrawal-batcher.ts', find: 'this.#pending.push(...attempts);', put: ';' }],
  },
  {
    name: 'the attempts of an unreachable node are kept',
    breaks: 'H12',
    edits: [
      {
        file: 'src/base/timeouts.ts',
        find: 'const nodeLostMs = 10_000;',
        put: 'const nodeLostMs = Infinity;',
      },
    ],
  },
  {
    name: 'a deposed leader still declares nodes lost',
    breaks: 'B104',
    edits: [
      {
        file: 'src/node/commands/leader-duties.ts',
        find: 'for (const [node, announcement] of this.#lost)\n            this.#cancelNodeLost(node, announcement);',
        put: '',
      },
    ],
  },
  {
    name: 'a node that is not ready stamps acquires with its outdated time',
    breaks: 'H15',
    edits: [
      {
        file: 'src/node/commands/command-outbox.ts',
        find: '(!ready && isStamped(command.submission.command))',
        put: 'false',
      },
    ],
  },
  {
    name: 'a read is served one entry too early',
    breaks: 'S6',
    edits: [
      {
        file: 'src/node/calls/read-rounds.ts',
        find: '(this.#awaitingApply[0]?.index ?? Infinity) <= appliedIndex',
        put: '(this.#awaitingApply[0]?.index ?? Infinity) <= appliedIndex + 1',
      },
    ],
  },
]
