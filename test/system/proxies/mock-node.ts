// An HTTPS server that stands in for a node, so that a test sees and controls what a proxy does with its connections.
import { once } from 'node:events'
import type { RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import type { Socket } from 'node:net'
import type { Test } from 'tap'
import type { CertificateWithKey } from '../../../src/tls/generate-certificates.ts'
import { freePort } from '../../support/processes/process-cluster.ts'

export interface MockNode {
  readonly port: number
  /** From now on, new connections wait as in the backlog of a busy node. Open connections are still served. */
  stallHandshakes(): void
}

export async function startMockNode(t: Test, own: CertificateWithKey, respond: RequestListener): Promise<MockNode> {
  const https = createHttpsServer({ cert: own.certificate, key: own.key, keepAliveTimeout: 0 }, respond)
  const sockets: Socket[] = []
  let isStalled = false
  const listener = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    if (!isStalled) https.emit('connection', socket)
  })
  t.teardown(() => {
    listener.close()
    for (const socket of sockets) socket.destroy()
  })
  const port = await freePort()
  await once(listener.listen(port, '127.0.0.1'), 'listening')
  return {
    port,
    stallHandshakes() {
      isStalled = true
    },
  }
}
