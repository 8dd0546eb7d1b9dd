// Shows that the checks can fail that the careless program of short.process.test.ts does not trigger.
import t from 'tap'
import type { Observation } from './observation.ts'
import { failureMessage } from './program.ts'
import { cellNamed } from './table.ts'
import { violationsOf } from './verdict.ts'

const { row } = cellNamed('Python: error, lock, obeys')
const clean: Observation = {
  lock: 'invoices',
  events: ['started', 'stopping', 'returned', 'rival', 'closed', 'exited'],
  seenAtMs: new Map(Object.entries({ printed: 100, stopping: 100 })),
  isLeftHeld: false,
  exitCode: 1,
  stderr: failureMessage,
}
const cutOff = { events: ['started', 'exited'], isLeftHeld: true }

const defects: Readonly<Record<string, Partial<Observation>>> = {
  'the lock stayed held after the work had returned': { isLeftHeld: true },
  'the process did not wait for the work that was unblocked': cutOff,
  'close reported a lock that it had released': { events: ['started', 'returned', 'incomplete', 'exited'] },
  'a warning says that a released lock expires': { stderr: `${failureMessage}\nlock invoices is left to expire` },
  'close stopped waiting without naming the lock': {
    seenAtMs: new Map(Object.entries({ printed: 100, exited: 15_100 })),
    ...cutOff,
  },
  'the error was not printed at once': { seenAtMs: new Map(Object.entries({ printed: 15_100, stopping: 15_100 })) },
}

t.test('a clean ending breaks no rule', async (t) => {
  t.strictSame(violationsOf(clean, row), [])
})

for (const [violation, defect] of Object.entries(defects)) {
  t.test(`the verdict notices that ${violation}`, async (t) => {
    t.strictSame(violationsOf({ ...clean, ...defect }, row), [violation])
  })
}
