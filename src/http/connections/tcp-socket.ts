// Finds the TCP socket beneath a TLS socket. A connection is counted by its TCP socket, which exists before the handshake.
import type { Duplex } from 'node:stream'

const tcpSockets = new WeakMap<Duplex, Duplex>()

export function recordEncryption({ secure, tcp }: { readonly secure: Duplex; readonly tcp: Duplex }): void {
  tcpSockets.set(secure, tcp)
}

/** A socket without TLS is returned as it is. */
export function tcpSocketOf(socket: Duplex): Duplex {
  return tcpSockets.get(socket) ?? socket
}
