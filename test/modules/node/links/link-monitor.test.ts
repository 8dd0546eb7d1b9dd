import { connect } from 'node:net'
import t from 'tap'
import { LinkMonitors } from '../../../../src/node/links/link-monitor.ts'
import { createProcessHost } from '../../../../src/node/host/process-host.ts'
import { createTcpWire } from '../../../../src/node/links/tcp.ts'
import type { LinkClosed } from '../../../../src/node/links/wire.ts'
import { FakeLink } from '../../../support/node/fake-wire.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { timerTimeOf } from '../../../support/timer-time.ts'

function monitoredLink() {
  const host = new ManualHost()
  const link = new FakeLink()
  const monitors = new LinkMonitors(host)
  return { host, link, monitors, monitor: monitors.add(link) }
}

t.test('an established link sends a keepalive every 500 ms, and needs one timer', async (t) => {
  const { host, link, monitor } = monitoredLink()
  monitor.established()
  for (let count = 1; count <= 20; count++) {
    host.pass(500)
    link.receivedBytes++
    t.equal(link.sent.length, count)
    t.equal(host.timers, 1)
  }
  t.ok(link.kinds.every((kind) => kind === 'keepalive'))
  t.equal(link.isClosed, false)
})

t.test('any frame replaces the next keepalive, and only that one', async (t) => {
  const { host, link, monitor } = monitoredLink()
  monitor.established()
  monitor.sent()
  host.pass(500)
  t.same(link.kinds, [])
  host.pass(500)
  t.same(link.kinds, ['keepalive'])
})

t.test('a link is aborted after 2.5 s of silence, at the latest 3 s after the last frame', async (t) => {
  for (const sinceTick of [0, 1, 250, 499]) {
    const { host, link, monitor } = monitoredLink()
    monitor.established()
    host.pass(5 * 500 + sinceTick)
    t.equal(link.aborted, null)
    link.receivedBytes++
    host.pass(2500)
    t.equal(link.aborted, null)
    host.pass(500)
    t.equal(link.aborted, 'silent')
    t.equal(host.timers, 0)
  }
})

t.test('a link over which a large frame arrives slowly is not silent', async (t) => {
  const { host, link, monitor } = monitoredLink()
  monitor.established()
  for (let part = 0; part < 20; part++) {
    link.receivedBytes += 1000
    host.pass(1000)
  }
  t.equal(link.aborted, null)
  host.pass(3000)
  t.equal(link.aborted, 'silent')
})

t.test('a process that was paused does not mistake the pause for silence of the other end', async (t) => {
  const { host, link, monitor } = monitoredLink()
  monitor.established()
  host.pass(700)
  // Nothing runs for a minute. Then the timer that was due fires once.
  host.time += 60_000
  host.pass(0)
  t.equal(link.aborted, null)
  host.pass(2000)
  t.equal(link.aborted, 'silent', 'but from then on the other end must send something')
})

t.test('H5 after a stall, the socket is read before the link is aborted', async (t) => {
  const { host, link, monitor } = monitoredLink()
  monitor.established()
  host.pass(2900)
  host.time += 5000
  // The timer that was due fires first, then the sockets are read, and then deferred functions run.
  host.fireDue()
  link.receivedBytes++
  host.settle()
  host.pass(2000)
  t.equal(link.aborted, null)
})

t.test('one timer serves all links of a node, and ends with the last of them', async (t) => {
  const { host, link, monitors, monitor } = monitoredLink()
  const other = new FakeLink()
  host.pass(250)
  const later = monitors.add(other)
  monitor.established()
  later.established()
  host.pass(1000)
  t.same([link.sent.length, other.sent.length, host.timers], [2, 2, 1])
  monitor.stop()
  host.pass(1000)
  t.same([link.sent.length, other.sent.length, host.timers], [2, 4, 1])
  later.stop()
  t.equal(host.timers, 0)
})

t.test('a handshake that takes longer than 3 s is aborted', async (t) => {
  const { host, link } = monitoredLink()
  link.receivedBytes++
  host.pass(3000)
  t.equal(link.aborted, null)
  host.pass(500)
  t.equal(link.aborted, 'unreachable')
  t.same(link.sent, [], 'nothing is sent before it is done')
})

t.test('a stopped monitor does nothing, even if a check was already deferred', async (t) => {
  const { host, link, monitor } = monitoredLink()
  host.time += 4000
  host.fireDue()
  monitor.stop()
  host.settle()
  t.equal(link.aborted, null)
  t.equal(host.timers, 0)
})

t.test('over TCP, a silent link is closed at once, even if the other end has not read what was sent', async (t) => {
  const wire = await createTcpWire({
    listen: { host: '127.0.0.1', port: 0 },
    frameBytesMax: 1_000_000,
    queueBytesMax: 64_000_000,
    dialTimeoutMs: 60_000,
  })
  const host = createProcessHost({ report: () => {}, fatal: () => {} })
  const monitors = new LinkMonitors(host)
  const closed = new Promise<LinkClosed>((resolve) => {
    wire.listen((link) => {
      const monitor = monitors.add(link)
      monitor.established()
      for (let count = 0; count < 40; count++) link.send(Buffer.alloc(1_000_000))
      const onClose = (reason: LinkClosed) => {
        monitor.stop()
        resolve(reason)
      }
      return { onOpen: () => {}, onFrame: () => {}, onClose }
    })
  })
  // Reads nothing and sends nothing, like a paused process.
  const silent = connect(wire.port, '127.0.0.1')
  silent.pause()
  silent.on('error', () => {})
  t.teardown(() => silent.destroy())
  const before = performance.now()
  t.ok((await timerTimeOf(closed)) < 10_000)
  t.ok(performance.now() - before > 2400)
  t.equal((await closed).why, 'silent')
  await wire.close()
})
