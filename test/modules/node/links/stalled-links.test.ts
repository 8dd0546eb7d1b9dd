import t from 'tap'
import type { FakeLink } from '../../../support/node/fake-wire.ts'
import { PeersHarness } from './peers-harness.ts'

/** Advances time while n2 sends keepalives on these links. */
function passAlive(harness: PeersHarness, ms: number, links: readonly FakeLink[]): void {
  for (let passed = 0; passed < ms; passed += 500) {
    harness.host.pass(500)
    for (const link of links) link.frame({ kind: 'keepalive' })
  }
}

/** n2 dials, and its link falls silent after `healthyMs`, while the outbound link stays alive. */
function stallInbound(harness: PeersHarness, outbound: FakeLink, healthyMs = 0): void {
  const inbound = harness.acceptInbound()
  passAlive(harness, healthyMs, [inbound, outbound])
  passAlive(harness, 3500, [outbound])
  if (inbound.aborted === null) throw new Error('the silent link was not aborted')
  inbound.closed(inbound.aborted)
}

function warningsOf({ host }: PeersHarness): readonly string[] {
  return host.reports.filter(({ level }) => level === 'warn').flatMap(({ message }) => message.match(/.*MTU.*/) ?? [])
}

const warning = 'connections from n2 keep stalling, possibly because of a wrong MTU'

t.test('inbound links that keep stalling beside a healthy outbound link cause one warning about the MTU', async (t) => {
  const harness = new PeersHarness()
  const outbound = harness.connect()
  stallInbound(harness, outbound, 60_000)
  stallInbound(harness, outbound)
  t.same(warningsOf(harness), [])
  stallInbound(harness, outbound)
  t.same(warningsOf(harness), [warning])
  for (let count = 0; count < 20; count++) stallInbound(harness, outbound)
  t.same(warningsOf(harness), [warning])
  t.equal(outbound.isClosed, false)

  stallInbound(harness, outbound, 60_000)
  stallInbound(harness, outbound)
  stallInbound(harness, outbound)
  t.same(warningsOf(harness), [warning, warning], 'the fault is reported again after a recovery')
})

t.test('occasional stalls do not suggest the MTU', async (t) => {
  const harness = new PeersHarness()
  const outbound = harness.connect()
  for (let count = 0; count < 5; count++) stallInbound(harness, outbound, 30_000)
  t.same(warningsOf(harness), [])
})

t.test('repeated partitions do not suggest the MTU, whichever link ends first', async (t) => {
  for (const isInboundFirst of [true, false]) {
    const harness = new PeersHarness()
    for (let count = 0; count < 5; count++) {
      const links = [harness.connect(), harness.acceptInbound()]
      harness.host.pass(3500)
      for (const link of isInboundFirst ? links.toReversed() : links) link.closed('silent')
      harness.host.pass(100)
    }
    t.same(warningsOf(harness), [])
  }
})

t.test('stalls do not suggest the MTU while the peer cannot be dialed', async (t) => {
  const harness = new PeersHarness()
  for (let count = 0; count < 5; count++) {
    const inbound = harness.acceptInbound()
    harness.host.pass(3500)
    inbound.closed('silent')
  }
  t.same(warningsOf(harness), [])
})

t.test('links that the peer closes, as in a restart, do not suggest the MTU', async (t) => {
  const harness = new PeersHarness()
  harness.connect()
  for (let count = 0; count < 5; count++) harness.acceptInbound().closed('closed')
  t.same(warningsOf(harness), [])
})
