// Tells an outage of a JWT issuer from a fault of this node. A node that starts without an issuer's keys is not ready, so
// that a rollout which breaks the issuer stops there. But if the other nodes lack the keys too, no node would be ready, and
// a load balancer would also cut off the callers with access keys. So such a node asks the members. It is ready if a quorum
// has failed to read the keys, and no ready member has them. A member that does not respond proves nothing.
import type { JwtVerifier } from '../../access/jwt.ts'
import type { NodeId } from '../../base/ids.ts'
import type { Statuses } from '../../codec/status-frame.ts'
import type { ServedNode } from '../../node/node-interface.ts'

export class IssuerOutages {
  readonly #node: ServedNode
  readonly #jwts: JwtVerifier
  /** The sources of keys that each member lacked at its last response. One late response must not end readiness. */
  readonly #lacking = new Map<NodeId, readonly string[]>()
  #isAsking = false

  constructor(node: ServedNode, jwts: JwtVerifier) {
    this.#node = node
    this.#jwts = jwts
  }

  /** Must be called periodically. Sends nothing while this node has the keys that it needs. */
  check(): void {
    const { replica } = this.#node
    if (replica === null || this.#isAsking || !this.#jwts.issuers.some(({ isMissed }) => isMissed)) return
    this.#isAsking = true
    replica.operators.statuses.collect((statuses) => {
      this.#isAsking = false
      this.#compare(statuses, replica.core.raft.voters)
    })
  }

  #compare(statuses: Statuses, voters: readonly NodeId[]): void {
    for (const [member, { missingSources }] of statuses) this.#lacking.set(member, missingSources)
    for (const issuer of this.#jwts.issuers) {
      const lacks = (member: NodeId): boolean => this.#lacking.get(member)?.includes(issuer.source.name) === true
      const isServedElsewhere = [...statuses].some(([member, { servesClients }]) => servesClients && !lacks(member))
      issuer.isOutage = 2 * voters.filter(lacks).length > voters.length && !isServedElsewhere
    }
  }
}
