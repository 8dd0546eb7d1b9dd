// Applies the checks of linearizable results to the replies of the Redis port (S6, C33). A reply about a key must reflect every entry
// that was applied anywhere when its command arrived, and must follow a round trip to a quorum.
import { assert } from '../../../../src/base/assert.ts'
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { decodeFrame } from '../../../../src/codec/frame.ts'
import type { Link, LinkHandlers, Wire } from '../../../../src/node/links/wire.ts'
import type { Member } from '../../../../src/testing/member.ts'
import type { MemberProcess } from '../../../../src/testing/member-process.ts'
import { CausalityChecks } from '../checks/causality.ts'

/** Each frame travels with its number, by which the receiver finds its clock. */
const numberBytes = 4

export class ReplyEvidence {
  /** A check must not throw inside a node, which may catch the error. */
  readonly violations: unknown[] = []
  checkedReplies = 0
  readonly #voters: readonly NodeId[]
  readonly #causality: CausalityChecks
  readonly #mergeClocks: (() => void)[] = []
  #starts = 0

  constructor(voters: readonly NodeId[]) {
    this.#voters = voters
    this.#causality = new CausalityChecks(voters)
  }

  /** Returns a wire that records the frames of a process. `transmit` decides when each of them leaves. */
  observe(wire: Wire, { id }: MemberProcess, transmit: (send: () => void) => void): Wire {
    const sender = { id, starts: ++this.#starts }
    const observeSends = (link: Link): Link => {
      const send = link.send.bind(link)
      link.send = (frame) => {
        const numbered = Buffer.concat([Buffer.alloc(numberBytes), frame])
        numbered.writeUInt32BE(this.#mergeClocks.length)
        this.#mergeClocks.push(this.#causality.sent(sender, asNodeId(link.remote), decodeFrame(frame)))
        transmit(() => send(numbered))
      }
      return link
    }
    return {
      listen: (accept) => wire.listen((link) => this.#observeReceipts(accept(observeSends(link)))),
      dial: (to, handlers) => observeSends(wire.dial(to, this.#observeReceipts(handlers))),
      flush: () => wire.flush(),
    }
  }

  /** Called when a command reaches `member`. Returns a function to call when that node writes the reply. */
  begin(member: Member, command: string, all: readonly Member[]): (reply: string) => void {
    if (command === 'MULTI') return () => {}
    const committed = Math.max(...all.map(appliedIndexOf))
    const checkRoundTrip = this.#causality.begin(member.id, command)
    this.#causality.leads(this.#voters)
    return (reply) => {
      if (reply.startsWith('-') || reply === '+QUEUED') return
      this.checkedReplies++
      try {
        const index = appliedIndexOf(member)
        assert(
          index >= committed,
          () => `S6: ${command} reflects entry ${index}, but ${committed} was committed before`,
        )
        checkRoundTrip()
      } catch (error) {
        this.violations.push(error)
      }
    }
  }

  #observeReceipts(handlers: LinkHandlers): LinkHandlers {
    return {
      onOpen: () => handlers.onOpen(),
      onClose: (reason) => handlers.onClose(reason),
      onFrame: (numbered) => {
        this.#mergeClocks[new DataView(numbered.buffer, numbered.byteOffset).getUint32(0)]?.()
        handlers.onFrame(numbered.subarray(numberBytes))
      },
    }
  }
}

function appliedIndexOf({ node }: Member): number {
  return node?.replica?.appliedIndex ?? 0
}
