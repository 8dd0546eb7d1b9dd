import t from 'tap'
import { asToken } from '../../../../src/base/ids.ts'
import { viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import { lockNamed, Table } from '../table.ts'

const lock = lockNamed('x')
const once = '2030-01-01'
const hour = 3_600_000

const stateOfRun = (table: Table) =>
  viewJob(table.state, lock, { after: null, limit: 1000 }).runs.find(({ name }) => name === once)?.state

function releaseWithoutOutcome(table: Table, token: number) {
  return table.send({ kind: 'release', lock, token: asToken(token), session: null, lacksOutcome: true }).result
}

function giveUp(table: Table): number {
  const { token } = table.hold({ once })
  releaseWithoutOutcome(table, token)
  return token
}

t.test('H50 every repeated release reports that the run was given up, also after its tombstone', async (t) => {
  const table = new Table()
  const token = giveUp(table)
  const repeated = { kind: 'released', lock, token, repeated: true, givenUp: true }
  for (const time of [0, hour]) {
    table.at(time)
    table.reload()
    t.same(releaseWithoutOutcome(table, token), repeated)
    t.same(table.fail(token), repeated)
    const all = table.send({ kind: 'releaseAll', grants: [{ lock, token: asToken(token) }], session: null })
    t.same(all.result, { kind: 'releasedAll', released: [repeated], stale: [] })
  }
  t.equal(stateOfRun(table), 'given_up')
  t.match(table.release(token, { lock: 'y' }), { code: 'token_stale', endedBy: 'unknown' })
})

t.test('H50 the outcome done completes a run that its token gave up, however many runs have followed', async (t) => {
  const table = new Table()
  const token = giveUp(table)
  for (let index = 0; index < 101; index++) table.release(table.hold({ once: `other-${index}` }).token)
  const late = { kind: 'released', lock, token, late: true }
  t.same(table.release(token), late)
  table.reload()
  t.same(table.release(token), late, 'a retry gets the same result')
  t.same(releaseWithoutOutcome(table, token), { kind: 'released', lock, token, repeated: true })
  t.match(table.acquire({ once }).result, { code: 'already_done', run: { token, failures: undefined } })
})

t.test('H50 the outcome done is rejected once the run was retried, at every stage of the next attempt', async (t) => {
  const table = new Table()
  const token = giveUp(table)
  const stale = { kind: 'rejected', code: 'token_stale', token, endedBy: 'released' }
  table.send({ kind: 'retryRun', lock, run: once })
  t.same(table.release(token), stale)
  const next = table.hold({ once })
  t.same(table.release(token), stale)
  table.fail(next.token)
  table.send({ kind: 'retryRun', lock, run: once })
  table.fail(table.hold({ once }).token)
  t.same(table.release(token), stale)
  t.equal(stateOfRun(table), 'given_up')
})

t.test('the outcome done does not complete a run that an operator has forgotten', async (t) => {
  const table = new Table()
  const token = giveUp(table)
  table.send({ kind: 'forgetRuns', lock, run: once })
  t.match(table.release(token), { code: 'token_stale' })
  t.match(table.hold({ once }), { attempt: 1 })
})

t.test('a run whose holder has reported a failure stays failed, whatever the cause says', async (t) => {
  const table = new Table()
  const { token } = table.hold({ once, maxAttempts: 1 })
  table.fail(token, { cause: 'the lock was released without an outcome' })
  t.same(table.release(token), { kind: 'released', lock, token, repeated: true })
  t.equal(stateOfRun(table), 'given_up')
})

t.test('only the identity of the holder, or an operator, completes a run that was given up', async (t) => {
  const table = new Table().as('ann')
  const token = giveUp(table)
  t.match(table.as('bob').release(token), { code: 'not_owner', ownedBy: 'ann' })
  t.equal(stateOfRun(table), 'given_up')
  t.match(table.as('bob', { mayOperate: true }).release(token), { late: true, ownedBy: 'ann' })
})

t.test('before cluster version 12, a repeated release says nothing about its run, and changes nothing', async (t) => {
  const table = new Table({ version: 11 })
  const token = giveUp(table)
  const repeated = { kind: 'released', lock, token, repeated: true }
  t.same(releaseWithoutOutcome(table, token), repeated)
  t.same(table.release(token), repeated)
  t.equal(stateOfRun(table), 'given_up')
})
