// Asks the node at an address to describe itself, over a one-off link. A joining node uses this to find its cluster,
// and a member uses it to verify an address before the address is written to the log.
import { encodeFrame } from '../../codec/frame.ts'
import type { Description } from '../../codec/member-frame.ts'
import type { Host } from '../host/host.ts'
import { readFrame } from './outbound-link.ts'
import type { Destination, LinkClosed, Wire } from './wire.ts'

const timeoutMs = 2000

export type InquiryResult = Description | { readonly kind: 'noAnswer'; readonly why: string }

/** Sends an inquiry, and calls `done` once, asynchronously. */
export function inquire(host: Host, wire: Wire, to: Destination, done: (result: InquiryResult) => void): void {
  let isDone = false
  const end = (result: InquiryResult): void => {
    if (isDone) return
    isDone = true
    timer.cancel()
    link.close()
    done(result)
  }
  const timer = host.setTimer(timeoutMs, () => end({ kind: 'noAnswer', why: `no response within ${timeoutMs} ms` }))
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
      return 'the address is not the peer port of a Holdfast node; it may be the client port'
    case 'closed':
      return `${detail}; the node may have different TLS settings`
    default:
      return detail
  }
}
