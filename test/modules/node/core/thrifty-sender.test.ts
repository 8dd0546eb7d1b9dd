import t from 'tap'
import { asIndex, asNodeId } from '../../../../src/base/ids.ts'
import { ThriftySender } from '../../../../src/node/core/thrifty-sender.ts'
import type { Effect } from '../../../../src/raft/effect.ts'
import type { RaftOptions } from '../../../../src/raft/options.ts'
import {
  accepted,
  append,
  becomeLeader,
  give,
  persistAll,
  propose,
  receive,
  startCore,
  tickAfter,
} from '../../../support/raft/core.ts'

/** A busy leader that commits with acknowledgments from n2. It has just sent entry 100 to all members. */
function busyLeader(options: Partial<RaftOptions> = {}) {
  const core = startCore({ options: { notifyCommit: 'awaited', ...options } })
  /** The indices in each append to n3. */
  const appends: number[][] = []
  const sender = new ThriftySender(core.state, ({ to, message }) => {
    if (to !== 'n3' || message.kind !== 'appendEntries') return
    const indices = message.entries.map(({ index }) => index)
    if (indices.some((index, position) => index !== message.prevLogIndex + 1 + position)) throw new Error('a gap')
    appends.push(indices)
  })
  const execute = (effects: readonly Effect[]): void => {
    for (const effect of effects) {
      if (effect.kind === 'send') sender.send(effect)
      if (effect.kind === 'apply') sender.committed()
    }
  }
  const pass = (ms: number): void => {
    execute(tickAfter(core, ms))
    sender.turn(core.now)
  }
  const acknowledge = (from: string): void =>
    execute(receive(core, from, accepted({ term: 1, match: core.state.log.lastIndex })))
  const add = (payload = 'x'): void => {
    propose(core, payload)
    pass(0)
    execute(persistAll(core))
  }
  const commit = (count: number, payload = 'x'): void => {
    for (let entries = 0; entries < count; entries++) {
      add(payload)
      acknowledge('n2')
    }
  }
  execute(becomeLeader(core))
  for (const peer of ['n2', 'n3']) acknowledge(peer)
  while (core.state.log.lastIndex < 99) {
    commit(1)
    acknowledge('n3')
  }
  pass(core.state.options.heartbeatMs)
  commit(1)
  appends.length = 0
  return { core, sender, appends, pass, add, commit, acknowledge }
}

t.test('a spare voter gets its entries in one append when no more entries arrive', async (t) => {
  const { appends, pass, commit } = busyLeader()
  for (let entries = 0; entries < 3; entries++) {
    commit(1)
    pass(3)
  }
  t.same(appends, [])
  pass(1)
  t.same(appends, [[101, 102, 103]])
})

t.test('a spare voter gets an undelayed entry every 50 ms, and rejoins the quorum if it is the fastest', async (t) => {
  const { appends, pass, add, commit, acknowledge } = busyLeader()
  pass(49)
  commit(2)
  pass(1)
  add()
  t.same(appends.splice(0), [[101, 102], [103]])
  acknowledge('n3')
  add()
  t.same(appends, [[104]])
})

t.test(
  'a spare voter gets its delayed entries after 4 ms without a commit, even if entries keep arriving',
  async (t) => {
    const { core, sender, appends, pass, add, commit } = busyLeader()
    commit(1)
    add()
    t.equal(sender.dueAt, core.now + 4)
    pass(3)
    add()
    t.same(appends, [])
    pass(1)
    t.same(appends, [[101, 102, 103]])
  },
)

t.test('a member whose clients wait for commits gets every entry at once', async (t) => {
  const { core, appends, commit } = busyLeader()
  give(core, { kind: 'commitAwaited', by: asNodeId('n3'), index: asIndex(100) })
  commit(2)
  t.same(appends, [[101], [102]])
})

t.test('no append is delayed to the target of a leadership transfer', async (t) => {
  const { core, appends, pass } = busyLeader()
  propose(core, 'x')
  give(core, { kind: 'transferLeadership', to: asNodeId('n3') })
  pass(0)
  t.same(appends, [[101]])
})

t.test('an append stays within the limits of the core', async (t) => {
  const large = busyLeader({ appendBytesMax: 2500 })
  large.commit(3, 'x'.repeat(1000))
  t.same(large.appends, [[101, 102], [103]])
  const many = busyLeader({ inflightMessagesMax: 8 })
  many.commit(5)
  t.same(many.appends, [[101, 102, 103, 104], [105]])
})

t.test('a deposed leader drops its delayed appends', async (t) => {
  const { core, appends, pass, commit } = busyLeader()
  commit(2)
  receive(core, 'n2', append({ term: 2 }))
  pass(4)
  t.same(appends, [])
})
