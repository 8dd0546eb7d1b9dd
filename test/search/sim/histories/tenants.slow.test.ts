// Tests quotas and scoped request ids in a cluster: across a snapshot, a change of leader and a version upgrade.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import type { Report } from '../../../../src/node/host/host.ts'
import type { Keys, TransactionResult } from '../../../../src/service/redis/key-transaction.ts'
import { newestRelease, previousRelease } from '../machines/releases.ts'
import { grantOf, outcomeOf, Script, someLock } from '../world/script.ts'
import { countLogLines, eagerCompaction, fixture, work } from './fixture.ts'

const as = (identity: string) => ({ by: { identity, mayOperate: false, limit: 1000 }, waitMs: 0 })

t.test('H25 a member that installs a snapshot rejects the same tenant, until its tombstones expire', async (t) => {
  const { script, a, b, c } = fixture({ compaction: eagerCompaction })
  b.memory = { ...b.memory, tableBytes: 30_000 }
  script.advance(15_000)
  c.crash(true)
  const tryAs = (identity: string, node = a): string => {
    const call = script.acquire(node, { requestId: script.requestId(), ...as(identity) })
    script.until(() => call.reply !== null, 'it is answered')
    const result = call.reply?.kind === 'outcome' ? call.reply.result : null
    if (result?.kind === 'granted') script.release(node, result)
    return result?.kind === 'rejected' && 'identity' in result
      ? `${result.identity} is at its quota`
      : `${result?.kind}`
  }
  while (tryAs('ann') === 'granted');
  c.start()
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(countLogLines(script, /installed a snapshot/), 1)
  t.same([tryAs('ann', c), tryAs('bob', c)], ['ann is at its quota', 'granted'])
  script.advance(72_000)
  t.equal(tryAs('ann', c), 'granted')
})

t.test(
  'each member warns once of an evicted run that may be requested again, and not of older dated runs',
  async (t) => {
    const { script, a, b } = fixture()
    const reports: Report[] = []
    script.world.onReport = (report) => void (report.message.includes('evicted a run') && reports.push(report))
    for (const run of ['schema-0', 'schema-1', '2026-12-23', '2026-12-24']) {
      const once = { run, maxAttempts: 3, attempt: 0, at: 1, retryMs: 0, mustConfirm: false, keep: false }
      script.release(a, script.hold(a, { once, ...as('ann') }))
    }
    const { jobs } = script.replicaOf(a).table
    const evictOne = (): void => {
      b.memory = { ...b.memory, tableBytes: 4 * (jobs.historyBytes - 1) }
      script.advance(15_000)
    }
    evictOne()
    t.same([jobs.evicted.routine, reports], [1, []])
    evictOne()
    script.ask(a, { kind: 'forgetRuns', lock: someLock, run: null })
    t.equal(reports.length, 3)
    for (const report of reports)
      t.has(report, { level: 'warn', details: { job: someLock, run: 'schema-0', identity: 'ann' } })
  },
)

t.test('S4 a retry across the upgrade gets its first grant', async (t) => {
  const script = new Script()
  const { machines } = script.world
  const startAll = (releaseInfo: typeof newestRelease): void => {
    for (const machine of machines) {
      machine.flags = { ...machine.flags, releaseInfo, finalizeAfterMs: 1000 }
      machine.start()
    }
    const isUpgraded = () => script.world.lockChecks.state.version === releaseInfo.maxVersion
    script.until(() => script.isSettled && isUpgraded(), 'the cluster has the version of its release')
  }
  startAll(previousRelease)
  const request = { requestId: script.requestId(), ttlMs: 600_000, ...as('ann') }
  const { token } = script.hold(script.leader, request)
  for (const machine of machines) machine.crash(true)
  startAll(newestRelease)
  const retry = script.acquire(script.follower, request)
  script.until(() => retry.reply !== null, 'it is answered')
  t.equal(grantOf(retry).token, token)
})

t.test("one tenant's large requests neither fill the leader's uncommitted bytes nor hold up another's", async (t) => {
  const { script, a, b } = fixture({ members: 5, appendBytesMax: 2 ** 20, writeMs: [200, 200] })
  const { lock, token } = script.hold(a, as('bob'))
  const others = Array.from({ length: 63 }, (_, index) => asLockName(String(index).padEnd(512, '.')))
  const flood = (node: typeof a, count: number, request = {}): void => {
    while (count-- > 0) script.acquire(node, { requestId: script.requestId(), ...request, ...as('ann') })
    script.advance(10)
  }
  // The windows of four followers add up to the leader's limit, and one of them also gets a backlog of several seconds.
  for (const node of script.followers) flood(node, node === b ? 700 : 140, { others })
  // Small requests take the bytes that the large ones have left.
  flood(a, 400)
  const calls = script.world.machines.flatMap((node) => [
    script.acquire(node, { requestId: script.requestId(), lock: asLockName(node.id), ...as('bob') }),
    script.send(node, { kind: 'renewGrant', lock, token, ttlMs: null, by: as('bob').by }),
  ])
  script.until(() => calls.every(({ reply }) => reply !== null), 'they are answered')
  t.same(calls.map(outcomeOf), Array.from({ length: 5 }, () => ['granted', 'grantRenewed']).flat())
})

t.test("a Redis key counts toward its identity's limit and belongs to it, also after a snapshot", async (t) => {
  const { script, a, c } = fixture({ compaction: eagerCompaction })
  for (const name of ['ann', 'bob']) script.world.frontend.services.addIdentity(name, { hold: ['*'], limit: 1 })
  const transact = (node: typeof a, identity: string, body: (keys: Keys) => unknown) => {
    const results: TransactionResult<unknown>[] = []
    script.world.frontend.transact(node.id, {
      owner: script.requestId(),
      identity,
      body,
      reply: ({ result }) => results.push(result),
    })
    script.until(() => results.length > 0, 'it is answered')
    return results[0]
  }
  const set = (name: string) => (keys: Keys) => keys.set(name, 'value', 600_000)
  c.crash(true)
  t.match(transact(a, 'ann', set('first')), { kind: 'done' })
  work(script, a)
  c.start()
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(countLogLines(script, /installed a snapshot/), 1)
  t.match(transact(c, 'ann', set('second')), { error: { problem: { code: 'quota_exceeded' } } })
  t.match(
    transact(c, 'bob', (keys) => keys.delete('first')),
    { error: { problem: { code: 'not_owner' } } },
  )
  t.match(transact(c, 'bob', set('second')), { kind: 'done' })
})
