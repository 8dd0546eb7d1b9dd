// Tests that a process which is not a member cannot change anything through the peer port, even after a handshake.
import { once, EventEmitter } from 'node:events'
import t from 'tap'
import { encodeCommand } from '../../../src/codec/command.ts'
import { decodeFrame, encodeFrame } from '../../../src/codec/frame.ts'
import type { LinkFrame } from '../../../src/codec/frame.ts'
import { protocolVersion } from '../../../src/codec/handshake.ts'
import { createTcpWire } from '../../../src/node/links/tcp.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const view = async () => (await callCluster(`${node.url}/v1/cluster`, { method: 'GET' })).body
const limits = { frameBytesMax: 100_000, queueBytesMax: 100_000, dialTimeoutMs: 60_000 }
const wire = await createTcpWire({ listen: { host: '127.0.0.1', port: 0 }, ...limits })
t.teardown(() => wire.close())

/** Sends the frames and then an inquiry, after which the node closes the link. Resolves to the node's frames. */
async function send(...frames: object[]): Promise<LinkFrame[]> {
  const events = new EventEmitter()
  const received = [] as LinkFrame[]
  const link = wire.dial(
    { node: null, address: `127.0.0.1:${node.place.peerPort}` },
    {
      onOpen: () => events.emit('step'),
      onFrame: (bytes) => events.emit('step', received.push(decodeFrame(bytes))),
      onClose: () => events.emit('closed'),
    },
  )
  const closed = once(events, 'closed')
  await once(events, 'step')
  const [first, ...others] = [...frames, { kind: 'inquiry' }].map((frame) => encodeFrame(frame as LinkFrame))
  if (first !== undefined) link.send(first)
  await once(events, 'step')
  for (const frame of others) link.send(frame)
  await closed
  return received
}

t.test('commands, membership changes and Raft messages from a node that is not a member have no effect', async (t) => {
  const token = tokenIn(await callCluster(lockUrl(node.url, 'held', 'acquire'), { body: { ttlMs: 600_000 } }))
  const before = await view()
  const [description] = await send()
  if (description?.kind !== 'description') throw new Error('the node describes itself')
  const { record, maxVersion } = description
  const id = 'n9'
  const diskId = '0'.repeat(32)
  const bootstrap = {
    members: 'n1',
    limits: {},
    backup: null,
    clusterId: record?.clusterId,
    record,
    bootstrapped: true,
  }
  const from = {
    ...{ version: protocolVersion, node: id, diskId, epoch: 1, httpUrl: '', address: null, bootstrap },
    ...{
      disk: { term: 0, lastIndex: 0 },
      now: null,
      memberSince: 2 ** 40,
      releaseInfo: { release: '9.0.0', maxVersion },
    },
  }
  const command = { kind: 'breakLock', lock: 'held', token: null, reason: null }
  const numbered = { commandId: { node: id, epoch: 1, number: 1 }, command } as Parameters<typeof encodeCommand>[0]
  const append = { kind: 'appendEntries', term: 99, prevLogIndex: 0, prevLogTerm: 0, leaderCommit: 0, round: 1 }
  const [welcome] = await send(
    { kind: 'hello', to: 'n1', from },
    { kind: 'forward', batch: 1, commands: [encodeCommand(numbered)] },
    {
      kind: 'changeRequest',
      id: 1,
      change: { kind: 'add', member: id, diskId, address: `127.0.0.1:${wire.port}` },
      isForced: true,
    },
    { kind: 'raft', voter: null, message: { entries: [], ...append } },
  )
  t.equal(welcome?.kind, 'welcome')
  t.match(await callCluster(lockUrl(node.url, 'held', 'renew'), { body: { token } }), { status: 200 })
  t.match(await view(), { term: before['term'], members: { length: 1 } })
  t.equal(node.log.match(/ignored a request from n9, which is not a member/g)?.length, 1)
})
