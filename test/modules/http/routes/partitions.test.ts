// Tests what the API and the metrics show of partition groups, and to whom.
import t from 'tap'
import { startGuarded } from '../../../support/http/guarded.ts'
import { isProblem } from '../../../support/http/calling.ts'

async function clusterFor(t: Parameters<typeof startGuarded>[0]) {
  const { as } = await startGuarded(t, { root: { administer: true }, ann: { read: ['a/'] } })
  const root = as('root')
  /** Takes the locks that a worker with this record would hold, and returns its session. */
  const join = async (group: string, metadata: object, held: readonly (number | string)[] = []) => {
    const { session } = (await root.call('POST', '/v1/sessions', { ttlMs: 600_000, supportsRevoke: true })).body
    await root.lock('acquire', `${group}/workers/${String(session)}`, { session, metadata })
    for (const partition of held) await root.lock('acquire', `${group}/partitions/${partition}`, { session })
    return session
  }
  const statesOf = async (group: string): Promise<string> => {
    const { partitions, notRunning, partitionCount } = JSON.parse((await root.get(`/v1/partitions/${group}`)).text)
    const states = partitions.map((each: Record<string, string>) => `${each['partition']}:${each['state']}`)
    return `${states.join(' ')} (${notRunning} of ${partitionCount})`
  }
  return { as, root, join, statesOf }
}

t.test('a partition counts as running only if a responsive member holds it and has no reason to stop', async (t) => {
  const { root, join, statesOf } = await clusterFor(t)
  const record = { partitions: 8, isNumbered: true, status: 'active', round: 2 }
  await join('g', { ...record, failing: ['1'], hung: ['6'] }, [0, 1, 2, 3])
  await join('g', { ...record, round: 1 }, [4])
  const session = await join('g', { ...record, closedRound: 2 })
  await root.lock('acquire', 'g/partitions/2', { session, waitMs: 600_000, pollMs: 0 })
  await root.lock('revoke', 'g/partitions/3')
  await root.lock('acquire', 'g/partitions/5')
  t.equal(
    await statesOf('g'),
    '0:running 1:failing 2:stopping 3:stopping 4:unresponsive 5:stopping 6:hung 7:unassigned (7 of 8)',
  )
})

t.test('the list is counted if it is long, and bounded if it is malformed', async (t) => {
  const { join, statesOf } = await clusterFor(t)
  await join('long', { partitions: 500, status: 'active', names: ['eu'] }, ['us'])
  t.equal(await statesOf('long'), 'eu:unassigned us:running (499 of 500)')
  await join('odd', { partitions: 1e15, status: 7, round: -1, names: [{}], failing: 'x', hung: null })
  t.equal(await statesOf('odd'), ' (10000 of 10000)')
  t.equal(await statesOf('none'), ' (0 of 0)')
})

t.test('lists and metrics have pages and limits, and show only the groups that the caller may read', async (t) => {
  const { as, root, join } = await clusterFor(t)
  const names = ['a', ...Array.from({ length: 201 }, (_, index) => `b${index}`)]
  await Promise.all(names.map((name) => join(name, { partitions: name === 'a' ? 1 : 2, status: 'active' })))
  const first = JSON.parse((await root.get('/v1/partitions?prefix=b1&limit=2')).text)
  const second = JSON.parse((await root.get(`/v1/partitions?prefix=b1&limit=1&cursor=${first.cursor}`)).text)
  t.same(
    [...first.groups, ...second.groups].map(({ group }) => group),
    ['b1', 'b10', 'b100'],
  )
  const seriesOf = async (name: 'ann' | 'root') =>
    (await as(name).get('/metrics')).text.match(/^holdfast_group(?:s_unlisted|_partitions_not).*/gm)
  t.match(await seriesOf('root'), { length: 201, 200: 'holdfast_groups_unlisted 2' })

  await join('healthy', { partitions: 1, status: 'active', names: ['eu'] }, ['eu'])
  t.same(
    await seriesOf('ann'),
    ['holdfast_group_partitions_not_running{group="a"} 1', 'holdfast_groups_unlisted 201'],
    'unreadable groups are counted, unless all their partitions run',
  )
  t.same((await as('ann').get('/v1/partitions')).body['groups'], [
    { group: 'a', workerCount: 1, partitionCount: 1, running: 0, notRunning: 1 },
  ])
  isProblem(t, await as('ann').get('/v1/partitions/b1'), 'forbidden')
})

t.test('groups without workers do not count as not running, and hide no group that does', async (t) => {
  const { as, root, join } = await clusterFor(t)
  const finish = async (group: string): Promise<void> => {
    const metadata = { partitions: 10_000 }
    const session = await join(group, metadata)
    await root.lock('proclaim', `${group}/workers/${String(session)}`, {
      token: JSON.parse((await root.get(`/v1/locks/${group}%2Fworkers%2F${String(session)}`)).text).holders[0].token,
      metadata,
    })
    await root.call('DELETE', `/v1/sessions/${String(session)}`)
  }
  // Their partitions are more than one scrape checks.
  await Promise.all(Array.from({ length: 12 }, (_, index) => finish(`batch${index}`)))
  await join('stuck', { partitions: 2, status: 'active' })
  const nonzero = async (name: 'ann' | 'root') =>
    (await as(name).get('/metrics')).text.match(/^holdfast_group(?:s_|_partitions_not).* [1-9]\d*$/gm)
  t.same(await nonzero('root'), [
    'holdfast_group_partitions_not_running{group="stuck"} 2',
    'holdfast_groups_without_workers_unlisted 2',
  ])
  t.same(await nonzero('ann'), ['holdfast_groups_unlisted 1', 'holdfast_groups_without_workers_unlisted 12'])
})
