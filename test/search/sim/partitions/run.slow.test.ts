// Tests the running of a schedule: what its steps do to the cluster, and the script that repeats it.
import { runInThisContext } from 'node:vm'
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asLockName, asRequestId, asSessionId, asToken } from '../../../../src/base/ids.ts'
import { fc } from '../../../support/fast-check.ts'
import { Script } from '../world/script.ts'
import { schedules } from './generator.ts'
import { grantsOf, holdsOf, includes } from './history.ts'
import { Nodes } from './nodes.ts'
import { allCriteria, hasFailed, runSchedule } from './run.ts'
import { waitMaxMs } from './schedule.ts'
import type { Schedule } from './schedule.ts'
import { sourceLocationOf } from './source-location.ts'

t.test('a holder that is confined to the minority loses its locks to a client of the majority', async (t) => {
  const usage = { waitMs: waitMaxMs, polls: true, holdMs: null }
  const schedule: Schedule = {
    members: 5,
    seed: 1,
    conditions: [],
    withSession: ['x'],
    steps: [
      { kind: 'acquire', client: 'x', lock: 'a', at: 'leader', ...usage },
      { kind: 'acquire', client: 'x', lock: 'b', at: 'leader', ...usage },
      { kind: 'pass', ms: 100 },
      {
        kind: 'partition',
        shape: 'leaderInMinority',
        firstFollower: 0,
        leaderAt: 0,
        variant: 1,
        confined: { x: 0, y: 1 },
      },
      { kind: 'acquire', client: 'y', lock: 'a', at: 'leader', ...usage },
      { kind: 'pass', ms: 4000 },
      { kind: 'probeMajority' },
    ],
  }
  const run = await runSchedule(schedule)
  const { situations, cluster } = run
  t.notOk(hasFailed(run))
  const { calls, partitions, probes } = cluster.history
  const [split] = partitions
  const isInSplit = (time: number) => split !== undefined && split.from <= time && time < split.until
  const nodesCalledBy = (name: string) =>
    new Set(calls.filter(({ client, tracked }) => client === name && isInSplit(tracked.sentAt)).map(({ node }) => node))
  const minority = cluster.recorder.nodes.filter((node) => split?.majority?.includes(node) === false)
  t.same([...nodesCalledBy('x')].toSorted(), minority, 'the holder tries both nodes of its side, and no other')
  t.notOk(minority.some((node) => nodesCalledBy('y').has(node)))
  t.ok(isInSplit(grantsOf(calls).find(({ client }) => client === 'y')?.receivedAt ?? 0))
  t.ok(holdsOf(calls).every(({ grant, until }) => grant.client !== 'x' || isInSplit(until)))
  t.equal(probes.filter(({ of }) => of === 'majority').length, 3)
  t.same([...situations].toSorted(), [
    'bothLeadersCalled',
    'expiryInView',
    'handover',
    'handoverInPartition',
    'leaderInMinority',
    'majorityProbed',
    'outlastsTtl',
    'severalLocks',
    'takeover',
    'twoAndThree',
  ])
})

t.test('S9 a view that lags can remove a holder whose first response was lost, and then lists it again', async (t) => {
  const run = await runSchedule(
    {
      members: 3,
      seed: 1,
      conditions: [],
      withSession: [],
      steps: [
        { kind: 'moveView', at: 1 },
        { kind: 'pass', ms: 300 },
        { kind: 'cutOneWay', from: 'leader', to: 1 },
        { kind: 'acquire', client: 'x', lock: 'a', at: 'leader', waitMs: waitMaxMs, polls: true, holdMs: null },
        { kind: 'pass', ms: 2 },
        { kind: 'hangUp', client: 'x', lock: 'a', at: 0 },
        { kind: 'pass', ms: 200 },
        { kind: 'heal', isReset: false },
        { kind: 'pass', ms: 200 },
      ],
    },
    { ...allCriteria, skipsRecovery: true },
  )
  const { history, viewer } = run.cluster
  const [hold] = holdsOf(history.calls)
  t.notOk(hasFailed(run))
  t.match(history.removals, [{ lock: 'a', token: hold?.grant.token, cause: 'unclaimed' }])
  t.ok(hold !== undefined && history.removals.every(({ at }) => includes(hold, at)), 'the holder had the lock by then')
  t.match(viewer.holders, [{ lock: 'a', token: hold?.grant.token }])
})

t.test('the internal checks only observe, so a schedule has the same history without them', async (t) => {
  for (const schedule of await fc.sample(schedules, { numRuns: 2 })) {
    const checked = await runSchedule(schedule)
    const unchecked = await runSchedule(schedule, { ...allCriteria, isClientsOnly: true })
    t.equal(unchecked.cluster.recorder.script.world.trace.hash, checked.cluster.recorder.script.world.trace.hash)
    t.same(unchecked.judgments, checked.judgments)
    t.equal(unchecked.cluster.recorder.script.world.lockChecks.index, 0, 'the checks have seen no entry')
  }
})

t.test('an assertion in a node ends the run, but without the internal checks it ends only that node', async (t) => {
  const failIn = (script: Script) => {
    script.follower.process?.arrive(() => assert(false, 'a planted assertion'))
    script.advance(10)
  }
  t.throws(() => failIn(new Script().bootstrap()), { message: 'a planted assertion' })

  const script = new Script({ skipsChecks: true }).bootstrap()
  const { id } = script.follower
  const nodes = new Nodes(script.world)
  failIn(script)
  t.same(nodes.stopped, [id])
  t.match(
    nodes.uncaughtErrors.map(({ error }) => sourceLocationOf(error)),
    [/^test\/search\/sim\/partitions\/run\.slow\.test\.ts:\d+$/],
  )
})

t.test('the printed script repeats a run, entry for entry', async (t) => {
  const imports = { Script, asLockName, asRequestId, asSessionId, asToken }
  const logOf = ({ entries }: Script) => entries.map(({ term, time, payload }) => `${term} ${time} ${payload.length}`)
  for (const schedule of await fc.sample(schedules, { numRuns: 5 })) {
    const { recorder } = (await runSchedule(schedule)).cluster
    const replay = runInThisContext(`({ ${Object.keys(imports).join()} }) => { ${recorder.source}\n return script }`)
    t.same(logOf(replay(imports)), logOf(recorder.script))
  }
})
