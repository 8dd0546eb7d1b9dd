// What the node that serves the console knows about its quorum. A node cannot tell a network partition from the failure
// of the other members, so nothing here describes the cluster as a whole.

/** @import { Cluster } from './responses.d.ts' */

/** Returns the members that count toward a quorum. @param {Cluster} cluster */
export function votersOf({ members }) {
  return members.filter(({ learner }) => learner !== true)
}

/** How many of the reachable voters a quorum does not need. Negative without a quorum. @param {Cluster} cluster */
export function spareVoters(cluster) {
  const voters = votersOf(cluster)
  const quorum = Math.floor(voters.length / 2) + 1
  return voters.filter(({ reachable }) => reachable).length - quorum
}

/**
 * Whether the node reaches a leader and a quorum. A node still names a leader for some seconds after it has lost either.
 * @param {Cluster} cluster
 */
export function hasQuorum(cluster) {
  const leader = cluster.members.find(({ id }) => id === cluster.leader)
  // A leader that removes itself is no longer listed as a member.
  return cluster.leader !== null && leader?.reachable !== false && spareVoters(cluster) >= 0
}

/**
 * In a network partition, links stay open for three seconds after the data has stopped. A node without a leader
 * therefore counts only the members that have responded to its request for their details.
 * @param {Cluster} cluster
 * @returns {Cluster}
 */
export function withConfirmedLinks(cluster) {
  const respondents = cluster.members.filter(({ certificates }) => certificates !== undefined)
  // A node that is still starting asks no member, not even itself.
  if (cluster.leader !== null || respondents.length === 0) return cluster
  const members = cluster.members.map((member) => ({ ...member, reachable: respondents.includes(member) }))
  return { ...cluster, members }
}
