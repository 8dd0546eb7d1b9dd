// Notice streams borrow the connections that a node has to spare, and give them back before any other is rejected.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { createKey } from '../../../src/access/access-keys.ts'
import { Access } from '../../../src/access/access.ts'
import type { AccessMode } from '../../../src/access/flags.ts'
import { noticeStreamsMax } from '../../../src/service/auth/notice-connections.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { createNode } from '../../support/http/one-member.ts'

const keys = { ann: createKey(), bob: createKey() }
type Name = keyof typeof keys

function start(t: Test, { clientsMax = 100 as number | null, mode = 'require' as AccessMode } = {}) {
  const identities = Object.fromEntries(
    Object.entries(keys).map(([name, { id, sha256 }]) => [name, { hold: ['*'], keys: [{ id, sha256 }] }]),
  )
  const access = new Access(mode, { identities }, { directory: '.', now: Date.now, report: () => {} })
  const service = new Service(createNode(), { log: createLog('n1', 'silent'), access, clientsMax })
  t.teardown(() => service.close())
  const { connections, authorizer } = service
  const shed: Name[] = []

  /** Returns null if the connection is rejected. */
  const connect = (name: Name): PassThrough | null => {
    const socket = new PassThrough()
    let isAccepted = connections.add(socket)
    authorizer.identify(`Bearer ${keys[name].key}`, null, (caller) => {
      isAccepted &&= connections.assign(socket, caller) === null
    })
    return isAccepted ? socket : null
  }
  /** Returns null if the stream is rejected, in which case its connection has closed. */
  const stream = (name: Name): PassThrough | null => {
    const socket = connect(name)
    if (socket === null || connections.rejectionOfNotices(name) !== null) {
      socket?.emit('close')
      return null
    }
    connections.lendToNotices(socket, name, () => shed.push(name))
    return socket
  }
  return { connections, shed, connect, stream }
}

/** Returns how many were opened before the first rejection. */
function exhaust(open: () => PassThrough | null): number {
  let count = 0
  while (open() !== null) count++
  return count
}

t.test('the streams of one identity leave room for those of another, and raise no alert', async (t) => {
  const { connections, shed, stream } = start(t)
  t.same([exhaust(() => stream('ann')), exhaust(() => stream('bob'))], [63, 7])
  t.same([connections.count, connections.rejected, shed], [70, 0, []])
})

t.test('streams reduce no quota, because all of them are shed before a connection is rejected', async (t) => {
  for (const name of ['ann', 'bob'] as const) {
    const { shed, connect, stream } = start(t)
    const streams = exhaust(() => stream('ann'))
    t.same([exhaust(() => connect(name)), shed.length], [90, streams])
  }
})

t.test('an identity near its quota loses its own streams, while the node has room', async (t) => {
  const { shed, connect, stream } = start(t)
  for (const name of ['bob', 'bob', 'ann'] as const) stream(name)
  for (let count = 0; count < 70; count++) connect('ann')
  t.same(shed, [])
  connect('ann')
  t.same(shed, ['ann'])
  t.equal(stream('ann'), null)
})

t.test('a node near its limit sheds the streams of the identity that has the most', async (t) => {
  const { connections, shed, stream } = start(t)
  for (const name of ['bob', 'ann', 'ann', 'ann'] as const) stream(name)
  for (let count = 0; count < 77; count++) connections.add(new PassThrough())
  t.same([shed, connections.count], [['ann', 'ann'], 79])
})

t.test('while quotas are not enforced, only the limit of the node applies', async (t) => {
  const { shed, connect, stream } = start(t, { mode: 'report' })
  t.equal(
    exhaust(() => stream('ann')),
    70,
  )
  for (let count = 0; count < 9; count++) connect('ann')
  t.same(shed, [])
})

t.test('the number of streams is limited even if that of connections is not', async (t) => {
  const enforced = start(t, { clientsMax: null })
  const reported = start(t, { clientsMax: null, mode: 'report' })
  t.same(
    [exhaust(() => enforced.stream('ann')), exhaust(() => reported.stream('ann'))],
    [0.9 * noticeStreamsMax, noticeStreamsMax],
  )
})

t.test('a stream that closes is no longer counted', async (t) => {
  const { connections, stream } = start(t)
  const socket = stream('ann') ?? new PassThrough()
  t.equal(connections.count, 1)
  await once(socket.destroy(), 'close')
  t.equal(connections.count, 0)
})
