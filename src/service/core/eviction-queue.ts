// Connections that may be closed to make room for a new one. Their clients have not proven an identity, so they are told
// apart by their source: the client's address and the port that it connected to. The source with the most connections
// loses its oldest one, so clients that reconnect in a loop displace each other, and not a health check from elsewhere.

/** The part of a socket that the count needs. */
export interface ClientSocket {
  readonly remoteAddress?: string | undefined
  readonly localPort?: number | undefined
  once(event: 'close', listener: () => void): unknown
  destroy(): unknown
}

export class EvictionQueue {
  /** A closed socket no longer knows its address, so it is stored. */
  readonly #sources = new Map<ClientSocket, string>()
  /** Oldest first. No set is empty. */
  readonly #bySource = new Map<string, Set<ClientSocket>>()

  get size(): number {
    return this.#sources.size
  }

  has(socket: ClientSocket): boolean {
    return this.#sources.has(socket)
  }

  add(socket: ClientSocket): void {
    const source = `${socket.remoteAddress} ${socket.localPort}`
    this.#sources.set(socket, source)
    this.#bySource.getOrInsertComputed(source, () => new Set()).add(socket)
  }

  delete(socket: ClientSocket): void {
    const source = this.#sources.get(socket)
    if (source === undefined) return
    this.#sources.delete(socket)
    const sockets = this.#bySource.get(source)
    sockets?.delete(socket)
    if (sockets?.size === 0) this.#bySource.delete(source)
  }

  /** Closes and removes the next connection. Returns false if there is none. */
  evict(): boolean {
    let largest = new Set<ClientSocket>()
    for (const sockets of this.#bySource.values()) if (sockets.size > largest.size) largest = sockets
    const [oldest] = largest
    if (oldest === undefined) return false
    this.delete(oldest)
    oldest.destroy()
    return true
  }
}
