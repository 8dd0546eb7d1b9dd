// Checks the evidence for each linearizable result of a node (S6, C33). Between the arrival of a call and its result, frames
// must have traveled from that node to a quorum and back, directly or through other nodes. Otherwise the node could not have
// known of a newer leader, even if its result happens to be current. Each frame carries a matrix clock for this purpose.
//
// A response is evidence only for its own request. It may outlive the process that asked, so no ID of a request may be reused.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { LinkFrame } from '../../../../src/codec/frame.ts'

/** A node's clock has, for each witness and origin, the newest frame of the origin that it knows the witness to have seen. */
type MatrixClock = number[]

export class CausalityChecks {
  readonly #nodes: readonly NodeId[]
  readonly #clocks = new Map<NodeId, MatrixClock>()
  /** Numbers the frames of all nodes. */
  #frames = 0
  /** Each set of voters that a leader has had, with the number of frames when it last had it. */
  readonly #voterSets = new Map<readonly NodeId[], number>()
  /** The process that has used each ID of a request. */
  readonly #requesters = new Map<string, number>()

  constructor(nodes: readonly NodeId[]) {
    this.#nodes = nodes
  }

  /** `starts` identifies the sender's process. Returns a function to call when the frame is read. */
  sent(
    { id: from, starts }: { readonly id: NodeId; readonly starts: number },
    to: NodeId,
    frame: LinkFrame,
  ): () => void {
    // These frames say nothing about leadership, and would only provide evidence by accident.
    if (frame.kind === 'keepalive' || frame.kind === 'healthReport') return () => {}
    const request = requestIn(frame)
    if (request !== null) this.#checkUnique(`${request} of ${from}`, starts)
    const carried = this.#clockOf(from).with(this.#cell(from, from), ++this.#frames)
    return () => {
      const clock = this.#clockOf(to)
      const raise = (cell: number, frame = 0): number => (clock[cell] = Math.max(clock[cell] ?? 0, frame))
      for (let cell = 0; cell < carried.length; cell++) raise(cell, carried[cell])
      for (const origin of this.#nodes) raise(this.#cell(to, origin), carried[this.#cell(from, origin)])
    }
  }

  /** Records the voters of a node that considers itself the leader. */
  leads(voters: readonly NodeId[]): void {
    this.#voterSets.set(voters, this.#frames)
  }

  /** Called when a call arrives. Returns a function to call when the node has its result. */
  begin(node: NodeId, operation: string): () => void {
    const arrivedAt = this.#frames
    return () => {
      const clock = this.#clockOf(node)
      const isWitness = (voter: NodeId): boolean => voter === node || (clock[this.#cell(voter, node)] ?? 0) > arrivedAt
      const hasQuorum = [...this.#voterSets].some(
        ([voters, seenAt]) => seenAt >= arrivedAt && voters.filter(isWitness).length * 2 > voters.length,
      )
      assert(hasQuorum, () => `33: ${node} completes ${operation} without a round trip to a quorum since it arrived`)
    }
  }

  #checkUnique(request: string, process: number): void {
    const requester = this.#requesters.get(request) ?? process
    assert(requester === process, () => `33: ${request} has the ID of a request of an earlier process`)
    this.#requesters.set(request, process)
  }

  #clockOf(node: NodeId): MatrixClock {
    const clock = this.#clocks.get(node) ?? Array.from({ length: this.#nodes.length ** 2 }, () => 0)
    this.#clocks.set(node, clock)
    return clock
  }

  #cell(witness: NodeId, origin: NodeId): number {
    return this.#nodes.indexOf(witness) * this.#nodes.length + this.#nodes.indexOf(origin)
  }
}

/**
 * Names the request in a frame whose response is matched by an ID alone; null for other frames. A status request is exempt, because
 * its response is sent at once on the same connection, which ends with the process that asked.
 */
function requestIn(frame: LinkFrame): string | null {
  if (frame.kind === 'forward') return `batch ${frame.batch}`
  if (frame.kind === 'snapshotOffer') return `transfer ${frame.transfer}`
  return frame.kind === 'raft' && frame.message.kind === 'readIndex' ? `read ${frame.message.id}` : null
}
