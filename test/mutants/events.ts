// Mutants of the event stream, and of the values that holders proclaim.
import type { Mutant } from './mutant.ts'

export const eventMutants: readonly Mutant[] = [
  {
    name: 'a wait ends without an event',
    breaks: 'B115',
    tests: ['lockfsm/rules/events'],
    edits: [{ file: 'src/lockfsm/rules/end-request.ts', find: "emitWaiterEvent(state, 'left', wait)", put: '' }],
  },
  {
    name: 'a grant ends without an event',
    breaks: 'B115',
    tests: ['lockfsm/rules/events'],
    edits: [
      {
        file: 'src/lockfsm/rules/end-request.ts',
        find: "emitEndEvent(state, grant, endedBy, endedBy === 'released' ? null : reason)",
        put: '',
      },
    ],
  },
  {
    name: 'a proclaimed value emits no event',
    breaks: 'B115',
    tests: ['lockfsm/rules/grants'],
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: "addUsage(state, grant);\n    emitHolderEvent(state, 'changed', grant);",
        put: 'addUsage(state, grant);',
      },
    ],
  },
  {
    name: 'a delayed duplicate restores an earlier value',
    breaks: 'H59',
    tests: ['lockfsm/rules/grants'],
    edits: [{ file: 'src/lockfsm/rules/grants.ts', find: ' && revision > current', put: '' }],
  },
  {
    name: 'the revision of a value is not stored',
    breaks: 'H59',
    tests: ['lockfsm/rules/grants'],
    edits: [{ file: 'src/lockfsm/state/records.ts', find: 'request.options.revision', put: '0' }],
  },
  {
    name: 'the token of a cooldown can proclaim a value',
    breaks: 'a cooldown has no holder',
    tests: ['lockfsm/rules/grants'],
    edits: [
      {
        file: 'src/lockfsm/rules/grants.ts',
        find: 'metadata } = command;\n    const grant = findLiveGrant(step, lock, token);\n    if (grant === null || isCooldown(grant))',
        put: 'metadata } = command;\n    const grant = findLiveGrant(step, lock, token);\n    if (grant === null)',
      },
    ],
  },
  {
    name: 'listeners silently skip events that a snapshot has replaced',
    breaks: 'H60',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/node/events/feed.ts', find: 'this.#deps.history.skipTo(index)', put: '' }],
  },
  {
    name: 'listeners silently skip events that have left the history',
    breaks: 'H60',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/node/events/history.ts', find: 'this.#start = cursorOf(oldest)', put: '' }],
  },
  {
    name: 'a listener gets the events of its last entry again',
    breaks: 'B115',
    tests: ['node/events/feed'],
    edits: [
      {
        file: 'src/node/events/history.ts',
        find: 'this.#countUpTo(after)',
        put: 'this.#countUpTo({ ...after, number: 0 })',
      },
    ],
  },
  {
    name: 'events are numbered after they are selected',
    breaks: 'H62',
    tests: ['node/events/feed'],
    edits: [
      {
        file: 'src/node/events/history.ts',
        find: 'cursor = cursorOf(slot)',
        put: 'cursor = { index: slot.index, number: page.length + 1 }',
      },
    ],
  },
  {
    name: 'events in the middle of a reset have a cursor',
    breaks: 'H60',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/node/events/reader.ts', find: 'this.#state === null ? page :', put: 'true ? page :' }],
  },
  {
    name: 'the state sent in a reset skips waiters when their queue advances',
    breaks: 'B115',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/lockfsm/views/current-state-events.ts', find: 'index >= 0', put: 'false' }],
  },
  {
    name: 'a cursor is validated without a linearizable read',
    breaks: 'H61',
    tests: ['http/routes/events'],
    edits: [
      { file: 'src/service/service.ts', find: 'const stale = ', put: "const stale = operation.name === 'listen' || " },
    ],
  },
  {
    name: 'a partitioned node keeps its listeners',
    breaks: 'H63',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/node/events/feed.ts', find: 'now - this.#readyAt >= listenersCutOffAfterMs', put: 'false' }],
  },
  {
    name: 'events pile up for a listener that does not read',
    breaks: 'bounded memory',
    tests: ['node/events/feed'],
    edits: [{ file: 'src/node/events/feed.ts', find: 'if (sink.isFull)', put: 'if (false)' }],
  },
]
