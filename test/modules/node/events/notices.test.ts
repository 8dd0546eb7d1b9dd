import t from 'tap'
import { asNodeId, asToken } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { NoticeFeed } from '../../../../src/node/events/notices.ts'
import type { ClientNotice } from '../../../../src/node/events/notices.ts'
import { lockNamed } from '../../lockfsm/table.ts'
import { FeedHarness } from './feed-harness.ts'

class NoticeHarness extends FeedHarness {
  leader: NodeId | null = asNodeId('n1')
  readonly notices = new NoticeFeed({
    host: this.host,
    hints: this.feed.hints,
    fitness: this.fitness,
    leader: () => this.leader,
  })

  /** `take` returns the writes since its last call. Each write takes `writeMs`. */
  subscribe({ identity = null as string | null, writeMs = 0 } = {}) {
    const writes: string[] = []
    const unsubscribe = this.notices.subscribe({
      identity,
      send: (notices) => {
        this.host.time += writeMs
        writes.push(notices.map(describe).join(', '))
      },
      stopped: () => void writes.push('stopped'),
    })
    return { unsubscribe, take: () => writes.splice(0) }
  }

  turnAfter(delayMs: number): void {
    this.host.pass(delayMs)
    this.notices.turn(this.host.now())
    this.host.settle()
  }

  /** Grants a lock to the identity and breaks it. Returns the token. */
  breakLockOf(identity: string): number {
    const { token } = this.as(identity).hold()
    this.as('root', { mayOperate: true })
    this.send({ kind: 'breakLock', lock: lockNamed('x'), token: asToken(token), reason: null })
    return token
  }
}

function describe(notice: ClientNotice): string {
  if (notice.type === 'renew') return `renew ${JSON.parse(notice.json).tokens}`
  return notice.type === 'leader' ? `leader ${notice.leader}` : notice.type
}

t.test('a stream begins with the leader, and reports each change once', async (t) => {
  const node = new NoticeHarness()
  const stream = node.subscribe()
  t.same(stream.take(), ['leader n1'])
  for (const leader of [null, null, asNodeId('n2'), asNodeId('n2')]) {
    node.leader = leader
    node.turnAfter(100)
  }
  t.same(stream.take(), ['leader null', 'leader n2'])
  t.same(node.subscribe().take(), ['leader n2'])
})

t.test('a node that does not keep up with its leader names none', async (t) => {
  const node = new NoticeHarness()
  node.fitness.canStreamEvents = false
  const stream = node.subscribe()
  node.fitness.canStreamEvents = true
  node.turnAfter(100)
  t.same(stream.take(), ['leader null', 'leader n1'])
})

t.test('a stream gets a heartbeat every three seconds, and outlasts an outage', async (t) => {
  const node = new NoticeHarness()
  node.leader = null
  const stream = node.subscribe()
  for (let turn = 0; turn < 4 * 60; turn++) node.turnAfter(250)
  t.same(stream.take(), ['leader null', ...Array(20).fill('heartbeat')])
})

t.test('a hint goes only to the streams of the holder’s identity', async (t) => {
  const node = new NoticeHarness()
  const streams = ['ann', 'ann', 'bob', null].map((identity) => node.subscribe({ identity }))
  const token = node.breakLockOf('ann')
  node.host.pass(0)
  t.same(
    streams.map(({ take }) => take().slice(1)),
    [[`renew ${token}`], [`renew ${token}`], [], []],
  )
})

t.test('a hundred revocations in a second cost each of a thousand streams about ten writes', async (t) => {
  const node = new NoticeHarness()
  const streams = Array.from({ length: 1000 }, () => node.subscribe({ identity: 'ann' }))
  const tokens = Array.from({ length: 100 }, () => {
    node.host.pass(10)
    return node.breakLockOf('ann')
  })
  node.host.pass(200)
  const hints = streams.at(-1)?.take().slice(1) ?? []
  t.equal(hints.length, 11)
  t.equal(hints.map((hint) => hint.slice('renew '.length)).join(), tokens.join())
})

t.test('writes to many streams yield to the node, and a waiting stream gets only the latest leader', async (t) => {
  const node = new NoticeHarness()
  const streams = Array.from({ length: 100 }, () => node.subscribe({ writeMs: 1 }))
  for (const stream of streams) stream.take()
  node.leader = null
  node.turnAfter(0)
  node.leader = asNodeId('n2')
  node.turnAfter(0)
  node.host.pass(1000)
  t.same(streams[0]?.take(), ['leader null', 'leader n2'])
  t.same(streams.at(-1)?.take(), ['leader n2'])
})

t.test('nothing is sent to a stream that has ended, even if a write was due', async (t) => {
  const node = new NoticeHarness()
  const left = node.subscribe()
  const stopped = node.subscribe()
  node.leader = null
  node.notices.turn(0)
  left.unsubscribe()
  node.notices.stop()
  node.turnAfter(5000)
  t.same([left.take(), stopped.take()], [['leader n1'], ['leader n1', 'stopped']])
  t.same([node.notices.streams, node.feed.hints.connections.size], [0, 0])
})
