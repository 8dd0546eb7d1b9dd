// Decides which frames a node takes from a guest: a peer that completed the handshake, but is not a member according to
// the local log. A guest may be a new member whose entry has not arrived yet. It may also be any process that can reach
// the peer port, or that has a certificate from the peer CA, so it gets no more than Raft needs.
import type { NodeId } from '../../base/ids.ts'
import type { Frame } from '../../codec/frame.ts'
import { hearsLeader, mayCampaign } from '../../raft/election.ts'
import type { RaftState } from '../../raft/state.ts'
import type { Host } from '../host/host.ts'
import type { Roster } from './roster.ts'

/** Members send these to the leader, whose log lists every member. */
const requestKinds: readonly Frame['kind'][] = [
  'forward',
  'transferRequest',
  'replaceRequest',
  'raiseRequest',
  'changeRequest',
]

export class GuestFilter {
  readonly #roster: Pick<Roster, 'linked'>
  readonly #host: Pick<Host, 'report'>
  #lastReported: NodeId | null = null

  constructor(roster: Pick<Roster, 'linked'>, host: Pick<Host, 'report'>) {
    this.#roster = roster
    this.#host = host
  }

  admits(raft: RaftState, from: NodeId, { kind }: Frame): boolean {
    const members = this.#roster.linked()
    if (members.includes(from)) return true
    if (requestKinds.includes(kind)) {
      if (from !== this.#lastReported)
        this.#host.report({ level: 'warn', message: `ignored a request from ${from}, which is not a member` })
      this.#lastReported = from
      return false
    }
    // A guest may be the only electable node (thesis §4.1, H65). That matters only to a node that lacks a leader, and
    // never to the only member of a cluster.
    const isOnlyMember = members.length === 0 && mayCampaign(raft)
    return !isOnlyMember && !hearsLeader(raft)
  }
}
