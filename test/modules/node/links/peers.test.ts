import t from 'tap'
import type { Frame } from '../../../../src/codec/frame.ts'
import { asNodeId, asProcessEpoch } from '../../../../src/base/ids.ts'
import type { FakeLink } from '../../../support/node/fake-wire.ts'
import { handshakeFrom } from '../membership/handshakes.ts'
import { PeersHarness, n2, n3, self } from './peers-harness.ts'

const update: Frame = { kind: 'bootstrapUpdate', clusterId: null, bootstrapped: false }

t.test('every other member is dialed, and gets a hello when the link opens', async (t) => {
  const harness = new PeersHarness()
  t.same([...harness.wire.dialed.keys()], [n2, n3])
  const link = harness.wire.newest(n2)
  t.same(link.kinds, [])
  link.open()
  t.same(link.sent, [{ kind: 'hello', to: n2, from: handshakeFrom(self) }])
  t.equal(harness.peers.isConnected(n2), false, 'before it is welcomed')
})

t.test('nothing is sent before the handshake is done', async (t) => {
  const harness = new PeersHarness()
  const link = harness.wire.newest(n2)
  link.open()
  harness.peers.send(n2, update)
  harness.peers.broadcast(update)
  t.same(link.kinds, ['hello'])
  link.frame({ kind: 'welcome', from: handshakeFrom(n2) })
  t.same(harness.takeEvents(), ['met n2 epoch 1', 'connected n2'])
  harness.peers.send(n2, update)
  harness.peers.broadcast(update)
  t.same(link.kinds, ['hello', 'bootstrapUpdate', 'bootstrapUpdate'])
  t.equal(harness.peers.httpUrlOf(n2), 'http://n2')
})

t.test('a peer that responds with another node id is rejected', async (t) => {
  const harness = new PeersHarness()
  const link = harness.wire.newest(n2)
  link.open()
  link.frame({ kind: 'welcome', from: handshakeFrom(n3) })
  t.equal(link.isClosed, true)
  t.same(harness.takeEvents(), [])
  t.equal(harness.peers.isConnected(n2), false)
})

t.test(
  'a peer of another cluster is rejected on both links, and gets the reason on the one that it dialed',
  async (t) => {
    const harness = new PeersHarness()
    harness.rejectReason = 'foreign_cluster'
    t.equal(harness.connect().isClosed, true)
    const link = harness.acceptInbound()
    t.match(link.sent, [{ kind: 'rejected', reason: 'foreign_cluster' }])
    t.equal(link.isClosed, true)
    t.same(harness.takeEvents(), [])
  },
)

t.test('a peer that wanted to reach another node, or that is not a member, is told so', async (t) => {
  const harness = new PeersHarness()
  t.match(harness.acceptInbound({}, n3).sent, [{ kind: 'rejected', reason: 'wrong_address' }])
  harness.rejectReason = 'not_a_member'
  const unidentified = harness.wire.connectInbound()
  unidentified.frame({ kind: 'hello', to: self, from: handshakeFrom(asNodeId('n9')) })
  t.match(unidentified.sent, [{ kind: 'rejected', reason: 'not_a_member' }])
})

t.test('a certificate authenticates only the member that it names', async (t) => {
  const harness = new PeersHarness()
  const link = harness.wire.connectInbound()
  link.checkCertificate = (member) => (member === n3 ? null : `it does not name ${member}`)
  link.frame({ kind: 'hello', to: self, from: handshakeFrom(n2) })
  t.match(link.sent, [{ kind: 'rejected', reason: 'not_a_member', detail: 'it does not name n2' }])
  t.same(harness.takeEvents(), [])
})

t.test('a frame is accepted only on the link that the peer dialed, and only after its hello', async (t) => {
  const harness = new PeersHarness()
  const early = harness.wire.connectInbound()
  early.frame(update)
  t.equal(early.isClosed, true, 'no hello')
  const link = harness.acceptInbound()
  t.same(link.kinds, ['welcome'])
  link.frame(update)
  t.same(harness.takeEvents(), ['met n2 epoch 1', 'bootstrapUpdate from n2'])
  const dialled = harness.connect()
  harness.takeEvents()
  dialled.frame(update)
  t.equal(dialled.isClosed, true, 'frames come over the other link only')
  t.same(harness.takeEvents(), [])
})

t.test('invalid bytes, a second hello, or a frame that makes no sense close the link', async (t) => {
  const harness = new PeersHarness()
  const garbled = harness.acceptInbound()
  garbled.bytes(Buffer.from('garbage'))
  t.equal(garbled.isClosed, true)
  const twice = harness.acceptInbound()
  twice.frame({ kind: 'hello', to: self, from: handshakeFrom(n2) })
  t.equal(twice.isClosed, true)
  const senseless = harness.acceptInbound()
  senseless.frame({ kind: 'transferRequest', to: null })
  t.equal(senseless.isClosed, true)
})

t.test('a newer link replaces the older one, whose remaining frames are dropped', async (t) => {
  const harness = new PeersHarness()
  const older = harness.acceptInbound()
  const newer = harness.acceptInbound()
  t.equal(older.isClosed, true)
  harness.takeEvents()
  older.frame(update)
  t.same(harness.takeEvents(), [])
  newer.frame(update)
  t.same(harness.takeEvents(), ['bootstrapUpdate from n2'])
})

t.test('a link that closes after more than half a second is redialed at once', async (t) => {
  const harness = new PeersHarness()
  const link = harness.connect()
  harness.host.pass(600)
  link.closed('closed')
  t.equal(harness.wire.dialed.get(n2)?.length, 2)
  t.equal(harness.peers.isConnected(n2), false)
})

t.test('links that close early are redialed after pauses that grow to a second', async (t) => {
  const harness = new PeersHarness()
  const pauses: number[] = []
  for (let count = 0; count < 8; count++) {
    const links = harness.wire.dialed.get(n2)?.length ?? 0
    harness.connect().closed('closed')
    const since = harness.host.time
    while (harness.wire.dialed.get(n2)?.length === links) harness.host.pass(1)
    pauses.push(harness.host.time - since)
  }
  t.ok((pauses[0] ?? 0) >= 25 && (pauses[0] ?? 0) <= 50, String(pauses))
  t.ok((pauses.at(-1) ?? 0) >= 500 && (pauses.at(-1) ?? 0) <= 1000, String(pauses))
})

t.test('the hello of a restarted peer ends the backoff, but another hello of the same process does not', async (t) => {
  const harness = new PeersHarness()
  const dials = () => harness.wire.dialed.get(n2)?.length
  harness.connect().closed('closed')
  harness.acceptInbound()
  t.equal(dials(), 1)
  harness.acceptInbound({ epoch: asProcessEpoch(2) })
  t.equal(dials(), 2)
})

t.test('H34 a closed link proves nothing about the process of the peer, whichever end closed it', async (t) => {
  for (const why of ['closed', 'unreachable', 'garbage', 'local'] as const) {
    const harness = new PeersHarness()
    const link = harness.connect()
    harness.host.pass(600)
    harness.takeEvents()
    link.closed(why)
    t.same(harness.takeEvents(), [], why)
    harness.connect()
    t.same(
      harness.takeEvents(),
      ['met n2 epoch 1', 'connected n2'],
      'the same process accepts a new link, so nothing is concluded',
    )
  }
})

t.test('a refused connection proves that the process is dead', async (t) => {
  const harness = new PeersHarness()
  const link = harness.connect()
  harness.host.pass(600)
  link.closed('closed')
  harness.takeEvents()
  harness.wire.newest(n2).closed('refused')
  t.same(harness.takeEvents(), ['gone n2'])
})

t.test('a handshake from a later process proves that the previous one is dead', async (t) => {
  const harness = new PeersHarness()
  harness.connect({ epoch: 1 }).closed('closed')
  harness.takeEvents()
  harness.host.pass(100)
  harness.connect({ epoch: 2 })
  t.same(harness.takeEvents(), ['gone n2', 'met n2 epoch 2', 'connected n2 restarted'])
})

/** n2 is connected in both directions with epoch 1, when a process with epoch 2 dials. */
function withSuccessor(): { harness: PeersHarness; earlier: FakeLink; later: FakeLink } {
  const harness = new PeersHarness()
  const earlier = harness.acceptInbound({ epoch: 1 })
  const dialed = harness.connect({ epoch: 1 })
  harness.host.pass(600)
  harness.takeEvents()
  const later = harness.acceptInbound({ epoch: 2 })
  if (dialed.isClosed) dialed.closed('local')
  return { harness, earlier, later }
}

t.test('H94 a later process of a peer replaces the earlier one once it responds at the address', async (t) => {
  const { harness, earlier, later } = withSuccessor()
  later.frame(update)
  t.same([earlier.isClosed, later.kinds, harness.takeEvents()], [false, ['welcome'], []])
  harness.connect({ epoch: 2 })
  t.same([earlier.isClosed, later.isClosed], [true, false])
  const met = 'met n2 epoch 2'
  t.same(harness.takeEvents(), ['gone n2', met, 'connected n2 restarted', met, 'bootstrapUpdate from n2'])
})

t.test('H94 only a limited number of frames of a later process are held', async (t) => {
  const { later } = withSuccessor()
  for (let count = 0; count < 256; count++) later.frame(update)
  t.equal(later.isClosed, false)
  later.frame(update)
  t.equal(later.isClosed, true)
})

t.test('H94 a later process is rejected as a copy if the earlier one still responds', async (t) => {
  const { harness, earlier, later } = withSuccessor()
  later.frame(update)
  harness.connect({ epoch: 1 })
  t.match(later.sent, [
    { kind: 'welcome' },
    { kind: 'rejected', reason: 'old_run', detail: /n2 is still running at http:..n2/ },
  ])
  t.equal(earlier.isClosed, false)
  t.same(harness.takeEvents(), ['met n2 epoch 1', 'connected n2'])
})

t.test('H94 a waiting later process that turns out to have lost data redials, and so learns of it', async (t) => {
  const { harness, later } = withSuccessor()
  harness.rejectReason = 'lost_data'
  harness.connect({ epoch: 2 })
  t.equal(later.isClosed, true)
})

t.test('H94 a response that the earlier process may have sent before it died does not end the later one', async (t) => {
  const harness = new PeersHarness()
  harness.connect({ epoch: 1 }).closed('closed')
  harness.host.pass(100)
  const slow = harness.wire.newest(n2)
  slow.open()
  const later = harness.acceptInbound({ epoch: 2 })
  slow.frame({ kind: 'welcome', from: handshakeFrom(n2, { epoch: 1 }) })
  t.same([slow.isClosed, later.isClosed], [true, false])
  slow.closed('local')
  harness.host.pass(200)
  harness.connect({ epoch: 2 })
  t.same([later.kinds, harness.peers.isCalledBy(n2)], [['welcome'], true])
})

/** n2 was connected with epoch 1, and its address has been silent for `failedDials` dials and a pending one. */
function withPendingDial(failedDials = 0): PeersHarness {
  const harness = new PeersHarness()
  harness.connect({ epoch: 1 }).closed('closed')
  harness.host.pass(100)
  for (let count = 0; count < failedDials; count++) {
    harness.wire.newest(n2).closed('unreachable')
    harness.host.pass(500)
  }
  return harness
}

t.test('a restarted peer is dialed at once although a dial is pending, also after a second restart', async (t) => {
  const harness = withPendingDial()
  for (const epoch of [2, 3]) {
    const pending = harness.wire.newest(n2)
    harness.acceptInbound({ epoch })
    t.same([pending.isClosed, harness.wire.newest(n2).isClosed], [true, false])
  }
  harness.connect({ epoch: 3 })
  t.same([harness.peers.isConnected(n2), harness.peers.isCalledBy(n2)], [true, true])
})

t.test('a restarted peer is dialed before the link to its earlier process has finished closing', async (t) => {
  const harness = new PeersHarness()
  const dead = harness.connect({ epoch: 1 })
  harness.acceptInbound({ epoch: 2 })
  harness.connect({ epoch: 2 })
  dead.closed('local')
  t.same([harness.peers.isConnected(n2), harness.peers.isCalledBy(n2)], [true, true])
})

t.test('a restarted peer that reconnects does not interrupt the dial that it has caused', async (t) => {
  const harness = withPendingDial()
  harness.acceptInbound({ epoch: 2 })
  const slow = harness.wire.newest(n2)
  harness.acceptInbound({ epoch: 2 })
  t.equal(slow.isClosed, false)
})

t.test('H94 a copy that interrupts a dial to the original is not dialed in its place', async (t) => {
  for (const failedDials of [0, 1]) {
    const harness = withPendingDial(failedDials)
    const copy = harness.wire.connectInbound()
    copy.frame({ kind: 'hello', to: self, from: { ...handshakeFrom(n2, { epoch: 2 }), address: 'copy.test:7202' } })
    t.equal(harness.wire.addresses.at(-1), harness.addresses.get(n2))
    harness.connect({ epoch: 1 })
    t.match(copy.sent, [{ kind: 'welcome' }, { kind: 'rejected', reason: 'old_run' }])
  }
})

t.test('a peer with a new disk counts as restarted, even if its epoch is the same', async (t) => {
  const harness = new PeersHarness()
  harness.connect({ diskId: 'i' }).closed('closed')
  harness.host.pass(100)
  harness.takeEvents()
  harness.connect({ diskId: 'j' })
  t.same(harness.takeEvents(), ['gone n2', 'met n2 epoch 1', 'connected n2 restarted'])
})

t.test('an older process that dials us is rejected as old_run', async (t) => {
  const harness = new PeersHarness()
  harness.acceptInbound({ epoch: 2 })
  t.match(harness.acceptInbound({ epoch: 1 }).sent, [{ kind: 'rejected', reason: 'old_run' }])
})

t.test('a late welcome of an older process is rejected, and the newer process keeps its links', async (t) => {
  const harness = new PeersHarness()
  const link = harness.wire.newest(n2)
  link.open()
  const newer = harness.acceptInbound({ epoch: 2 })
  harness.takeEvents()
  link.frame({ kind: 'welcome', from: handshakeFrom(n2, { epoch: 1 }) })
  t.equal(link.isClosed, true)
  t.equal(newer.isClosed, false)
  t.same(harness.takeEvents(), [])
})

t.test('a peer that rejects us is reported, and redialed later', async (t) => {
  const harness = new PeersHarness()
  const link = harness.wire.newest(n2)
  link.open()
  link.frame({ kind: 'rejected', reason: 'stranger', detail: 'who are you', absentAt: null })
  t.same(harness.takeEvents(), ['n2 rejected us: stranger'])
  t.equal(link.isClosed, true)
  link.closed('local')
  harness.host.pass(100)
  t.equal(harness.wire.dialed.get(n2)?.length, 2)
})

t.test('a handshake that takes longer than 3 s is aborted at either end', async (t) => {
  const harness = new PeersHarness()
  const dialled = harness.wire.newest(n2)
  dialled.open()
  const accepted = harness.wire.connectInbound()
  harness.host.pass(3000)
  t.same([dialled.isClosed, accepted.isClosed], [false, false])
  harness.host.pass(500)
  t.same([dialled.isClosed, accepted.isClosed], [true, true])
})

t.test('if the inbound link is reset, the outbound link is redialed, as it may have lost commands too', async (t) => {
  const harness = new PeersHarness()
  const dialled = harness.connect()
  const accepted = harness.acceptInbound()
  harness.host.pass(600)
  accepted.closed('closed')
  t.equal(dialled.isClosed, true)
  dialled.closed('local')
  t.equal(harness.wire.dialed.get(n2)?.length, 2)
})

/** Advances time by `ms` while both ends of `links` send keepalives. */
function passAlive(harness: PeersHarness, ms: number, links: readonly FakeLink[]): void {
  for (let passed = 0; passed < ms; passed += 500) {
    harness.host.pass(500)
    for (const link of links) link.frame({ kind: 'keepalive' })
  }
}

t.test('L3 links that have fallen silent are aborted at both ends, and ours is redialed', async (t) => {
  const harness = new PeersHarness()
  const dialled = harness.connect()
  const accepted = harness.acceptInbound()
  passAlive(harness, 60_000, [dialled, accepted])
  t.same([dialled.aborted, accepted.aborted], [null, null])
  t.equal(dialled.kinds.filter((kind) => kind === 'keepalive').length, 120, 'each end sends two per second')
  t.equal(accepted.kinds.filter((kind) => kind === 'keepalive').length, 120)
  harness.takeEvents()
  harness.host.pass(3000)
  t.same([dialled.aborted, accepted.aborted], ['silent', 'silent'])
  dialled.closed('silent')
  t.equal(harness.peers.isConnected(n2), false)
  t.equal(harness.wire.dialed.get(n2)?.length, 1, 'not at the same moment as all other members')
  harness.host.pass(50)
  t.equal(harness.wire.dialed.get(n2)?.length, 2)
  accepted.closed('silent')
  t.same(harness.takeEvents(), [], 'nothing is concluded about the process (H34)')
})

t.test('a link that carries frames needs no keepalives, but its other direction does', async (t) => {
  const harness = new PeersHarness()
  const links = [harness.connect(), harness.acceptInbound()]
  for (let count = 0; count < 10; count++) {
    harness.peers.send(n2, update)
    passAlive(harness, 500, links)
  }
  t.same(
    links.map(({ kinds }) => kinds.filter((kind) => kind === 'keepalive').length),
    [0, 10],
  )
})

t.test('any frame keeps a link alive, not only keepalives', async (t) => {
  const harness = new PeersHarness()
  const accepted = harness.acceptInbound()
  for (let count = 0; count < 20; count++) {
    harness.host.pass(1000)
    accepted.frame(update)
  }
  t.equal(accepted.aborted, null)
})

t.test('if the inbound link falls silent, the outbound link stays open', async (t) => {
  const harness = new PeersHarness()
  const dialled = harness.connect()
  const accepted = harness.acceptInbound()
  passAlive(harness, 3000, [dialled])
  t.equal(accepted.aborted, 'silent')
  accepted.closed('silent')
  t.equal(dialled.isClosed, false)
})

t.test('a paused peer is dialed only every few seconds, and reported once', async (t) => {
  const harness = new PeersHarness()
  const link = harness.connect()
  harness.host.pass(3000)
  link.closed('silent')
  // The peer's kernel accepts connections, but its process never responds to the hello.
  const before = harness.wire.dialed.get(n2)?.length ?? 0
  for (let passed = 0; passed < 60_000; passed += 50) {
    harness.host.pass(50)
    const newest = harness.wire.newest(n2)
    if (newest.sent.length === 0 && !newest.isClosed) newest.open()
    if (newest.aborted !== null) newest.closed(newest.aborted)
  }
  const dials = (harness.wire.dialed.get(n2)?.length ?? 0) - before
  t.ok(dials >= 12 && dials <= 21, `${dials} dials in a minute`)
  t.same(
    harness.host.reports.map(({ message }) => message),
    ['link to n2 closed', 'n2 cannot be reached'],
  )
  t.notOk(harness.events.includes('gone n2'))
})

t.test('a member that cannot be reached for seconds is reported once, and so is its return', async (t) => {
  const harness = new PeersHarness()
  for (let count = 0; count < 60; count++) {
    t.equal(harness.host.reports.length, count > 5 ? 1 : 0)
    harness.wire.newest(n2).closed('refused')
    harness.host.pass(1000)
  }
  harness.connect()
  t.match(harness.host.reports, [{ message: 'n2 cannot be reached' }, { message: 'n2 can be reached now' }])
})

t.test('after a dial that timed out, the next one follows without a long pause', async (t) => {
  const harness = new PeersHarness()
  for (let count = 2; count < 20; count++) {
    harness.host.pass(2000)
    harness.wire.newest(n2).closed('unreachable')
    harness.host.pass(50)
    t.equal(harness.wire.dialed.get(n2)?.length, count)
  }
})

t.test('a keepalive before the hello closes the link', async (t) => {
  const harness = new PeersHarness()
  const unidentified = harness.wire.connectInbound()
  unidentified.frame({ kind: 'keepalive' })
  t.equal(unidentified.isClosed, true)
})

t.test('of too many links without a hello, the oldest are closed, and those of members stay', async (t) => {
  const harness = new PeersHarness()
  const member = harness.acceptInbound()
  const silent = Array.from({ length: 20 }, () => harness.wire.connectInbound())
  t.equal(
    silent.findIndex(({ isClosed }) => !isClosed),
    4,
  )
  t.same([member.isClosed, harness.acceptInbound().isClosed], [false, false], 'another link of a member is accepted')
})

t.test('a peer that is rejected again and again is reported once', async (t) => {
  const harness = new PeersHarness()
  harness.rejectReason = 'other_members'
  for (let count = 0; count < 5; count++) {
    harness.connect().closed('local')
    harness.host.pass(2000)
  }
  const complaints = harness.host.reports.filter(({ message }) => message.includes('this node rejected n2'))
  t.equal(complaints.length, 1)
})

t.test('a stop closes all links and ends redialing', async (t) => {
  const harness = new PeersHarness()
  const dialled = harness.connect()
  const accepted = harness.acceptInbound()
  const unidentified = harness.wire.connectInbound()
  harness.peers.stop()
  t.same([dialled.isClosed, accepted.isClosed, unidentified.isClosed], [true, true, true])
  dialled.closed('local')
  harness.host.pass(10_000)
  t.equal(harness.wire.dialed.get(n2)?.length, 1)
})

/** Lets n2 connect from `sourceIp`, and returns the addresses at which it is dialed while no dial succeeds. */
function dialsAfterInbound({ configured, sourceIp }: { configured: string; sourceIp: string }) {
  const harness = new PeersHarness()
  harness.addresses.set(n2, configured)
  const inbound = harness.wire.connectInbound()
  inbound.sourceIp = sourceIp
  inbound.frame({ kind: 'hello', to: self, from: handshakeFrom(n2) })
  const failDials = () => {
    const before = harness.wire.addresses.length
    for (let n = 0; n < 2; n++) {
      harness.wire.newest(n2).closed('unreachable')
      harness.host.pass(1000)
    }
    return [...new Set(harness.wire.addresses.slice(before))].sort()
  }
  return { harness, inbound, failDials, dialed: failDials() }
}

t.test('a peer whose name resolves to an old IP address is dialed at the one from which it is connected', async (t) => {
  const { inbound, failDials, dialed } = dialsAfterInbound({ configured: 'n2.test:7202', sourceIp: '192.0.2.9' })
  t.same(dialed, ['192.0.2.9:7202', 'n2.test:7202'])
  inbound.closed('closed')
  t.same(failDials(), ['n2.test:7202'], 'only while it is connected')
  const withName = (sourceIp: string) => dialsAfterInbound({ configured: 'n2.test:7202', sourceIp }).dialed
  t.same(withName('2001:db8::9'), ['[2001:db8::9]:7202', 'n2.test:7202'])
  t.same(withName('fe80::9%eth0'), ['n2.test:7202'])
  for (const configured of ['192.0.2.2:7202', '[2001:db8::2]:7202'])
    t.same(dialsAfterInbound({ configured, sourceIp: '192.0.2.9' }).dialed, [configured], 'an IP address is not stale')
})

t.test('a connection that a NAT gateway refuses does not prove that the peer behind it is dead', async (t) => {
  const { harness } = dialsAfterInbound({ configured: 'n2.test:7202', sourceIp: '192.0.2.9' })
  harness.takeEvents()
  for (let n = 0; n < 2; n++) {
    harness.wire.newest(n2).closed(harness.wire.addresses.at(-1) === '192.0.2.9:7202' ? 'refused' : 'unreachable')
    harness.host.pass(1000)
  }
  t.same(harness.takeEvents(), [])
})
