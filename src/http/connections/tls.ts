// TLS on the client port. The HTTP server receives connections after they are decrypted. While a cluster migrates to TLS
// (`--http-tls accept`), it also receives plaintext connections.
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { Log } from '../../telemetry/log.ts'
import type { TlsPort } from '../../tls/tls-port.ts'
import { recordEncryption } from './tcp-socket.ts'

interface TlsDeps {
  readonly log: Log
  readonly port: TlsPort
  /** Passes a connection to the HTTP server. */
  readonly serve: (socket: Socket) => void
}

/** Returns the function to call for each new connection. */
export function terminateTls(app: FastifyInstance, { log, port, serve }: TlsDeps): (socket: Socket) => void {
  app.addHook('preClose', (done) => {
    port.close()
    done()
  })
  return port.connectionHandler({
    secure: (socket, raw) => {
      recordEncryption({ secure: socket, tcp: raw })
      serve(socket)
    },
    plain: port.setup.isRequired ? rejectPlaintext : serve,
    failed: (remote, error) => log.debug({ remote, err: error }, 'a TLS handshake failed'),
  })
}

/** The response is plain text instead of an API error, so that a client treats the address as wrong and fails over. */
function rejectPlaintext(socket: Socket): void {
  const text = 'this port speaks TLS: use https://\n'
  socket.on('error', () => {})
  socket.end(
    `HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\ncontent-length: ${text.length}\r\nconnection: close\r\n\r\n${text}`,
  )
  // Closing with an unread request would send a reset, which could discard the response.
  socket.resume()
  // Unlike an idle timeout, this also ends a connection that keeps sending.
  const timer = setTimeout(() => socket.destroy(), lingerMs)
  socket.once('close', () => clearTimeout(timer))
}

const lingerMs = 1000
