// An HTTP response that goes on: server-sent events.
import type { FastifyReply } from 'fastify'
import { stamp } from '../../service/backend.ts'
import type { Backend } from '../../service/backend.ts'
import { cutOffIdleReader } from '../idle-reader.ts'
import type { ReplyStream } from '../reply.ts'
import { retryField } from './event-source.ts'

/** Begins the response. */
export function responseStream(backend: Backend, reply: FastifyReply): ReplyStream {
  const { raw } = reply
  stamp(backend, reply)
  cutOffIdleReader(reply)
  reply.hijack()
  for (const [name, value] of Object.entries(reply.getHeaders())) if (value !== undefined) raw.setHeader(name, value)
  // Without the second header nginx would keep events back until its buffer is full.
  raw.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no', connection: 'close' })
  raw.write(retryField)
  return {
    framing: 'eventStream',
    get isFull() {
      return raw.writableNeedDrain
    },
    whenDrained: (drained) => void raw.once('drain', drained),
    write: (bytes) => {
      // Node.js would write after this turn, where the time that it takes is not counted (paced-work.ts).
      raw.socket?.cork()
      raw.write(bytes)
      raw.socket?.uncork()
    },
    end: () => void raw.end(),
  }
}
