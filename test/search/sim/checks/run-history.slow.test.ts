// Gives the check of the run history the evictions that it must accept, and those that it must reject (H54).
import t from 'tap'
import { findRun, forgetRun } from '../../../../src/lockfsm/state/jobs.ts'
import { lockNamed } from '../../../modules/lockfsm/table.ts'
import type { AcquireOptions } from '../../../modules/lockfsm/table.ts'
import { ObservedTable } from './observed-table.ts'
import { RunHistoryChecks } from './run-history.ts'

class History extends ObservedTable {
  readonly evicted: string[] = []

  constructor(options: { version?: number } = {}) {
    super(options)
    const checks = new RunHistoryChecks()
    checks.onEviction = ({ name }) => this.evicted.push(name)
    this.watch = (entry) => checks.applied(entry)
  }

  finish(runs: readonly string[], options: AcquireOptions = {}): this {
    for (const once of runs) this.release(this.hold({ once, ...options }).token, options)
    return this
  }

  /** Sets the limit so that the history has this much room. */
  leaveRoom(bytes: number): void {
    this.send({ kind: 'nodeCapacity', memoryBytes: 4 * (this.state.jobs.historyBytes + bytes), shortage: null })
  }

  /** Deletes a record outside the log, as a faulty eviction in the next entry would. */
  lose(name: string): this {
    const run = findRun(this.state, lockNamed('x'), name)
    if (run !== null) forgetRun(this.state, run)
    return this
  }
}

t.test('H54 an eviction from a full history is reported, and a forgotten run is not', async (t) => {
  const history = new History().finish(['a', 'b', 'c'])
  history.send({ kind: 'forgetRuns', lock: lockNamed('x'), run: 'b' })
  history.leaveRoom(-1)
  t.same(history.evicted, ['a'])
})

t.test('H54 a run that is evicted by the entry that records it is reported', async (t) => {
  const history = new History({ version: 10 })
  const { token } = history.hold({ once: 'a' })
  history.leaveRoom(1)
  history.release(token)
  t.same(history.evicted, ['a'])
})

t.test('H54 an eviction that the rule does not allow is detected', async (t) => {
  t.throws(() => new History().finish(['a']).lose('a').leaveRoom(2000), /the history has room/)
  t.throws(() => new History().finish(['a'], { keep: true }).lose('a').leaveRoom(1), /it has keep/)
  t.throws(() => new History().finish(['a', 'b']).lose('b').leaveRoom(1), /the rule evicts run a of x$/)
  const shared = new History().as('ann').finish(['a']).as('bob').finish(['b', 'c'])
  t.throws(() => shared.lose('a').leaveRoom(1), /the rule evicts run b of x$/)
  const retried = new History()
  retried.fail(retried.hold({ once: 'a' }).token)
  retried.hold({ once: 'a' })
  t.throws(() => retried.lose('a').leaveRoom(1), /it has a holder/)
})

t.test('H54 the eviction of a rare run, or of the one with the greatest name, is detected', async (t) => {
  const days = Array.from({ length: 20 }, (_, index) => `2026-12-${10 + index}`)
  const rare = new History().finish(['2026-12-01']).finish(days, { lock: 'y' }).finish(['2026-12-30'])
  t.throws(() => rare.lose('2026-12-01').leaveRoom(1), /the rule evicts run 2026-12-10 of y$/)
  const backfilled = new History().finish(['2026-12-24', '2026-12-01', '2026-12-02'])
  t.throws(() => backfilled.lose('2026-12-24').leaveRoom(1), /the rule evicts run 2026-12-01 of x$/)
})
