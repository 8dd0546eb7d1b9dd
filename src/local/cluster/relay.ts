// A relay in front of a node's peer port. It has the address that the other members know, so no link can bypass it, and
// it learns from the handshake which member has connected.
//
// Like a real network partition, a split closes no connection and causes no error. The data just stops arriving, and is
// delivered after the healing, as TCP would retransmit it.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import { decodeFrame } from '../../codec/frame.ts'
import { FrameReader } from '../../node/links/frame.ts'
import { pollUntil } from '../machine/polling.ts'
import { host } from '../machine/ports.ts'
import { separates } from './split.ts'

export interface RelayOptions {
  /** The member ID of the node. */
  readonly id: string
  readonly port: number
  /** The port at which the node itself listens. */
  readonly nodePort: number
  readonly splitFile: string
}

const handshakeBytesMax = 64 * 1024
/** Longer than a node waits for the response to its handshake. */
const connectTimeoutMs = 10_000

export async function startRelay(options: RelayOptions): Promise<void> {
  const server = createServer({ noDelay: true, allowHalfOpen: true }, (incoming) => accept(incoming, options))
  await once(server.listen(options.port, host), 'listening')
}

/** Reads the first frame, and then connects the caller to the node. */
function accept(incoming: Socket, options: RelayOptions): void {
  const reader = new FrameReader(handshakeBytesMax)
  const chunks: Buffer[] = []
  const onData = (chunk: Buffer): void => {
    chunks.push(chunk)
    const garbage = reader.read(chunk, (frame) => {
      incoming.off('data', onData).off('end', abandon).pause().unshift(Buffer.concat(chunks))
      const member = senderOf(frame)
      void link(
        incoming,
        options.nodePort,
        () => member === null || !separates(options.splitFile, [options.id, member]),
      )
      return false
    })
    if (garbage !== null) abandon()
  }
  const abandon = (): void => void incoming.destroy()
  // A socket that fails also closes, and the nodes then reconnect.
  incoming.on('data', onData).on('end', abandon).on('error', abandon)
}

/** Null for any other frame than a member's handshake, such as the inquiry of a node that is yet to join. */
function senderOf(bytes: Buffer): string | null {
  try {
    const frame = decodeFrame(bytes)
    return frame.kind === 'hello' ? frame.from.node : null
  } catch {
    return null
  }
}

async function link(incoming: Socket, nodePort: number, isConnected: () => boolean): Promise<void> {
  // A member dials again and again during a split, and those attempts must not pile up.
  if (!(await pollUntil(isConnected, connectTimeoutMs))) return void incoming.destroy()
  const outgoing = connect({ host, port: nodePort, noDelay: true, allowHalfOpen: true }).on('error', () => {})
  await Promise.all([
    forward({ from: incoming, to: outgoing }, isConnected),
    forward({ from: outgoing, to: incoming }, isConnected),
  ])
  incoming.destroy()
  outgoing.destroy()
}

async function forward({ from, to }: { from: Socket; to: Socket }, isConnected: () => boolean): Promise<void> {
  try {
    for await (const chunk of from.iterator({ destroyOnReturn: false })) {
      await pollUntil(isConnected)
      await new Promise((resolve) => to.write(chunk, resolve))
    }
  } catch {
    // The other end sees a failed connection as a closed one.
  }
  await pollUntil(isConnected)
  await new Promise<void>((resolve) => to.end(resolve))
}
