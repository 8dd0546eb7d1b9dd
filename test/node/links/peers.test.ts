import t from 'tap'
import type { Frame } from '../../../src/codec/frame.ts'
import { asNodeId } from '../../../src/base/ids.ts'
import type { FakeLink } from '../../support/node/fake-wire.ts'
import { introduce } from '../membership/introduce.ts'
import { Bench, n2, n3, self } from './peers-bench.ts'

const update: Frame = { kind: 'foundingUpdate', clusterId: null, founded: false }

t.test('every other member is dialed, and gets a hello when the link opens', async (t) => {
  const bench = new Bench()
  t.same([...bench.wire.dialled.keys()], [n2, n3])
  const link = bench.wire.newest(n2)
  t.same(link.kinds, [])
  link.open()
  t.same(link.sent, [{ kind: 'hello', to: n2, from: introduce(self) }])
  t.equal(bench.peers.isConnected(n2), false, 'before it is welcomed')
})

t.test('nothing is sent before the handshake is done', async (t) => {
  const bench = new Bench()
  const link = bench.wire.newest(n2)
  link.open()
  bench.peers.send(n2, update)
  bench.peers.broadcast(update)
  t.same(link.kinds, ['hello'])
  link.frame({ kind: 'welcome', from: introduce(n2) })
  t.same(bench.takeEvents(), ['met n2 epoch 1', 'connected n2'])
  bench.peers.send(n2, update)
  bench.peers.broadcast(update)
  t.same(link.kinds, ['hello', 'foundingUpdate', 'foundingUpdate'])
  t.equal(bench.peers.httpUrlOf(n2), 'http://n2')
})

t.test('a peer that responds with another node id is rejected', async (t) => {
  const bench = new Bench()
  const link = bench.wire.newest(n2)
  link.open()
  link.frame({ kind: 'welcome', from: introduce(n3) })
  t.equal(link.isClosed, true)
  t.same(bench.takeEvents(), [])
  t.equal(bench.peers.isConnected(n2), false)
})

t.test(
  'a peer of another cluster is rejected on both links, and gets the reason on the one that it dialed',
  async (t) => {
    const bench = new Bench()
    bench.verdict = 'foreign_cluster'
    t.equal(bench.connect().isClosed, true)
    const link = bench.beDialled()
    t.match(link.sent, [{ kind: 'rejected', reason: 'foreign_cluster' }])
    t.equal(link.isClosed, true)
    t.same(bench.takeEvents(), [])
  },
)

t.test('a peer that wanted to reach another node, or that is not a member, is told so', async (t) => {
  const bench = new Bench()
  t.match(bench.beDialled({}, n3).sent, [{ kind: 'rejected', reason: 'wrong_address' }])
  bench.verdict = 'not_a_member'
  const stranger = bench.wire.arrive()
  stranger.frame({ kind: 'hello', to: self, from: introduce(asNodeId('n9')) })
  t.match(stranger.sent, [{ kind: 'rejected', reason: 'not_a_member' }])
})

t.test('a certificate authenticates only the member that it names', async (t) => {
  const bench = new Bench()
  const link = bench.wire.arrive()
  link.objectionTo = (member) => (member === n3 ? null : `it does not name ${member}`)
  link.frame({ kind: 'hello', to: self, from: introduce(n2) })
  t.match(link.sent, [{ kind: 'rejected', reason: 'not_a_member', detail: 'it does not name n2' }])
  t.same(bench.takeEvents(), [])
})

t.test('a frame is accepted only on the link that the peer dialed, and only after its hello', async (t) => {
  const bench = new Bench()
  const early = bench.wire.arrive()
  early.frame(update)
  t.equal(early.isClosed, true, 'no hello')
  const link = bench.beDialled()
  t.same(link.kinds, ['welcome'])
  link.frame(update)
  t.same(bench.takeEvents(), ['met n2 epoch 1', 'foundingUpdate from n2'])
  const dialled = bench.connect()
  bench.takeEvents()
  dialled.frame(update)
  t.equal(dialled.isClosed, true, 'frames come over the other link only')
  t.same(bench.takeEvents(), [])
})

t.test('invalid bytes, a second hello, or a frame that makes no sense close the link', async (t) => {
  const bench = new Bench()
  const garbled = bench.beDialled()
  garbled.bytes(Buffer.from('garbage'))
  t.equal(garbled.isClosed, true)
  const twice = bench.beDialled()
  twice.frame({ kind: 'hello', to: self, from: introduce(n2) })
  t.equal(twice.isClosed, true)
  const senseless = bench.beDialled()
  senseless.frame({ kind: 'transferRequest', to: null })
  t.equal(senseless.isClosed, true)
})

t.test('a newer link replaces the older one, whose remaining frames are dropped', async (t) => {
  const bench = new Bench()
  const older = bench.beDialled()
  const newer = bench.beDialled()
  t.equal(older.isClosed, true)
  bench.takeEvents()
  older.frame(update)
  t.same(bench.takeEvents(), [])
  newer.frame(update)
  t.same(bench.takeEvents(), ['foundingUpdate from n2'])
})

t.test('a link that closes after more than half a second is redialed at once', async (t) => {
  const bench = new Bench()
  const link = bench.connect()
  bench.host.pass(600)
  link.closed('closed')
  t.equal(bench.wire.dialled.get(n2)?.length, 2)
  t.equal(bench.peers.isConnected(n2), false)
})

t.test('links that close early are redialed after pauses that grow to a second', async (t) => {
  const bench = new Bench()
  const pauses: number[] = []
  for (let count = 0; count < 8; count++) {
    const links = bench.wire.dialled.get(n2)?.length ?? 0
    bench.connect().closed('closed')
    const since = bench.host.time
    while (bench.wire.dialled.get(n2)?.length === links) bench.host.pass(1)
    pauses.push(bench.host.time - since)
  }
  t.ok((pauses[0] ?? 0) >= 25 && (pauses[0] ?? 0) <= 50, String(pauses))
  t.ok((pauses.at(-1) ?? 0) >= 500 && (pauses.at(-1) ?? 0) <= 1000, String(pauses))
})

t.test('H34 a closed link proves nothing about the process of the peer, whichever end closed it', async (t) => {
  for (const why of ['closed', 'unreachable', 'garbage', 'local'] as const) {
    const bench = new Bench()
    const link = bench.connect()
    bench.host.pass(600)
    bench.takeEvents()
    link.closed(why)
    t.same(bench.takeEvents(), [], why)
    bench.connect()
    t.same(
      bench.takeEvents(),
      ['met n2 epoch 1', 'connected n2'],
      'the same process accepts a new link, so nothing is concluded',
    )
  }
})

t.test('a refused connection proves that the process is dead', async (t) => {
  const bench = new Bench()
  const link = bench.connect()
  bench.host.pass(600)
  link.closed('closed')
  bench.takeEvents()
  bench.wire.newest(n2).closed('refused')
  t.same(bench.takeEvents(), ['gone n2'])
})

t.test('a handshake from a later process proves that the previous one is dead', async (t) => {
  const bench = new Bench()
  bench.connect({ epoch: 1 }).closed('closed')
  bench.takeEvents()
  bench.host.pass(100)
  bench.connect({ epoch: 2 })
  t.same(bench.takeEvents(), ['gone n2', 'met n2 epoch 2', 'connected n2 restarted'])
})

t.test('when a later process of a peer dials us, the links of the earlier one are closed', async (t) => {
  const bench = new Bench()
  const accepted = bench.beDialled({ epoch: 1 })
  const dialled = bench.connect({ epoch: 1 })
  bench.takeEvents()
  bench.beDialled({ epoch: 2 })
  t.same([accepted.isClosed, dialled.isClosed], [true, true])
  t.same(bench.takeEvents(), ['gone n2', 'met n2 epoch 2'])
})

t.test('a peer with a new disk counts as restarted, even if its epoch is the same', async (t) => {
  const bench = new Bench()
  bench.connect({ diskId: 'i' }).closed('closed')
  bench.host.pass(100)
  bench.takeEvents()
  bench.connect({ diskId: 'j' })
  t.same(bench.takeEvents(), ['gone n2', 'met n2 epoch 1', 'connected n2 restarted'])
})

t.test('an older process that dials us is rejected as old_run', async (t) => {
  const bench = new Bench()
  bench.beDialled({ epoch: 2 })
  t.match(bench.beDialled({ epoch: 1 }).sent, [{ kind: 'rejected', reason: 'old_run' }])
})

t.test('a late welcome of an older process is rejected, and the newer process keeps its links', async (t) => {
  const bench = new Bench()
  const link = bench.wire.newest(n2)
  link.open()
  const newer = bench.beDialled({ epoch: 2 })
  bench.takeEvents()
  link.frame({ kind: 'welcome', from: introduce(n2, { epoch: 1 }) })
  t.equal(link.isClosed, true)
  t.equal(newer.isClosed, false)
  t.same(bench.takeEvents(), [])
})

t.test('a peer that rejects us is reported, and redialed later', async (t) => {
  const bench = new Bench()
  const link = bench.wire.newest(n2)
  link.open()
  link.frame({ kind: 'rejected', reason: 'stranger', detail: 'who are you', absentAt: null })
  t.same(bench.takeEvents(), ['n2 rejected us: stranger'])
  t.equal(link.isClosed, true)
  link.closed('local')
  bench.host.pass(100)
  t.equal(bench.wire.dialled.get(n2)?.length, 2)
})

t.test('a handshake that takes longer than 3 s is aborted at either end', async (t) => {
  const bench = new Bench()
  const dialled = bench.wire.newest(n2)
  dialled.open()
  const accepted = bench.wire.arrive()
  bench.host.pass(3000)
  t.same([dialled.isClosed, accepted.isClosed], [false, false])
  bench.host.pass(500)
  t.same([dialled.isClosed, accepted.isClosed], [true, true])
})

t.test('if the inbound link is reset, the outbound link is redialed, as it may have lost commands too', async (t) => {
  const bench = new Bench()
  const dialled = bench.connect()
  const accepted = bench.beDialled()
  bench.host.pass(600)
  accepted.closed('closed')
  t.equal(dialled.isClosed, true)
  dialled.closed('local')
  t.equal(bench.wire.dialled.get(n2)?.length, 2)
})

/** Advances time by `ms` while both ends of `links` send keepalives. */
function passAlive(bench: Bench, ms: number, links: readonly FakeLink[]): void {
  for (let passed = 0; passed < ms; passed += 500) {
    bench.host.pass(500)
    for (const link of links) link.frame({ kind: 'keepalive' })
  }
}

t.test('L3 links that have fallen silent are aborted at both ends, and ours is redialed', async (t) => {
  const bench = new Bench()
  const [dialled, accepted] = [bench.connect(), bench.beDialled()]
  passAlive(bench, 60_000, [dialled, accepted])
  t.same([dialled.aborted, accepted.aborted], [null, null])
  t.equal(dialled.kinds.filter((kind) => kind === 'keepalive').length, 120, 'each end sends two per second')
  t.equal(accepted.kinds.filter((kind) => kind === 'keepalive').length, 120)
  bench.takeEvents()
  bench.host.pass(3000)
  t.same([dialled.aborted, accepted.aborted], ['silent', 'silent'])
  dialled.closed('silent')
  t.equal(bench.peers.isConnected(n2), false)
  t.equal(bench.wire.dialled.get(n2)?.length, 1, 'not at the same moment as all other members')
  bench.host.pass(50)
  t.equal(bench.wire.dialled.get(n2)?.length, 2)
  accepted.closed('silent')
  t.same(bench.takeEvents(), [], 'nothing is concluded about the process (H34)')
})

t.test('any frame keeps a link alive, not only keepalives', async (t) => {
  const bench = new Bench()
  const accepted = bench.beDialled()
  for (let count = 0; count < 20; count++) {
    bench.host.pass(1000)
    accepted.frame(update)
  }
  t.equal(accepted.aborted, null)
})

t.test('if the inbound link falls silent, the outbound link stays open', async (t) => {
  const bench = new Bench()
  const [dialled, accepted] = [bench.connect(), bench.beDialled()]
  passAlive(bench, 3000, [dialled])
  t.equal(accepted.aborted, 'silent')
  accepted.closed('silent')
  t.equal(dialled.isClosed, false)
})

t.test('a paused peer is dialed only every few seconds, and reported once', async (t) => {
  const bench = new Bench()
  const link = bench.connect()
  bench.host.pass(3000)
  link.closed('silent')
  // The peer's kernel accepts connections, but its process never responds to the hello.
  const before = bench.wire.dialled.get(n2)?.length ?? 0
  for (let passed = 0; passed < 60_000; passed += 50) {
    bench.host.pass(50)
    const newest = bench.wire.newest(n2)
    if (newest.sent.length === 0 && !newest.isClosed) newest.open()
    if (newest.aborted !== null) newest.closed(newest.aborted)
  }
  const dials = (bench.wire.dialled.get(n2)?.length ?? 0) - before
  t.ok(dials >= 12 && dials <= 21, `${dials} dials in a minute`)
  t.same(
    bench.host.reports.map(({ message }) => message),
    ['link to n2 closed', 'n2 cannot be reached'],
  )
  t.notOk(bench.heard.includes('gone n2'))
})

t.test('a member that cannot be reached for seconds is reported once, and so is its return', async (t) => {
  const bench = new Bench()
  for (let count = 0; count < 60; count++) {
    t.equal(bench.host.reports.length, count > 5 ? 1 : 0)
    bench.wire.newest(n2).closed('refused')
    bench.host.pass(1000)
  }
  bench.connect()
  t.match(bench.host.reports, [{ message: 'n2 cannot be reached' }, { message: 'n2 can be reached now' }])
})

t.test('after a dial that timed out, the next one follows without a long pause', async (t) => {
  const bench = new Bench()
  for (let count = 2; count < 20; count++) {
    bench.host.pass(2000)
    bench.wire.newest(n2).closed('unreachable')
    bench.host.pass(50)
    t.equal(bench.wire.dialled.get(n2)?.length, count)
  }
})

t.test('a keepalive before the hello closes the link', async (t) => {
  const bench = new Bench()
  const stranger = bench.wire.arrive()
  stranger.frame({ kind: 'keepalive' })
  t.equal(stranger.isClosed, true)
})

t.test('of too many links without a hello, the oldest are closed, and those of members stay', async (t) => {
  const bench = new Bench()
  const member = bench.beDialled()
  const silent = Array.from({ length: 20 }, () => bench.wire.arrive())
  t.equal(
    silent.findIndex(({ isClosed }) => !isClosed),
    4,
  )
  t.same([member.isClosed, bench.beDialled().isClosed], [false, false], 'another link of a member is accepted')
})

t.test('a peer that is rejected again and again is reported once', async (t) => {
  const bench = new Bench()
  bench.verdict = 'other_members'
  for (let count = 0; count < 5; count++) {
    bench.connect().closed('local')
    bench.host.pass(2000)
  }
  const complaints = bench.host.reports.filter(({ message }) => message.includes('this node refuses n2'))
  t.equal(complaints.length, 1)
})

t.test('a stop closes all links and ends redialing', async (t) => {
  const bench = new Bench()
  const [dialled, accepted, stranger] = [bench.connect(), bench.beDialled(), bench.wire.arrive()]
  bench.peers.stop()
  t.same([dialled.isClosed, accepted.isClosed, stranger.isClosed], [true, true, true])
  dialled.closed('local')
  bench.host.pass(10_000)
  t.equal(bench.wire.dialled.get(n2)?.length, 1)
})
