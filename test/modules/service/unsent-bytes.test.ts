// Tests which connections the budget for unsent bytes closes. test/modules/http/stalled-readers.slow.test.ts has real sockets.
import { Duplex } from 'node:stream'
import t from 'tap'
import { UnsentBytes } from '../../../src/service/core/unsent-bytes.ts'

const megabyte = 1_000_000

function budgetOf(megabytes: number) {
  const clock = { now: 0 }
  const closed: string[] = []
  const warnings: unknown[] = []
  const log = { warn: (fields: unknown) => void warnings.push(fields) }
  const unsent = new UnsentBytes(megabytes * megabyte, log, () => clock.now)
  /** A socket whose client reads nothing until `read` is called. */
  const connect = (name: string) => {
    const pending: (() => void)[] = []
    const socket = new Duplex({
      read: () => {},
      write: (_chunk, _encoding, done) => void pending.push(done),
      destroy: (error, done) => (closed.push(name), done(error)),
    })
    const read = (): void => {
      for (const done of pending) done()
    }
    return Object.assign(socket, { readAll: read })
  }
  const respond = (name: string, size = 1) => {
    clock.now += 10
    return unsent.hold(connect(name), size * megabyte)
  }
  const flood = (count: number, size = 1): void => {
    for (let index = 0; index < count; index++) respond('stalled', size)
  }
  return { unsent, clock, closed, warnings, connect, respond, flood }
}

t.test('a flood of stalled readers stays within the budget, and is logged once', async (t) => {
  const { unsent, closed, warnings, flood } = budgetOf(16)
  flood(16)
  t.same(closed, [])
  flood(100)
  t.ok(unsent.total <= 16 * megabyte)
  t.equal(closed.length, 116 - unsent.total / megabyte)
  t.equal(warnings.length, 1)
})

t.test('a new reader has time to finish during a flood', async (t) => {
  const { closed, respond, flood } = budgetOf(16)
  flood(100)
  respond('bystander')
  flood(4)
  t.notOk(closed.includes('bystander'))
})

t.test(
  'a slow reader outlasts newer ones while it makes progress, and is the first to go once it stalls',
  async (t) => {
    const { clock, closed, respond, flood } = budgetOf(16)
    const slow = respond('slow', 6)
    for (let round = 0; round < 5; round++) {
      clock.now += 20_000
      flood(20)
      slow.progressed()
    }
    t.notOk(closed.includes('slow'))
    clock.now += 30_000
    flood(20)
    t.ok(closed.includes('slow'))
  },
)

t.test('a response that exceeds the whole budget is begun, and counts until it is released once', async (t) => {
  const { unsent, closed, respond } = budgetOf(16)
  const huge = respond('huge', 20)
  t.same([closed, unsent.total], [[], 20 * megabyte])
  huge.release()
  huge.release()
  t.equal(unsent.total, 0)
})

t.test('a shared connection with little pending survives a flood, even while its client is stopped', async (t) => {
  const { unsent, clock, closed, connect, flood } = budgetOf(16)
  const socket = connect('holder')
  const countUnsent = unsent.follow(socket)
  socket.write(Buffer.alloc(100_000))
  countUnsent()
  t.equal(unsent.total, 100_000)
  clock.now += 20_000
  flood(100)
  t.notOk(closed.includes('holder'))
  const before = unsent.total
  socket.readAll()
  t.equal(unsent.total, before - 100_000)
})

t.test('a shared connection whose backlog keeps growing is closed', async (t) => {
  const { unsent, closed, connect } = budgetOf(2)
  const socket = connect('growing')
  const countUnsent = unsent.follow(socket)
  for (let index = 0; index < 3; index++) {
    socket.write(Buffer.alloc(megabyte))
    countUnsent()
  }
  t.same([closed, unsent.total], [['growing'], 0])
})
