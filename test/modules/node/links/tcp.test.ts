import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import { createTcpWire, type TcpOptions, type TcpWire } from '../../../../src/node/links/tcp.ts'
import type { Link, LinkHandlers } from '../../../../src/node/links/wire.ts'
import { timerTimeOf } from '../../../support/timer-time.ts'

const peer = asNodeId('n2')
/** Only the tests of the timeout shorten it, because a busy machine could stall any dial for that long. */
const limits = { frameBytesMax: 100_000, queueBytesMax: 4_000_000, dialTimeoutMs: 60_000 }
const shortTimeout = { dialTimeoutMs: 300 }

async function someWire(t: Test, options: Partial<TcpOptions> = {}): Promise<TcpWire> {
  const wire = await createTcpWire({ listen: { host: '127.0.0.1', port: 0 }, ...limits, ...options })
  t.teardown(() => wire.close())
  return wire
}

/** A wire that finds `n2` at that port. */
async function wireTo(t: Test, port: number, options: Partial<TcpOptions> = {}) {
  return Object.assign(await someWire(t, options), { peer: { node: peer, address: `127.0.0.1:${port}` } })
}

/** The callbacks of a link, in order: `open`, frames as text, `closed <why>`. */
class Recorder implements LinkHandlers {
  readonly events: string[] = []
  detail = ''
  readonly #waiting: { count: number; resolve: () => void }[] = []

  onOpen(): void {
    this.#note('open')
  }

  onFrame(frame: Uint8Array): void {
    this.#note(Buffer.from(frame).toString())
  }

  onClose({ why, detail }: Parameters<LinkHandlers['onClose']>[0]): void {
    this.detail = detail
    this.#note(`closed ${why}`)
  }

  get frames(): string[] {
    return this.events.filter((event) => event !== 'open' && !event.startsWith('closed'))
  }

  /** Resolves when there are that many events. */
  reaches(count: number): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push({ count, resolve })
      this.#wake()
    })
  }

  #note(event: string): void {
    this.events.push(event)
    this.#wake()
  }

  #wake(): void {
    for (const { count, resolve } of this.#waiting) if (this.events.length >= count) resolve()
  }
}

/** The next incoming link of a wire, with its callbacks. */
function nextLink(wire: TcpWire): Promise<{ link: Link; recorder: Recorder }> {
  return new Promise((resolve) => {
    wire.listen((link) => {
      const recorder = new Recorder()
      resolve({ link, recorder })
      return recorder
    })
  })
}

/** Two wires with a link between them, open on both sides. */
async function linkedPair(t: Test, options: Partial<TcpOptions> = {}) {
  const accepting = await someWire(t, options)
  const incoming = nextLink(accepting)
  const dialing = await wireTo(t, accepting.port, options)
  const recorder = new Recorder()
  const link = dialing.dial(dialing.peer, recorder)
  await recorder.reaches(1)
  return { outbound: { link, recorder }, inbound: await incoming, accepting, dialing }
}

/** A raw connection to a wire, and the link at the other end. */
async function rawClient(
  t: Test,
  options: Partial<TcpOptions> = {},
): Promise<{ socket: Socket; recorder: Recorder; link: Link; wire: TcpWire }> {
  const wire = await someWire(t, options)
  const incoming = nextLink(wire)
  const socket = connect(wire.port, '127.0.0.1')
  socket.on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  return { socket, wire, ...(await incoming) }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

t.test('frames travel in both directions and keep their order', async (t) => {
  const { outbound, inbound } = await linkedPair(t)
  const texts = Array.from({ length: 5000 }, (_, index) => `${index}`.padEnd(1 + (index % 97) * 13, '.'))
  for (const text of texts) outbound.link.send(Buffer.from(text))
  for (const text of texts.slice(0, 100)) inbound.link.send(Buffer.from(text))
  await inbound.recorder.reaches(5000)
  await outbound.recorder.reaches(101)
  t.same(inbound.recorder.events, texts)
  t.same(outbound.recorder.events, ['open', ...texts.slice(0, 100)])
  t.match(outbound.link.remote, /^n2 at 127\.0\.0\.1:\d+$/)
  t.match(inbound.link.remote, /^127\.0\.0\.1:\d+$/)
})

t.test('the buffer of a frame may be reused as soon as send returns', async (t) => {
  const { outbound, inbound } = await linkedPair(t)
  const buffer = Buffer.alloc(50_000)
  for (const letter of ['a', 'b', 'c']) {
    buffer.fill(letter)
    outbound.link.send(buffer)
    outbound.link.send(buffer.subarray(0, 5))
  }
  buffer.fill('-')
  await inbound.recorder.reaches(6)
  t.same(
    inbound.recorder.frames.map((text) => [text.length, new Set(text).size, text[0]]),
    ['a', 'b', 'c'].flatMap((letter) => [
      [50_000, 1, letter],
      [5, 1, letter],
    ]),
  )
})

t.test('a received frame is not overwritten by later ones', async (t) => {
  const wire = await someWire(t)
  const kept: Uint8Array[] = []
  wire.listen(() => ({ onOpen: () => {}, onFrame: (frame) => kept.push(frame), onClose: () => {} }))
  const other = await wireTo(t, wire.port)
  const recorder = new Recorder()
  const link = other.dial(other.peer, recorder)
  await recorder.reaches(1)
  for (let round = 0; round < 300; round++) {
    link.send(Buffer.alloc(1 + ((round * 37) % 3000), round))
    if (round % 10 === 0) await nextTurn()
  }
  while (kept.length < 300) await nextTurn()
  const isAsSent = (frame: Uint8Array, round: number) =>
    frame.length === 1 + ((round * 37) % 3000) && frame.every((byte) => byte === round % 256)
  t.ok(kept.every(isAsSent))
})

t.test('the frames of one turn are sent in one write, at once by a flush', async (t) => {
  const server = createServer()
  const chunks: Buffer[] = []
  server.on('connection', (socket) => socket.on('data', (chunk: Buffer) => chunks.push(chunk)))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  const address = server.address()
  const wire = await wireTo(t, typeof address === 'object' && address !== null ? address.port : 0)
  const recorder = new Recorder()
  const link = wire.dial(wire.peer, recorder)
  await recorder.reaches(1)
  for (let frame = 0; frame < 50; frame++) link.send(Buffer.alloc(20))
  t.equal(link.queuedBytes, 50 * 28)
  wire.flush()
  t.equal(link.queuedBytes, 0)
  while (chunks.length === 0) await nextTurn()
  t.same(
    chunks.map((chunk) => chunk.length),
    [50 * 28],
  )
})

t.test('if nothing listens at the address, the link closes as refused', async (t) => {
  const gone = await createTcpWire({ listen: { host: '127.0.0.1', port: 0 }, ...limits })
  const { port } = gone
  await gone.close()
  const wire = await wireTo(t, port)
  const recorder = new Recorder()
  wire.dial(wire.peer, recorder)
  t.same(recorder.events, [], 'no callback before dial has returned')
  await recorder.reaches(1)
  await wire.close()
  t.same(recorder.events, ['closed refused'])
  t.match(recorder.detail, /ECONNREFUSED/)
})

t.test('if the dial times out, the link closes as unreachable', async (t) => {
  // A stopped process accepts no connections. When its queue is full, the kernel does not answer either.
  const releaseInfo =
    "require('net').createServer().listen({port: 0, host: '127.0.0.1', backlog: 1}, function () { process.send(this.address().port) })"
  const stopped = spawnForTest(process.execPath, ['-e', releaseInfo], { stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
  t.teardown(() => stopped.kill('SIGKILL'))
  const [port] = await once(stopped, 'message')
  stopped.kill('SIGSTOP')
  const fillers = Array.from({ length: 4 }, () => connect(port, '127.0.0.1').on('error', () => {}))
  t.teardown(() => fillers.forEach((socket) => socket.destroy()))
  // With a backlog of 1, the kernel completes two connections.
  while (fillers.filter(({ connecting }) => !connecting).length < 2) await nextTurn()
  const wire = await wireTo(t, port, shortTimeout)
  const recorder = new Recorder()
  wire.dial(wire.peer, recorder)
  await recorder.reaches(1)
  t.same(recorder.events, ['closed unreachable'])
})

t.test('if the other end closes or resets within a frame, the link closes without that frame', async (t) => {
  const header = Buffer.alloc(8)
  header.writeUInt32BE(1000, 0)
  const ways: readonly ((socket: Socket) => void)[] = [(socket) => socket.end(), (socket) => socket.resetAndDestroy()]
  for (const way of ways) {
    const { socket, link, recorder, wire } = await rawClient(t)
    socket.write(Buffer.concat([header, Buffer.alloc(500)]))
    while (link.receivedBytes < 508) await nextTurn()
    way(socket)
    await recorder.reaches(1)
    await wire.close()
    t.same(recorder.events, ['closed closed'])
  }
})

t.test('if the other end closes, the link closes at once, even if it still has frames to send', async (t) => {
  const wire = await someWire(t)
  const incoming = nextLink(wire)
  const socket = connect({ port: wire.port, host: '127.0.0.1', allowHalfOpen: true })
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  const { link, recorder } = await incoming
  socket.pause()
  // Until the kernel accepts no more.
  for (let frame = 0; frame < 10_000 && link.queuedBytes < limits.queueBytesMax / 2; frame++) {
    link.send(Buffer.alloc(limits.frameBytesMax))
    await nextTurn()
  }
  socket.end()
  await recorder.reaches(1)
  t.same(recorder.events, ['closed closed'])
})

t.test('garbage and frames over the limit close the link, and only that link', async (t) => {
  const wire = await someWire(t)
  const recorders: Recorder[] = []
  wire.listen(() => {
    const recorder = new Recorder()
    recorders.push(recorder)
    return recorder
  })
  const oversized = Buffer.alloc(8)
  oversized.writeUInt32BE(limits.frameBytesMax + 1, 0)
  const wrongSum = Buffer.from('00000003' + '00000000' + '616263', 'hex')
  const inputs = [
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    oversized,
    wrongSum,
    Buffer.alloc(100),
    Buffer.alloc(100, 0xff),
  ]
  const sound = connect(wire.port, '127.0.0.1')
  t.teardown(() => sound.destroy())
  await once(sound, 'connect')
  for (const input of inputs) {
    const socket = connect(wire.port, '127.0.0.1')
    socket.on('error', () => {})
    socket.write(input)
    await once(socket, 'close')
  }
  for (const recorder of recorders.slice(1)) await recorder.reaches(1)
  sound.write(Buffer.from('00000003' + '352441c2' + '616263', 'hex'))
  await recorders[0]?.reaches(1)
  t.same(
    recorders.map((recorder) => recorder.events),
    [['abc'], ...inputs.map(() => ['closed garbage'])],
  )
})

t.test('a queue over the limit closes the link, and nothing more is queued', async (t) => {
  const { socket, recorder, link } = await rawClient(t)
  socket.pause()
  const frame = Buffer.alloc(limits.frameBytesMax)
  let sent = 0
  while (link.queuedBytes <= limits.queueBytesMax - frame.length && sent < 10_000) {
    link.send(frame)
    sent++
    await nextTurn()
  }
  t.ok(sent < 10_000, `the kernel took ${sent} frames`)
  t.same(recorder.events, [])
  for (let more = 0; more < 5; more++) link.send(frame)
  await recorder.reaches(1)
  t.same(recorder.events, ['closed local'])
  t.match(recorder.detail, /bytes are queued, more than the limit/)
  const queued = link.queuedBytes
  link.send(frame)
  t.equal(link.queuedBytes, queued)
})

t.test('a burst over the limit does not close the link while the other end reads', async (t) => {
  const { outbound, inbound } = await linkedPair(t, { queueBytesMax: 50_000 })
  for (let frame = 0; frame < 100; frame++) {
    outbound.link.send(Buffer.alloc(2000, 'x'))
    if (frame % 20 === 0) await nextTurn()
  }
  await inbound.recorder.reaches(100)
  t.same(outbound.recorder.events, ['open'])
})

t.test('close sends queued frames, notifies both ends once, and delivers nothing afterwards', async (t) => {
  const { outbound, inbound, accepting, dialing } = await linkedPair(t)
  for (let frame = 0; frame < 200; frame++) outbound.link.send(Buffer.from(`${frame}`.padEnd(5000)))
  outbound.link.close()
  outbound.link.close()
  outbound.link.send(Buffer.from('too late'))
  inbound.link.send(Buffer.from('crossing'))
  await inbound.recorder.reaches(201)
  await outbound.recorder.reaches(2)
  await Promise.all([accepting.close(), dialing.close()])
  t.equal(inbound.recorder.frames.length, 200)
  t.equal(inbound.recorder.events.at(-1), 'closed closed')
  t.same(outbound.recorder.events, ['open', 'closed local'])
})

t.test('a handler that closes its link in the middle of a chunk gets no further frame', async (t) => {
  const wire = await someWire(t)
  const events: string[] = []
  const isClosed = new Promise<void>((resolve) => {
    wire.listen((link) => ({
      onOpen: () => events.push('open'),
      onFrame: (frame) => {
        events.push(Buffer.from(frame).toString())
        link.close()
      },
      onClose: ({ why }) => {
        events.push(`closed ${why}`)
        resolve()
      },
    }))
  })
  const other = await wireTo(t, wire.port)
  const recorder = new Recorder()
  const link = other.dial(other.peer, recorder)
  await recorder.reaches(1)
  for (const text of ['a', 'b', 'c']) link.send(Buffer.from(text))
  await isClosed
  await wire.close()
  t.same(events, ['a', 'closed local'])
})

t.test('a link that is closed while it is dialed never opens', async (t) => {
  const accepting = await someWire(t)
  accepting.listen(() => new Recorder())
  const wire = await wireTo(t, accepting.port)
  const recorder = new Recorder()
  wire.dial(wire.peer, recorder).close()
  t.same(recorder.events, [], 'no callback within the call')
  await recorder.reaches(1)
  await wire.close()
  t.same(recorder.events, ['closed local'])
})

t.test('after close, a link does not wait long for the other end to close, too', async (t) => {
  const { socket, recorder, link } = await rawClient(t, shortTimeout)
  socket.pause()
  link.send(Buffer.alloc(limits.frameBytesMax))
  link.close()
  t.ok((await timerTimeOf(recorder.reaches(1))) < 2000)
  t.same(recorder.events, ['closed local'])
})

t.test('closing the wire closes its links, and frees the port', async (t) => {
  const { outbound, inbound, accepting, dialing } = await linkedPair(t)
  const { port } = accepting
  await Promise.all([accepting.close(), accepting.close()])
  t.same(inbound.recorder.events, ['closed local'])
  await outbound.recorder.reaches(2)
  t.same(outbound.recorder.events, ['open', 'closed closed'])
  const recorder = new Recorder()
  dialing.dial(dialing.peer, recorder)
  await recorder.reaches(1)
  t.same(recorder.events, ['closed refused'])
  const again = await createTcpWire({ listen: { host: '127.0.0.1', port }, ...limits })
  await t.rejects(createTcpWire({ listen: { host: '127.0.0.1', port }, ...limits }), {
    code: 'EADDRINUSE',
  })
  await again.close()
  await dialing.close()
  const late = new Recorder()
  dialing.dial(dialing.peer, late)
  await late.reaches(1)
  t.same(late.events, ['closed local'])
})

t.test('connections that arrive before listen is called are closed', async (t) => {
  const wire = await someWire(t)
  const socket = connect(wire.port, '127.0.0.1')
  await once(socket, 'close')
  t.pass()
})
