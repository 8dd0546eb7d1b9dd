// TLS at the port for clients. The server of Node.js stays as it is: it gets the connections once they are decrypted, and
// while a cluster changes over (`--http-tls accept`), those without TLS as well.
import type { Socket } from 'node:net'
import type { TlsPort } from '../tls/tls-port.ts'
import type { App, Backend } from '../service/backend.ts'
import type { Connections } from './connections.ts'

interface SecurePortParts extends Pick<Backend, 'log'> {
  readonly clients: Connections
  readonly port: TlsPort
  /** Passes a connection to the HTTP server. */
  readonly serve: (socket: Socket) => void
}

/** Returns the function to call for each new connection. */
export function terminateTls(app: App, { log, clients, port, serve }: SecurePortParts): (socket: Socket) => void {
  app.addHook('preClose', (done) => {
    port.close()
    done()
  })
  return port.sort({
    secure: (socket, raw) => {
      clients.encrypted(socket, raw)
      serve(socket)
    },
    plain: port.setup.isRequired ? refusePlain : serve,
    failed: (remote, error) => log.debug({ remote, err: error }, 'a TLS handshake failed'),
  })
}

/** Text and no problem of the API, so that a client takes it for a wrong address and asks another node. */
function refusePlain(socket: Socket): void {
  const text = 'this port speaks TLS: use https://\n'
  socket.on('error', () => {})
  socket.end(
    `HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\ncontent-length: ${text.length}\r\nconnection: close\r\n\r\n${text}`,
  )
  // Its request is still to be read, or the answer could be lost with a reset.
  socket.resume()
  socket.setTimeout(lastWordsMs, () => socket.destroy())
}

const lastWordsMs = 1000
