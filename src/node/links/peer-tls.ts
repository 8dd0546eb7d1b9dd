// Mutual TLS for peer links. Each end presents a certificate that names the member and is signed by a CA used only for
// members. The dialed node's name is checked here, and the dialing node's name after its handshake.
//
// While a cluster migrates to TLS (`--peer-tls accept`), no link fails for lack of TLS. If a TLS dial fails, the reason
// is logged and the next dial uses plaintext. The dial after that tries TLS again.
import { X509Certificate } from 'node:crypto'
import { connect } from 'node:net'
import type { Socket, TcpNetConnectOpts } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { checkMemberName } from '../../tls/certificates.ts'
import { remoteOf } from '../../tls/tls-port.ts'
import type { TlsPort } from '../../tls/tls-port.ts'
import { describeCertificateError } from '../../tls/certificate-errors.ts'
import type { Report } from '../host/host.ts'
import type { Destination, Link, LinkClosed } from './wire.ts'

export interface PeerTlsOptions {
  readonly port: TlsPort
  report(report: Report): void
}

/** Receives an accepted socket. `checkCertificate` is omitted for plaintext connections. */
export type SocketHandler = (socket: Socket, checkCertificate?: Link['checkCertificate']) => void

export class PeerTls {
  readonly #options: PeerTlsOptions
  /** Addresses for which the next dial uses plaintext. */
  readonly #plainNext = new Set<string>()
  /** The last warning logged for each member or remote host. */
  readonly #reported = new Map<string, string>()
  /** The TLS sockets of all links, inbound and outbound. */
  readonly #sockets = new Set<Socket>()
  /** The fingerprints of the CAs in use. */
  #authorities: readonly string[] = []

  constructor(options: PeerTlsOptions) {
    this.#options = options
    options.port.setup.credentials.subscribe(({ authorities }) => this.#trust(authorities))
  }

  /**
   * Closes all TLS links if a CA was removed. OpenSSL verifies a certificate only in a handshake, so only new handshakes
   * can tell which peers are still trusted. Those peers reconnect at once.
   */
  #trust(authorities: readonly string[]): void {
    const isReduced = this.#authorities.some((authority) => !authorities.includes(authority))
    this.#authorities = authorities
    if (!isReduced) return
    this.#options.report({ level: 'info', message: 'a CA was removed from --peer-ca, so all peer links are reopened' })
    this.#options.port.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.once('close', () => this.#sockets.delete(socket))
  }

  dial(
    { node, address }: Destination,
    options: TcpNetConnectOpts,
  ): { readonly socket: Socket; readonly isSecure: boolean } {
    if (this.#plainNext.delete(address)) return { socket: connect(options), isSecure: false }
    const { ca, cert, key } = this.#options.port.setup.credentials.current.options
    const checkServerIdentity = (_host: string, { raw }: { raw: Buffer }): Error | undefined => {
      const problem = node === null ? null : checkMemberName(new X509Certificate(raw), node)
      return problem === null ? undefined : new Error(problem)
    }
    // Set `rejectUnauthorized` explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn verification off.
    const socket = connectTls({ ...options, ca, cert, key, checkServerIdentity, rejectUnauthorized: true })
    // `tls.connect` ignores `noDelay`, and a message would then wait up to 40 ms for the previous one's acknowledgment.
    socket.once('secureConnect', () => socket.setNoDelay())
    return { socket: this.#track(socket), isSecure: true }
  }

  /** Call when an outbound TLS link closes before receiving any data. Falls back to plaintext if that is allowed. */
  failed({ node, address }: Destination, { why, detail }: LinkClosed): void {
    if (this.#options.port.setup.isRequired || why === 'refused' || why === 'local') return
    this.#plainNext.add(address)
    const peer = node ?? address
    this.#report(peer, `cannot connect to ${peer} with TLS, so the next attempt is without TLS`, detail)
  }

  /** Returns a connection listener that tells TLS from plaintext and passes permitted connections to `accept`. */
  createListener(accept: SocketHandler): (socket: Socket) => void {
    const reject = (remote: string, why: string): void =>
      this.#report(remote.replace(/:\d+$/, ''), 'rejected a peer connection', `${remote}: ${why}`)
    return this.#options.port.connectionHandler({
      secure: (socket) => {
        // `authorized` alone is not enough: Node.js also sets it for a resumed session that never had a certificate.
        const certificate = socket.getPeerX509Certificate()
        if (certificate !== undefined && socket.authorized)
          return accept(this.#track(socket), (member) => checkMemberName(certificate, member))
        const code = String(socket.authorizationError)
        reject(
          remoteOf(socket),
          certificate === undefined ? 'it has no certificate' : (describeCertificateError(code) ?? code),
        )
        socket.destroy()
      },
      plain: (socket) => {
        if (!this.#options.port.setup.isRequired) return accept(socket)
        reject(remoteOf(socket), 'the peer connected without TLS, which --peer-tls requires')
        socket.destroy()
      },
      failed: (remote, error) =>
        remote === null
          ? this.#report(
              '',
              'a peer closed its connection during the TLS handshake',
              'it may not trust the certificate of this node; see its log',
            )
          : reject(remote, `the TLS handshake failed: ${error.message}`),
    })
  }

  /** Logs a warning unless it repeats the last one for this peer. Members redial several times a second. */
  #report(source: string, message: string, detail: string): void {
    const text = detail.replace(/:\d+/, '')
    if (this.#reported.get(source) === text) return
    // Bound the map, because connections can come from any number of addresses.
    if (this.#reported.size > 100) this.#reported.clear()
    this.#reported.set(source, text)
    this.#options.report({ level: 'warn', message, details: { detail } })
  }
}
