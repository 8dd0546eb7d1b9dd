// Tests the combined lock checks on a handwritten log: every check sees every entry, and orphaned grants are found.
import t from 'tap'
import { encodeCommand } from '../../../../src/codec/command.ts'
import { asClusterTime, asIndex, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { Table } from '../../../modules/lockfsm/table.ts'
import { createRandom } from '../../../support/random.ts'
import { LockChecks } from './lock-checks.ts'
import { everyEntry } from './frequency.ts'

/** Numbers commands as nodes do, and commits each in its own entry. */
class Log {
  readonly checks = new LockChecks({
    limits: defaultLimits,
    now: () => 0,
    random: createRandom('log'),
    frequency: everyEntry,
  })
  readonly nodes = new Table()

  commit(numbered: NumberedCommand, time = 0): void {
    this.checks.committed({
      index: asIndex(this.checks.index + 1),
      term: asTerm(1),
      time: asClusterTime(time),
      payload: encodeCommand(numbered),
    })
  }
}

/** Creates a log in which an attempt at n1, tagged `attempt`, holds a lock. */
function held(): { log: Log; requestId: string; attempt: NumberedCommand } {
  const log = new Log()
  const requestId = 'of-the-holder-000'
  const attempt = log.nodes.numbered(log.nodes.acquireCommand({ requestId, owner: 'attempt' }))
  log.commit(attempt)
  return { log, requestId, attempt }
}

const epochs = (epoch: number | null) => ({
  epochOf: (_node: NodeId) => (epoch === null ? null : asProcessEpoch(epoch)),
})

t.test('H13 an attempt that keeps a grant although its node sent a different response is found', async (t) => {
  const { log } = held()
  t.strictSame(log.checks.orphanedGrants({ ...epochs(1), grantsSent: new Set() }), ['attempt of token 1'])
})

t.test('H13 an attempt that received the grant, or whose process is gone, is not reported', async (t) => {
  const { log } = held()
  t.strictSame(log.checks.orphanedGrants({ ...epochs(1), grantsSent: new Set(['attempt']) }), [])
  t.strictSame(log.checks.orphanedGrants({ ...epochs(2), grantsSent: new Set() }), [])
  t.strictSame(log.checks.orphanedGrants({ ...epochs(null), grantsSent: new Set() }), [])
})

t.test('every check sees every entry', async (t) => {
  const { log, attempt } = held()
  const { checks } = log
  t.equal(checks.index, 1)
  t.equal(checks.lifetimes.grants.size, 1)
  t.strictSame(checks.responses.tagOf(attempt.commandId), 'attempt')
  t.throws(() => checks.reads.checkRead(emptyRead), /^S6: /)
  t.throws(() => checks.responses.definitelyNotDone('attempt', 'no_leader'), /^S4: /)
})

t.test('21 a command that is in the log twice has one effect', async (t) => {
  const { log, attempt } = held()
  log.commit(attempt)
  t.equal(log.checks.lifetimes.grants.size, 1)
})

const emptyRead = {
  lock: new Table().hold().lock,
  index: asIndex(1),
  after: 0,
  facts: { token: null, queueLength: 0 },
}
