// A gateway in front of a node that records which requests carry the header X-Gateway-Key. It forwards no upgrade.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'

/** `seen` has the last segment of each request's path, followed by the value of the header. */
export async function startHeaderGateway(t: Test, node: string) {
  const seen = new Set<string>()
  const server = createServer((incoming, outgoing) => {
    const { method, url = '', headers } = incoming
    const { upgrade: _upgrade, connection: _connection, ...forwarded } = headers
    seen.add(`${new URL(url, node).pathname.split('/').at(-1)} ${String(headers['x-gateway-key'])}`)
    const upstream = request(node + url, { method, headers: forwarded, agent: false }, (response) => {
      const {
        'holdfast-leader': _leader,
        'holdfast-members': _members,
        connection: _closing,
        ...kept
      } = response.headers
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, kept))
    })
    incoming.pipe(upstream).on('error', () => outgoing.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}
