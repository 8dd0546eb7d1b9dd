// A minimal ZooKeeper client with only the packets that a lock needs (zookeeper.jute). It sends no pings by itself,
// because a benchmark is never idle for as long as the session timeout.
import type { Address } from '../connection.ts'
import { FramedSocket } from './frames.ts'

const operation = {
  create: 1,
  delete: 2,
  exists: 3,
  getChildren: 8,
  sync: 9,
  ping: 11,
  multi: 14,
  closeSession: -11,
} as const
/** The values of ZooKeeper's `CreateMode`. */
const modes = { persistent: 0, ephemeral: 1, numbered: 3 } as const
const allPermissions = 31
const noNode = -101
const lengthBytes = 4
/** After the length come the request's number, a transaction id and an error code. */
const errorOffset = lengthBytes + 4 + 8
const bodyOffset = errorOffset + 4
/** The request number (xid) that marks a frame as a watch notification. */
const isEvent = -1

export class ZooKeeperConnection {
  readonly #socket: FramedSocket
  /** Pending requests. Responses arrive in request order. */
  readonly #calls: { resolve(frame: Buffer): void; reject(error: Error): void }[] = []
  /** Watch callbacks, keyed by znode path. */
  readonly #watches = new Map<string, () => void>()
  #nextRequest = 1

  private constructor(address: Address) {
    this.#socket = new FramedSocket(address, {
      headBytes: lengthBytes,
      length: (head) => lengthBytes + head.readInt32BE(0),
      onFrame: (frame) => this.#onFrame(frame),
      onBroken: (error) => {
        for (const call of this.#calls.splice(0)) call.reject(error)
        // The waiters then fail at their next request.
        for (const wake of this.#watches.values()) wake()
      },
    })
  }

  static async open(address: Address, timeoutMs: number): Promise<ZooKeeperConnection> {
    const connection = new ZooKeeperConnection(address)
    // Protocol version, last transaction seen, timeout, session (none yet), password, whether read-only mode is
    // acceptable.
    await connection.#send(Buffer.concat([int(0), long(0), int(timeoutMs), long(0), buffer(Buffer.alloc(16)), byte(0)]))
    return connection
  }

  /** `create` and `delete` resolve to ZooKeeper's error code; 0 is success. */
  async create(request: Buffer): Promise<number> {
    return errorIn(await this.#call(operation.create, request))
  }

  async delete(request: Buffer): Promise<number> {
    return errorIn(await this.#call(operation.delete, request))
  }

  /** Resolves to whether all operations succeeded. After a failure, the first result has the type -1. */
  async multi(request: Buffer): Promise<boolean> {
    const frame = await this.#call(operation.multi, request)
    return errorIn(frame) === 0 && frame.readInt32BE(bodyOffset) !== -1
  }

  /** Resolves to whether the session is alive. */
  async ping(): Promise<boolean> {
    return errorIn(await this.#call(operation.ping, Buffer.alloc(0))) === 0
  }

  /** Creates a sequential ephemeral znode and resolves to its full path. */
  async createNumbered(request: Buffer): Promise<string> {
    const frame = await this.#call(operation.create, request)
    if (errorIn(frame) !== 0) throw new Error(`ZooKeeper: no place in line (${errorIn(frame)})`)
    return textAt(frame, bodyOffset)
  }

  async childrenOf(path: string): Promise<string[]> {
    const frame = await this.#call(operation.getChildren, Buffer.concat([buffer(Buffer.from(path)), byte(0)]))
    const names: string[] = []
    let at = bodyOffset + 4
    for (let left = frame.readInt32BE(bodyOffset); left > 0; left--) {
      names.push(textAt(frame, at))
      at += 4 + frame.readInt32BE(at)
    }
    return names
  }

  /** Whether the node exists, after the server has caught up with the leader. */
  async existsAfterSync(path: string): Promise<boolean> {
    const error = errorIn(await this.#call(operation.sync, buffer(Buffer.from(path))))
    if (error !== 0) throw new Error(`ZooKeeper: sync failed (${error})`)
    return errorIn(await this.#call(operation.exists, Buffer.concat([buffer(Buffer.from(path)), byte(0)]))) === 0
  }

  /** Resolves when the node is deleted, or at once if there is none. */
  async whenGone(path: string): Promise<void> {
    const gone = new Promise<void>((resolve) => this.#watches.set(path, resolve))
    const frame = await this.#call(operation.exists, Buffer.concat([buffer(Buffer.from(path)), byte(1)]))
    if (errorIn(frame) !== noNode) await gone
    this.#watches.delete(path)
  }

  /** Closes the session and the socket. Otherwise the servers would keep the session until it times out. */
  async close(): Promise<void> {
    await this.#call(operation.closeSession, Buffer.alloc(0))
    this.#socket.close()
  }

  /** Closes only the socket. The session keeps its ephemeral znodes until it times out. */
  disconnect(): void {
    this.#socket.close()
  }

  #onFrame(frame: Buffer): void {
    // The handshake response has the protocol version (0) at this offset, so it is treated as an ordinary response.
    if (frame.readInt32BE(lengthBytes) !== isEvent) this.#calls.shift()?.resolve(frame)
    // A watch notification contains the event type, the connection state and the path.
    else this.#watches.get(textAt(frame, bodyOffset + 8))?.()
  }

  #call(type: number, request: Buffer): Promise<Buffer> {
    return this.#send(Buffer.concat([int(this.#nextRequest++), int(type), request]))
  }

  #send(packet: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#calls.push({ resolve, reject })
      this.#socket.write(Buffer.concat([int(packet.length), packet]))
    })
  }
}

function errorIn(frame: Buffer): number {
  return frame.readInt32BE(errorOffset)
}

function textAt(frame: Buffer, at: number): string {
  return frame.toString('utf8', at + 4, at + 4 + frame.readInt32BE(at))
}

export function createRequest(path: string, mode: keyof typeof modes): Buffer {
  const openToAll = [int(1), int(allPermissions), buffer(Buffer.from('world')), buffer(Buffer.from('anyone'))]
  return Buffer.concat([buffer(Buffer.from(path)), buffer(Buffer.alloc(0)), ...openToAll, int(modes[mode])])
}

/** Creates all these ephemeral znodes, or none. Each part begins with its type, whether it is the last, and an error code. */
export function multiCreateRequest(paths: readonly string[]): Buffer {
  const parts = paths.flatMap((path) => [int(operation.create), byte(0), int(-1), createRequest(path, 'ephemeral')])
  return Buffer.concat([...parts, int(-1), byte(1), int(-1)])
}

export function deleteRequest(path: string): Buffer {
  const anyVersion = -1
  return Buffer.concat([buffer(Buffer.from(path)), int(anyVersion)])
}

function buffer(value: Buffer): Buffer {
  return Buffer.concat([int(value.length), value])
}

function byte(value: number): Buffer {
  return Buffer.from([value])
}

function int(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

function long(value: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(BigInt(value))
  return bytes
}
