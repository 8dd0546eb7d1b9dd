// The views of partition groups in states that a healthy group passes through only briefly, or never.
import t from 'tap'
import type { MemberRecord } from '../../../../src/base/partition-groups.ts'
import { parseScope } from '../../../../src/lockfsm/state/scopes.ts'
import { groupNames, summarizeGroups, viewGroup } from '../../../../src/lockfsm/views/partitions.ts'
import { groupRequests } from '../../../../src/lockfsm/views/workers.ts'
import { breakCommand, CrowdTable, day, revokeCommand } from '../crowd-table.ts'
import { lockNamed } from '../table.ts'

const threeNumbers = { partitions: 3, digest: 'three', isNumbered: true, status: 'active' } as const

class GroupTable extends CrowdTable {
  /** Joins the group with a new session, publishes the record, and takes these partitions. Returns the session. */
  join(record: Partial<MemberRecord>, partitions: readonly string[] = [], group = 'orders'): string {
    const session = this.openSupportingRevoke()
    const { lock, token } = this.hold({ session, lock: `${group}/workers/${session}`, owner: `worker ${session}` })
    this.send({ kind: 'proclaim', lock, token, metadata: JSON.stringify(record), revision: null })
    for (const partition of partitions) this.hold({ session, lock: `${group}/partitions/${partition}` })
    return session
  }

  pause(scope: string): void {
    const fields = { durationMs: null, reason: null, owner: null, at: 0, submittedAt: this.state.time }
    this.send({ kind: 'pause', ...parseScope(scope), ...fields })
  }

  get view() {
    return viewGroup(this.state, lockNamed('orders'))
  }

  get states(): string {
    return this.view.partitions.map(({ partition, state }) => `${partition} ${state}`).join(', ')
  }
}

t.test('a group shows its workers in the order of joining, and who holds each partition since when', async (t) => {
  const table = new GroupTable()
  table.acquireMany(8, (index) => ({ lock: `unrelated-${index}` }))
  table.at(100)
  const first = table.join({ ...threeNumbers, maxPartitions: 2 }, ['0'])
  table.as('ann').at(300)
  const second = table.join({ ...threeNumbers, status: 'joining' })
  table.acquire({ session: second, lock: 'orders/partitions/0', waitMs: day })
  table.at(1000)
  const common = { listed: 3, failing: [], hung: [] }
  t.strictSame(table.view, {
    group: 'orders',
    workerCount: 2,
    partitionCount: 3,
    running: 0,
    notRunning: 3,
    pauses: [],
    listsDiffer: false,
    workers: [
      {
        session: first,
        owner: `worker ${first}`,
        state: 'active',
        joinedMs: 900,
        held: 1,
        maxPartitions: 2,
        ...common,
      },
      {
        session: second,
        owner: `worker ${second}`,
        identity: 'ann',
        state: 'joining',
        joinedMs: 700,
        held: 0,
        ...common,
      },
    ],
    partitions: [
      { partition: '0', state: 'stopping', holder: { session: first, owner: null, token: 10, heldMs: 900 } },
      { partition: '1', state: 'unassigned', holder: null },
      { partition: '2', state: 'unassigned', holder: null },
    ],
  })
})

t.test(
  'a partition is stopping if it is revoked, wanted by a member, or held by a caller that is no member',
  async (t) => {
    const table = new GroupTable()
    table.join({ ...threeNumbers, partitions: 4 }, ['0', '1', '2'])
    const other = table.join({ ...threeNumbers, partitions: 4 })
    table.send(revokeCommand('orders/partitions/0'))
    table.acquire({ lock: 'orders/partitions/1', waitMs: day })
    table.acquire({ session: other, lock: 'orders/partitions/2', waitMs: day })
    table.hold({ lock: 'orders/partitions/3' })
    t.equal(table.states, '0 stopping, 1 running, 2 stopping, 3 stopping')
    table.pause('orders/partitions/2')
    t.match(table.view.partitions[2], { state: 'paused', actualState: 'running', withheldBy: 'pause' })
  },
)

t.test('a worker is unresponsive if it has missed a roll call or its renewals', async (t) => {
  const table = new GroupTable()
  table.join({ ...threeNumbers, round: 1 }, ['0'])
  const current = table.join({ ...threeNumbers, round: 2, closedRound: 2 }, ['1'])
  table.join({ ...threeNumbers, round: 2 }, ['2'])
  t.equal(table.states, '0 unresponsive, 1 running, 2 running')
  table.at(day / 2 + 1)
  table.renew(current)
  t.equal(table.states, '0 unresponsive, 1 running, 2 unresponsive')
  t.match(table.view.workers, [{ state: 'unresponsive' }, { state: 'active' }, { state: 'unresponsive' }])
})

t.test('failing and hung partitions do not count as running, even if their names did not fit', async (t) => {
  const table = new GroupTable()
  const record = { ...threeNumbers, partitions: 6, failing: ['0', '1'], causes: ['timeout'], unnamedFailing: 1 }
  table.join({ ...record, hung: ['4'] }, ['0', '1', '2', '3'])
  table.join({ ...threeNumbers, unnamedFailing: 5 })
  t.equal(table.states, '0 failing, 1 failing, 2 running, 3 running, 4 hung, 5 unassigned')
  t.match(table.view, { running: 1, notRunning: 5, workers: { 0: { cause: 'timeout', unnamedFailing: 1 } } })
  const namesCause = table.view.partitions.slice(0, 2).map((partition) => 'cause' in partition)
  t.same(namesCause, [true, false])
})

t.test('a standby counts as active while it runs a partition and none of its work hangs', async (t) => {
  const table = new GroupTable()
  table.join({ ...threeNumbers, status: 'standby' }, ['0'])
  table.join({ ...threeNumbers, status: 'standby', hung: ['2'] }, ['1'])
  table.join({ ...threeNumbers, status: 'standby' })
  table.join({ ...threeNumbers, status: 'probation' }, ['2'])
  const states = table.view.workers.map(({ state }) => state)
  t.same(states, ['active', 'standby', 'standby', 'probation'])
})

t.test('a paused partition raises no alert, and a paused prefix also covers partitions without a name', async (t) => {
  const table = new GroupTable()
  table.join({ partitions: 5, digest: 'five', names: ['a', 'b', 'c'], status: 'active' }, ['a', 'b'])
  for (const scope of ['orders/partitions/c', 'orders/partitions/a', 'other/']) table.pause(scope)
  const summary = () => summarizeGroups(table.state, [lockNamed('orders')], 1)
  const common = { group: 'orders', workerCount: 1, partitionCount: 5, running: 2 }
  t.strictSame(summary(), [{ ...common, notRunning: 2, paused: 2, stillRunning: 1 }])
  t.match(table.view.pauses, [{ scope: 'orders/partitions/a' }, { scope: 'orders/partitions/c' }])
  table.pause('orders/')
  t.strictSame(summary(), [{ ...common, notRunning: 0, paused: 5, stillRunning: 2 }])
})

t.test(
  'a paused partition counts as still running while it is revoked or hangs, and not once it has stopped',
  async (t) => {
    const table = new GroupTable()
    table.join({ ...threeNumbers, hung: ['1'] }, ['0'])
    table.pause('orders/partitions/')
    table.send(revokeCommand('orders/partitions/0'))
    t.match(table.view, { running: 0, paused: 3, stillRunning: 2 })
    table.send(breakCommand('orders/partitions/0'))
    t.match(table.view, { stillRunning: 1 })
  },
)

t.test('a partition in cooldown has no holder, and says why it is withheld', async (t) => {
  const table = new GroupTable()
  const session = table.join({ ...threeNumbers, partitions: 1 })
  table.hold({ session, lock: 'orders/partitions/0', lockDelayMs: 1000 })
  table.send(breakCommand('orders/partitions/0'))
  t.strictSame(table.view.partitions, [{ partition: '0', state: 'unassigned', holder: null, withheldBy: 'cooldown' }])
})

t.test('the partitions of workers with different lists are all shown', async (t) => {
  const table = new GroupTable()
  table.join({ partitions: 2, digest: 'old', names: ['a', 'b'], status: 'active' }, ['z'])
  table.join({ partitions: 2, digest: 'new', names: ['b', 'c'], status: 'active' })
  t.equal(table.states, 'a unassigned, b unassigned, c unassigned, z running')
  t.match(table.view, { listsDiffer: true, partitionCount: 4 })
})

t.test(
  'only the live holder of its own member lock is a worker, and workers outrank the remembered size',
  async (t) => {
    const table = new GroupTable()
    const worker = table.join({ ...threeNumbers, partitions: 1 })
    table.close(table.join(threeNumbers))
    table.hold({ session: table.open(), lock: 'orders/workers/s-999' })
    table.hold({ lock: 'orders/workers/undefined' })
    table.hold({ lock: 'orders/workers/s-997', mode: 'shared' })
    t.match(table.view, { workers: [{ session: worker }], partitionCount: 1 })
    t.match(groupRequests(table.state, 'orders'), { members: [{ session: { id: worker } }], holders: [], waiters: [] })
  },
)

t.test('groups are listed in order, by prefix and page, with or without workers', async (t) => {
  const table = new GroupTable()
  table.open()
  for (const group of ['b/2', 'a', 'b/3']) table.join(threeNumbers, [], group)
  table.close(table.join(threeNumbers, [], 'b/1'))
  table.hold({ session: table.open(), lock: 'no member lock' })
  const waiter = table.open()
  table.acquireMany(2, (index) => ({
    lock: `c/workers/${waiter}`,
    waitMs: day,
    ...(index === 1 && { session: waiter }),
  }))
  const { names, withWorkers, isPartial } = groupNames(table.state, { prefix: '', after: null })
  t.same([names, [...withWorkers], isPartial], [['a', 'b/1', 'b/2', 'b/3'], ['b/2', 'a', 'b/3'], false])
  t.same(groupNames(table.state, { prefix: 'b/', after: lockNamed('b/1') }).names, ['b/2', 'b/3'])
  t.same(groupNames(table.state, { prefix: 'a', after: null }).names, ['a'])
  const idle = { partitionCount: 3, running: 0, notRunning: 3 }
  t.strictSame(summarizeGroups(table.state, names, 2), [
    { group: 'a', workerCount: 1, ...idle },
    { group: 'b/1', workerCount: 0, ...idle },
  ])
})

t.test('a page of groups ends once 100,000 workers and partitions have been read', async (t) => {
  const table = new GroupTable()
  const names = Array.from({ length: 12 }, (_, index) => lockNamed(`group-${index}`))
  for (const name of names) table.join({ partitions: 9999 }, [], name)
  t.equal(summarizeGroups(table.state, names, 100).length, 10)
})
