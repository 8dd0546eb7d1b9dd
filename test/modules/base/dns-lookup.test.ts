import t from 'tap'
import type { LookupAddress } from 'node:dns'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { resolveListenAddress, createLookup } from '../../../src/base/dns-lookup.ts'

const here: LookupAddress[] = [{ address: '127.0.0.1', family: 4 }]

class Names {
  asked = 0
  answer: (addresses: LookupAddress[]) => void = () => {}
  fail: (error: Error) => void = () => {}
  readonly lookup = createLookup(() => {
    this.asked++
    return new Promise((resolve, reject) => {
      this.answer = resolve
      this.fail = reject
    })
  })

  dial(port: number): Socket {
    return connect({ host: 'n2.example', port, lookup: this.lookup, autoSelectFamily: true })
  }
}

t.test('a lookup continues when its connection is aborted, and later connections use its result', async (t) => {
  const server = createServer((socket) => socket.resume())
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const names = new Names()
  const first = names.dial(port)
  const second = names.dial(port)
  first.destroy()
  names.answer(here)
  await once(second, 'connect')
  const third = names.dial(port)
  await once(third, 'connect')
  t.equal(names.asked, 1)
  t.equal(first.destroyed, true)
  for (const socket of [second, third]) socket.destroy()
  server.close()
})

t.test('a failed lookup is not cached', async (t) => {
  const names = new Names()
  for (const asked of [1, 2]) {
    const socket = names.dial(1)
    names.fail(new Error('no name server answers'))
    const [error] = await once(socket, 'error')
    t.match(error, { message: 'no name server answers' })
    t.equal(names.asked, asked)
  }
})

t.test('a node configured with localhost prefers to listen on the IPv4 address', async (t) => {
  const both = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ]
  const listens = async (host: string, addresses = both) =>
    (await resolveListenAddress({ host, port: 1 }, async () => addresses)).host
  t.equal(await listens('localhost'), '127.0.0.1')
  t.equal(await listens('localhost', both.slice(0, 1)), '::1')
  t.equal(await listens('node-1'), '::1', 'the order of the system')
  t.match(await resolveListenAddress({ host: '127.0.0.1', port: 7100 }), { host: '127.0.0.1', port: 7100 })
})
