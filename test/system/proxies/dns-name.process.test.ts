// Tests one DNS name whose first address belongs to a hung node. It needs the loopback addresses of Linux.
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'

const calls: Record<string, (client: LockClient) => Promise<unknown>> = {
  'a read': (client) => client.inspect('x'),
  'a write': (client) => client.withLock('x', () => {}, { waitMs: 1000 }),
}

for (const [index, [what, call]] of Object.entries(calls).entries()) {
  t.test(`${what} moves on to the next address of a name`, async (t) => {
    await using cluster = await TestCluster.start({ nodes: 1 })
    const { port } = new URL(cluster.endpoints[0] ?? '')
    const hungAddress = `127.0.0.${index + 2}`
    let connections = 0
    const hung = createServer((socket) => (connections++, socket.resume()))
    await once(hung.listen(Number(port), hungAddress), 'listening')
    const { restore } = t.capture(dns, 'lookup', async () =>
      [hungAddress, '127.0.0.1'].map((address) => ({ address, family: 4 })),
    )
    syncBuiltinESMExports()
    t.teardown(() => {
      restore()
      syncBuiltinESMExports()
      hung.close()
    })
    await using client = new LockClient({ endpoints: [`http://nodes-${index}.localhost:${port}`], followLeader: false })
    await t.resolves(call(client))
    t.ok(connections > 0, 'the hung node was tried first')
  })
}
