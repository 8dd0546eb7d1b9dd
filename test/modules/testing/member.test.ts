import t from 'tap'
import { once } from 'node:events'
import { connect } from 'node:net'
import { asNodeId } from '../../../src/base/ids.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import { systemRandom } from '../../../src/testing/random.ts'
import { MemoryNetwork } from '../../../src/testing/memory-network.ts'
import { Member } from '../../../src/testing/member.ts'
import { RealTime } from '../../../src/testing/time.ts'

t.test('if a node cannot open its server, the error reaches the test process, not only the client', async (t) => {
  const id = asNodeId('n1')
  const network = new MemoryNetwork({ isCut: () => false })
  const parts = { id, members: [id], raft: defaultRaftOptions, time: new RealTime(), chance: systemRandom, network }
  const member = await Member.create(parts)
  t.teardown(() => member.remove())
  // Simulate a test runner that cannot load the server's dependencies.
  member.open = () => Promise.reject(new Error('cannot be loaded here'))
  const listeners = process.listeners('uncaughtException')
  process.removeAllListeners('uncaughtException')
  t.teardown(() => {
    for (const listener of listeners) process.on('uncaughtException', listener)
  })
  const thrown = once(process, 'uncaughtException')
  const client = connect(Number(new URL(member.httpUrl).port), '127.0.0.1')
  client.on('error', () => {})
  t.match((await thrown)[0], { message: 'cannot be loaded here' })
  await once(client, 'close')
})
