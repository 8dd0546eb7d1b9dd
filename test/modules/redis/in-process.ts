// A one-member cluster in this process with its Redis port on loopback, and a client that speaks raw RESP.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import type { Test } from 'tap'
import { processClock } from '../../../src/redis/clock.ts'
import { RedisServer } from '../../../src/redis/server.ts'
import type { KeyServiceOptions } from '../../../src/service/redis/key-service.ts'
import { Service } from '../../../src/service/service.ts'
import type { ServiceOptions } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { endOfReply, frame } from './resp.ts'
import type { Word } from './resp.ts'

const host = '127.0.0.1'

export async function startRedis(t: Test, options: Partial<ServiceOptions> & KeyServiceOptions = {}) {
  const member = await startOneMember()
  const service = new Service(member.node, { log: createLog('n1', 'silent'), ...options })
  // The clock stands still, or a stall of the test's process would close its connections.
  const server = new RedisServer(service, { ...options, clock: { ...processClock, now: () => 0 } })
  const port = await server.serveLocks({ host, port: 0 })
  const sentinelPort = await server.serveSentinel({ host, port: 0 })
  t.teardown(async () => {
    await member[Symbol.asyncDispose]()
    await server.close()
    service.close()
  })
  return {
    app: member.app,
    node: member.node,
    service,
    server,
    port,
    sentinelPort,
    open: () => openRaw(t, port),
    openSentinel: () => openRaw(t, sentinelPort),
  }
}

export type RawClient = ReturnType<typeof rawClient>

/** Connects to a port on loopback, or to the path of a Unix socket. */
export async function openRaw(t: Test, to: number | string) {
  const socket = typeof to === 'string' ? connect(to) : connect({ host, port: to, noDelay: true })
  await once(socket, 'connect')
  return rawClient(t, socket)
}

export function rawClient(t: Test, socket: Socket) {
  t.teardown(() => void socket.destroy())
  let input = ''
  let isClosed = false
  let wake = () => {}
  socket.on('error', () => {})
  socket.on('data', (chunk) => ((input += chunk.toString('latin1')), wake()))
  socket.on('close', () => ((isClosed = true), wake()))

  /** Resolves to the bytes of the next reply, or to `closed`. */
  async function read(): Promise<string> {
    for (;;) {
      const end = endOfReply(input, 0)
      if (end !== null) {
        const reply = input.slice(0, end)
        input = input.slice(end)
        return reply
      }
      if (isClosed) return 'closed'
      await new Promise<void>((resolve) => (wake = resolve))
    }
  }
  const write = (bytes: string) => void socket.write(bytes, 'latin1')
  /** Resolves to the reply with spaces for its line breaks, such as `$5 hello`. */
  const next = async () => (await read()).replaceAll('\r\n', ' ').trimEnd()
  return { socket, write, read, next, send: (...words: Word[]) => (write(frame(...words)), next()) }
}
