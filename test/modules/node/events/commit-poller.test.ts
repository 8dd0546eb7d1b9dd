import t from 'tap'
import { asIndex, asNodeId } from '../../../../src/base/ids.ts'
import type { ReadRequest } from '../../../../src/node/calls/read-rounds.ts'
import { CommitPoller } from '../../../../src/node/events/commit-poller.ts'
import type { CommitPollerDeps } from '../../../../src/node/events/commit-poller.ts'

/** A follower whose log has one durable entry that is not known to be committed. */
function follower({ listeners = 1, roundTripMs = 1, kind = 'follower', isAnswered = true } = {}) {
  const raft = { role: { kind, leader: asNodeId('n1') }, commitIndex: 1, durability: { durableIndex: asIndex(2) } }
  const polledAt: number[] = []
  let now = 0
  const poller = new CommitPoller({
    core: { raft } as unknown as CommitPollerDeps['core'],
    events: { listeners },
    health: () => ({ of: () => ({ roundTripMs }) }),
    read: (request: ReadRequest) => {
      polledAt.push(now)
      if (isAnswered) request.ready()
    },
  })
  /** Takes a turn every millisecond, and returns the times of all polls so far. */
  const run = (durationMs: number): readonly number[] => {
    for (const until = now + durationMs; now < until; now++) poller.turn(now)
    return polledAt
  }
  return { raft, poller, run }
}

t.test('a follower polls with growing pauses until the commit arrives', async (t) => {
  const { raft, poller, run } = follower()
  run(30)
  raft.commitIndex = 2
  t.same(run(100), [5, 6, 8, 12, 20])
  t.equal(poller.dueAt, Infinity)
  raft.durability.durableIndex = asIndex(3)
  t.same(run(2).slice(5), [130, 131], 'after a quiet period, the first poll is immediate')
})

t.test('a follower has one poll open at a time', async (t) => {
  t.same(follower({ isAnswered: false }).run(100), [5])
})

t.test('a busy cluster gets no polls, whether its entries arrive one by one or in bundles', async (t) => {
  for (const bundle of [1, 12]) {
    const { raft, run } = follower()
    for (let index = bundle; index < 50; index += bundle) {
      raft.commitIndex = index
      raft.durability.durableIndex = asIndex(index + bundle)
      run(4 * bundle)
    }
    t.same(run(0), [])
  }
})

t.test('a leader, a distant follower and a follower without listeners never poll', async (t) => {
  for (const options of [{ kind: 'leader' }, { roundTripMs: 100 }, { listeners: 0 }]) {
    const { poller, run } = follower(options)
    t.same([run(100), poller.dueAt], [[], Infinity])
  }
})
