// Tests the comparison of client responses with the log, using wrong responses and similar correct ones.
import t from 'tap'
import { asNodeId, asProcessEpoch } from '../../../../src/base/ids.ts'
import { changeRequest } from '../../../../src/lockfsm/state/changes.ts'
import type { Outcome, Result } from '../../../../src/lockfsm/state/outcome.ts'
import type { Request } from '../../../../src/lockfsm/state/state.ts'
import { lockNamed, sameCommandId } from '../../../modules/lockfsm/table.ts'
import type { SentCommand } from '../../../modules/lockfsm/table.ts'
import { ResponseChecks } from './responses.ts'
import { ObservedTable } from './observed-table.ts'

/** Creates a lock table whose entries are passed to the checks. Each acquire carries its tag as the owner. */
function fixture(): { table: ObservedTable; checks: ResponseChecks } {
  const table = new ObservedTable()
  const checks = new ResponseChecks()
  table.watch = ({ commands, outcomes, state }) => checks.applied(commands, outcomes, state)
  return { table, checks }
}

/** The request that waits for x. */
function waitOf({ state }: ObservedTable): Request {
  const wait = state.locks.get(lockNamed('x'))?.queue.at(0)
  if (wait === undefined) throw new Error('somebody waits')
  return wait
}

const commandId = { node: asNodeId('n2'), epoch: asProcessEpoch(1), number: 1 }
const done: Result = { kind: 'done' }
const queued: Result = { kind: 'queued' }

/** Reports these results for one command to the checks, regardless of the table's real outcome. */
function report(checks: ResponseChecks, ...results: readonly Result[]): void {
  const { state } = waiting().table
  checks.applied(
    [],
    results.map((result): Outcome => ({ to: commandId, result })),
    state,
  )
}

const requestId = 'of-the-waiter-000'

/** n1 holds x, and command 1 of n2 waits for it. */
function waiting(): ReturnType<typeof fixture> & { readonly wait: SentCommand; readonly token: number } {
  const { table, checks } = fixture()
  const { token } = table.hold()
  const wait = table.acquire({ node: 'n2', waitMs: 30_000, requestId })
  return { table, checks, wait, token }
}

t.test('S4 a response must be the outcome of its own attempt, not that of another', async (t) => {
  const { table, checks } = fixture()
  const ours = table.acquire({ owner: 'ours' })
  const theirs = table.hold({ lock: 'y', owner: 'theirs' })
  checks.answered('ours', ours.result)
  t.throws(() => checks.answered('ours', theirs), /^S4: attempt ours was answered/)
})

t.test('S4 a response to an attempt that is not in the log is detected', async (t) => {
  const { table, checks } = fixture()
  const { result } = table.acquire({ owner: 'ours' })
  t.throws(() => checks.answered('unheard of', result), /^S4: .* but the log says nothing/)
})

t.test('S4 an attempt that was skipped or rejected may be reported as "not done"', async (t) => {
  const { table, checks } = fixture()
  table.hold({ owner: 'holder' })
  checks.definitelyNotDone('never sent', 'no_leader')
  table.acquire({ owner: 'refused', waitMs: 0 })
  checks.definitelyNotDone('refused', 'no_leader')
  t.throws(() => checks.definitelyNotDone('holder', 'no_leader'), /^S4: attempt holder was answered no_leader, but had/)
})

t.test('S4 an attempt that takes effect after it was reported as "not done" is detected', async (t) => {
  const { table, checks } = fixture()
  checks.definitelyNotDone('late', 'overloaded')
  t.throws(() => table.hold({ owner: 'late' }), /^S4: attempt late was answered overloaded, and had an effect later/)
})

t.test('S4 joining a queue counts as an effect, even if the wait times out', async (t) => {
  const { table, checks } = fixture()
  table.hold()
  checks.definitelyNotDone('late', 'overloaded')
  t.throws(() => table.acquire({ owner: 'late', waitMs: 1000 }), /^S4: attempt late/)
})

t.test('21 a command may be queued and then get one outcome', async (t) => {
  const checks = new ResponseChecks()
  report(checks, queued)
  report(checks, done)
  t.throws(() => report(checks, done), /^21: command n2\/1\/1 got a second outcome: done/)
})

t.test('21 a command that is queued twice is detected', async (t) => {
  t.throws(() => report(new ResponseChecks(), queued, queued), /^21: command n2\/1\/1 was queued twice/)
})

t.test('26 a forgotten waiter is detected', async (t) => {
  const { table } = waiting()
  changeRequest(table.state, waitOf(table)).attempts = []
  t.throws(() => table.at(1), /^26: attempt n2\/1\/1 waits, and no request knows of it/)
})

t.test('26 a waiter may leave the queue when it gets an outcome, or is withdrawn by its node', async (t) => {
  const answered = waiting()
  answered.table.at(30_000)
  t.equal(answered.table.queue().length, 0)
  const withdrawn = waiting()
  withdrawn.table.withdraw(withdrawn.wait, requestId)
  t.equal(waitOf(withdrawn.table).attempts.length, 0)
})

t.test('26 a withdrawal that also removes another attempt of its node is detected', async (t) => {
  const { table, wait } = waiting()
  table.acquire({ node: 'n2', waitMs: 30_000, requestId })
  const { watch } = table
  table.watch = (entry) => {
    changeRequest(table.state, waitOf(table)).attempts = []
    watch(entry)
  }
  t.throws(() => table.withdraw(wait, requestId), /^26: attempt n2\/1\/2 waits/)
})

t.test("H12 a grant to an attempt that is not in the request's set is detected", async (t) => {
  const { table, checks, wait, token } = waiting()
  t.equal(table.release(token).kind, 'released')
  const outcomes = table.entries.at(-1)?.outcomes ?? []
  const granted = outcomes.find(({ to }) => sameCommandId(to, wait.commandId))?.result
  if (granted?.kind !== 'granted') throw new Error('he is granted the lock')
  const late: Outcome = { to: { ...wait.commandId, number: 7 }, result: granted }
  t.throws(() => checks.applied([], [late], table.state), /^H12: attempt n2\/1\/7 was granted token 2/)
})

t.test(
  'H12 more retries than the attempt set can hold may receive the grant, which then ends only at its deadline',
  async (t) => {
    const { table } = fixture()
    const calls = Array.from({ length: 12 }, () => table.acquire({ requestId }))
    for (const { result } of calls) t.match(result, { kind: 'granted' })
  },
)

t.test("S4 an attempt's tag is known once the attempt is applied", async (t) => {
  const { table, checks } = fixture()
  t.equal(checks.tagOf(commandId), null)
  table.acquire({ node: 'n2', owner: 'ours' })
  t.equal(checks.tagOf(commandId), 'ours')
})
