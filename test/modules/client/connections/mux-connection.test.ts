// Tests one multiplexed connection on an in-memory stream. transport.test.ts and stalls.test.ts test how connections are
// opened and replaced.
import t from 'tap'
import { Duplex } from 'node:stream'
import type { ExchangeError, ExchangeRequest } from '../../../../src/client/connections/exchange.ts'
import { MuxConnection } from '../../../../src/client/connections/mux-connection.ts'
import { VirtualEnvironment } from '../../../support/client/virtual-environment.ts'

const longPoll = { timeoutMs: 54_000, asShortPoll: () => ({ body: {}, timeoutMs: 8000 }) }
const ignore = (): void => {}

function start() {
  const time = new VirtualEnvironment(() => 'silence')
  const events = { late: () => false, opened: ignore, served: ignore, stalled: ignore, hint: ignore, closed: ignore }
  const connection = new MuxConnection(time, events)
  const failures: ExchangeError[] = []
  const lines: Readonly<Record<string, unknown>>[] = []
  const socket = new Duplex({
    read: ignore,
    write: (chunk: Buffer, _encoding, done) => {
      for (const line of chunk.toString().trimEnd().split('\n')) lines.push(JSON.parse(line))
      done()
    },
  })
  const send = (more: Partial<ExchangeRequest> = {}): void =>
    connection.send(
      { endpoint: 'http://a:7101', method: 'POST', path: '/v1/sessions', timeoutMs: 1000, ...more },
      { response: ignore, fail: (error) => void failures.push(error) },
    )
  const receive = (line: object): Promise<void> => {
    socket.push(`${JSON.stringify(line)}\n`)
    return time.pass(0)
  }
  const open = (): Promise<void> => {
    connection.attach(socket, new Uint8Array())
    return receive({ cluster: '0af3', leader: null })
  }
  return { time, connection, socket, failures, lines, send, receive, open }
}

t.test('each line names the cluster of its own request', async (t) => {
  const { time, lines, send, open } = start()
  await open()
  const clusters = ['old', 'old', undefined, 'new', 'a "quoted" one', 'old']
  for (const cluster of clusters) send({ cluster })
  await time.pass(0)
  t.strictSame(
    lines.map((line) => line['cluster']),
    clusters,
  )
})

t.test('a call that has given up waiting for the connection is never sent', async (t) => {
  const { time, connection, failures, lines, send, open } = start()
  send()
  send(longPoll)
  await time.pass(500)
  t.match(failures, [{ kind: 'refused', mayBeDone: false, isTimeout: true }], 'after half of its timeout')
  connection.failLongPolls('the node has stalled')
  t.match(failures[1], { kind: 'lost', mayBeDone: false })
  await open()
  t.same(lines, [])
})

t.test(
  "a connection that the node closes during a call is not stale, and the call has the node's reason",
  async (t) => {
    const { time, socket, failures, send, receive, open } = start()
    await open()
    send()
    await receive({ id: 1, status: 200, body: {} })
    send()
    await receive({ closed: 'the node is stopping' })
    socket.destroy()
    await time.pass(0)
    t.match(failures, [{ kind: 'lost', message: 'the node is stopping', mayBeDone: true, wasStale: false }])
  },
)

t.test('a ping gets no more time for calls that an earlier ping has followed', async (t) => {
  const { time, failures, lines, send, receive, open } = start()
  await open()
  for (let count = 0; count < 1000; count++) send(longPoll)
  await time.pass(3000)
  await receive({ id: lines.at(-1)?.['id'], status: 200, body: { ready: true } })
  await time.pass(4999)
  t.equal(failures.length, 0)
  await time.pass(1)
  t.equal(failures.length, 1000)
})
