// Performs a TLS handshake in memory, between a server and a client that both belong to this process. It shows what
// OpenSSL will do with a certificate before a real connection depends on it.
import { duplexPair } from 'node:stream'
import { connect, createServer } from 'node:tls'
import type { ConnectionOptions, TlsOptions, TLSSocket } from 'node:tls'

export interface HandshakeFailure {
  /** The end whose certificate was rejected. */
  readonly of: 'server' | 'client'
  /** OpenSSL's verification code, or its message if the handshake failed before verification. */
  readonly code: string
}

/** Resolves to null if each end accepts the certificate that it asks for. Names are not checked. */
export async function trialHandshake(server: TlsOptions, client: ConnectionOptions): Promise<HandshakeFailure | null> {
  const [serverEnd, clientEnd] = duplexPair()
  try {
    const listener = createServer({ ...server, rejectUnauthorized: false })
    const unchecked = { rejectUnauthorized: false, checkServerIdentity: () => undefined }
    const dialed = connect({ ...client, ...unchecked, socket: clientEnd })
    const [accepted] = await Promise.all([
      new Promise<TLSSocket>((resolve, reject) => {
        listener.on('secureConnection', (socket) => resolve(socket.on('error', reject)))
        listener.on('tlsClientError', reject).emit('connection', serverEnd)
      }),
      new Promise((resolve, reject) => dialed.on('secureConnect', () => resolve(null)).on('error', reject)),
    ])
    if (!dialed.authorized) return { of: 'server', code: String(dialed.authorizationError) }
    const isRejected = server.requestCert === true && !accepted.authorized
    return isRejected ? { of: 'client', code: String(accepted.authorizationError) } : null
  } catch (error) {
    const reason = error instanceof Error && 'reason' in error ? error.reason : error
    return { of: 'server', code: String(reason) }
  } finally {
    serverEnd.destroy()
    clientEnd.destroy()
  }
}
