// A raw TCP server that stands in for a node. The test controls every byte of each response, and can count connections
// and requests. Everything is closed when the test ends.
import { createServer } from 'node:net'
import type { Socket } from 'node:net'
import type { Test } from 'tap'

/** Responds to one request. `count` is the number of earlier requests on all connections. */
export type Responder = (socket: Socket, count: number) => void

export interface HostileServer {
  readonly url: string
  readonly port: number
  readonly connections: () => number
  readonly open: () => number
  /** The raw requests, each with its headers and body. */
  readonly requests: readonly string[]
}

export async function startHostileServer(t: Test, respond: Responder): Promise<HostileServer> {
  const sockets = new Set<Socket>()
  const requests: string[] = []
  let connections = 0
  const server = createServer((socket) => {
    connections++
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    socket.on('error', () => {})
    let text = ''
    socket.on('data', (chunk) => {
      text += chunk.toString('latin1')
      const request = firstRequestIn(text)
      if (request === null) return
      text = text.slice(request.length)
      requests.push(request)
      respond(socket, requests.length - 1)
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy()
    await new Promise((resolve) => server.close(resolve))
  })
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  return { url: `http://127.0.0.1:${port}`, port, connections: () => connections, open: () => sockets.size, requests }
}

function firstRequestIn(text: string): string | null {
  const end = text.indexOf('\r\n\r\n')
  if (end === -1) return null
  const length = Number(/^content-length: (\d+)$/im.exec(text.slice(0, end))?.[1] ?? 0)
  return text.length < end + 4 + length ? null : text.slice(0, end + 4 + length)
}

export interface RawResponse {
  readonly status?: string
  readonly type?: string
  readonly body?: string
  readonly headers?: readonly string[]
  /** The Content-Length header. Default: the length of the body. */
  readonly length?: number
}

/** An HTTP response as text. */
export function http({
  status = '200 OK',
  type = 'application/json',
  body = '{}',
  headers = [],
  length,
}: RawResponse = {}) {
  const lines = [`HTTP/1.1 ${status}`, `content-type: ${type}`, `content-length: ${length ?? Buffer.byteLength(body)}`]
  return `${[...lines, ...headers].join('\r\n')}\r\n\r\n${body}`
}
