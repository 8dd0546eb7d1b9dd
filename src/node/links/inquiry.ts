// Asks whoever listens at an address who it is, over a link of its own. A new node finds its cluster this way, and a
// member makes sure of an address before it goes into the log.
import { encodeFrame } from '../../codec/frame.ts'
import type { Description } from '../../codec/member-frame.ts'
import type { Host } from '../host/host.ts'
import { readFrame } from './dialled-link.ts'
import type { Destination, LinkClosed, Wire } from './wire.ts'

const answerMs = 2000

export type InquiryResult = Description | { readonly kind: 'noAnswer'; readonly why: string }

/** Calls `done` once, later. */
export function inquire(host: Host, wire: Wire, to: Destination, done: (result: InquiryResult) => void): void {
  let isDone = false
  const end = (result: InquiryResult): void => {
    if (isDone) return
    isDone = true
    timer.cancel()
    link.close()
    done(result)
  }
  const timer = host.setTimer(answerMs, () => end({ kind: 'noAnswer', why: `no answer within ${answerMs} ms` }))
  const link = wire.dial(to, {
    onOpen: () => link.send(encodeFrame({ kind: 'inquiry' })),
    onFrame: (bytes) => {
      const frame = readFrame(host, link, bytes)
      if (frame?.kind === 'description') end(frame)
    },
    onClose: (closed) => end({ kind: 'noAnswer', why: explain(closed) }),
  })
}

function explain({ why, detail }: LinkClosed): string {
  switch (why) {
    case 'refused':
      return 'nothing listens there'
    case 'garbage':
      return 'what listens there is not the peer port of a node; it may be its port for clients'
    case 'closed':
      return `${detail}; it may have other settings for TLS, or run an older program`
    default:
      return detail
  }
}
