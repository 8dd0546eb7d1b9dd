// Sends notices as server-sent events. A stream that has to end frees its connection even if the client does not read.
import type { FastifyReply } from 'fastify'
import type { EncodedNotice, NoticeSink } from '../service/core/responder.ts'
import type { UnsentBytes } from '../service/core/unsent-bytes.ts'
import { beginEventStream } from './events.ts'

/** How long the last event may take to reach the kernel. */
const lingerMs = 100

export function openNoticeStream(reply: FastifyReply, unsent: UnsentBytes): NoticeSink {
  const { raw } = reply
  const write = beginEventStream(reply, unsent)
  return {
    send: (notices) => {
      if (raw.writableEnded) return
      // Skipping a hint would go unnoticed. A client that has to reconnect renews all its leases instead.
      if (raw.writableNeedDrain) raw.destroy()
      else write(notices.map(serverSentEvent).join(''))
    },
    drop: (reason) => {
      if (raw.writableEnded) return
      const { socket } = raw
      raw.end(serverSentEvent({ type: 'dropped', json: JSON.stringify({ type: 'dropped', reason }) }))
      setTimeout(() => socket?.destroy(), lingerMs).unref()
    },
  }
}

function serverSentEvent({ type, json }: EncodedNotice): string {
  return `event: ${type}\ndata: ${json}\n\n`
}
