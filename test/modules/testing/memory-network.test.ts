import t from 'tap'
import { asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { Link, LinkHandlers } from '../../../src/node/links/wire.ts'
import { createSeededRandom } from '../../../src/testing/random.ts'
import { MemberProcess } from '../../../src/testing/member-process.ts'
import { MemoryNetwork, Partitions } from '../../../src/testing/memory-network.ts'
import { VirtualTime } from '../../../src/testing/virtual-time.ts'

const a = asNodeId('a')
const b = asNodeId('b')

function twoNodes() {
  const time = new VirtualTime()
  const cuts = new Partitions<NodeId>()
  const network = new MemoryNetwork({ isCut: (from, to) => cuts.isCut(from, to) })
  const heard: string[] = []
  const accepted: Link[] = []
  const process = (id: NodeId) => new MemberProcess({ id, time, chance: createSeededRandom(1) })
  const handlers = (at: string): LinkHandlers => ({
    onOpen: () => heard.push(`${at} open`),
    onFrame: (frame) => heard.push(`${at} ${Buffer.from(frame).toString()}`),
    onClose: ({ why }) => heard.push(`${at} ${why}`),
  })
  const processes = { a: process(a), b: process(b) }
  return {
    cuts,
    network,
    heard,
    accepted,
    processes,
    listen: () =>
      network.wireOf(processes.b).listen((link) => {
        accepted.push(link)
        return handlers('b')
      }),
    dial: () => network.wireOf(processes.a).dial({ node: b, address: 'b:1' }, handlers('a')),
    settle: () => time.advance(0),
  }
}

t.test('frames arrive in order, and before the close', async (t) => {
  const { heard, listen, dial, settle, accepted } = twoNodes()
  listen()
  const link = dial()
  await settle()
  link.send(Buffer.from('1'))
  link.send(Buffer.from('2'))
  accepted[0]?.send(Buffer.from('answer'))
  link.close()
  link.send(Buffer.from('too late'))
  await settle()
  t.same(
    heard.filter((line) => line.startsWith('b')),
    ['b 1', 'b 2', 'b closed'],
  )
  t.same(
    heard.filter((line) => line.startsWith('a')),
    ['a open', 'a local'],
  )
})

t.test('a frame arrives as it was sent, even if its buffer changes afterwards', async (t) => {
  const { heard, listen, dial, settle } = twoNodes()
  listen()
  const link = dial()
  await settle()
  const frame = Buffer.from('x')
  link.send(frame)
  frame.write('y')
  await settle()
  t.same(heard, ['a open', 'b x'])
})

t.test('a dial is refused if the peer does not listen', async (t) => {
  const { heard, dial, settle } = twoNodes()
  dial()
  await settle()
  t.same(heard, ['a refused'])
})

t.test('during a partition, frames and dials wait', async (t) => {
  const { heard, listen, dial, settle, cuts, network } = twoNodes()
  listen()
  const link = dial()
  await settle()
  const heal = cuts.cut([a])
  link.send(Buffer.from('1'))
  dial()
  await settle()
  t.same(heard, ['a open'])
  t.ok(link.queuedBytes > 0)
  heal()
  network.flush()
  await settle()
  t.same(heard, ['a open', 'b 1', 'a open'])
  t.equal(link.queuedBytes, 0)
})

t.test(
  'a link aborted during a partition closes locally at once, and at the peer when the partition heals',
  async (t) => {
    const { heard, listen, dial, settle, cuts, network } = twoNodes()
    listen()
    const link = dial()
    await settle()
    const heal = cuts.cut([a])
    link.abort({ why: 'silent', detail: '' })
    await settle()
    t.same(heard, ['a open', 'a silent'])
    heal()
    network.flush()
    await settle()
    t.same(heard, ['a open', 'a silent', 'b closed'])
  },
)

t.test('the end of a process closes its links, and the process gets no event for that', async (t) => {
  const { heard, listen, dial, settle, network, processes } = twoNodes()
  listen()
  dial()
  await settle()
  processes.b.end()
  network.processEnded(processes.b)
  dial()
  await settle()
  t.same(heard, ['a open', 'a closed', 'a refused'])
})
