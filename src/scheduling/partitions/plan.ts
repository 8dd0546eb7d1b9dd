// Decides which member should run which partition. The plan is a pure function of the group's state, which is computed
// for each worker separately, so there is no coordinator. The rule is that every partition runs while a healthy worker has
// room, and that one bad host costs at most one worker's share:
//
// 1. Members that are still joining, or have missed a roll call, get nothing. The partitions that they hold are set
//    aside until they are released or expire, so the other members never give up a partition to make up for them.
// 2. Standbys keep what they can run, and get more only if no other member has room.
// 3. Members cannot know each other's lists unless the digests are equal. Each worker therefore plans only for its
//    peers, the members with its own list. Partitions move between lists on request: an underloaded peer queues for a
//    partition of an overloaded member, which sees the waiter and lets go.
import { isUnresponsive } from '../../base/partition-groups.ts'
import { assign, sharesOf } from './assignment.ts'
import type { Taker } from './assignment.ts'
import type { Group, Member, Snapshot } from './group.ts'

/** The partitions that each peer should hold, by session. */
export type Plan = ReadonlyMap<string, readonly string[]>

interface Participant extends Taker {
  readonly member: Member
  /** All partitions that the member holds, including those that it cannot run and that `held` therefore omits. */
  readonly locked: readonly string[]
  readonly isStandby: boolean
}

export function planOf(group: Group, state: Snapshot): Plan {
  const { members, closedRound } = state
  const holdings = holdingsOf(state)
  const isPeer = ({ digest }: Member): boolean => digest === group.digest

  // If every group left the remainder with its oldest members, the oldest processes would run all small groups.
  const drawsLots = members.some(({ hasOtherGroups }) => hasOtherGroups)
  const present = members.filter((member) => takesPart(member, closedRound))
  const participants = present.map((member): Participant => {
    const locked = (holdings.get(member.session) ?? []).filter((name) => !isPeer(member) || group.partitions.has(name))
    const declined = new Set([...member.failing, ...member.hung])
    const held = locked.filter((name) => !declined.has(name))
    const isStandby = member.status === 'standby' || mayBeRestart(member, state, holdings)
    const max = Math.min(maxOf(member), isStandby ? held.length : Infinity)
    return { member, locked, held, max, isStandby, rank: drawsLots ? member.lot : undefined }
  })

  const peers = participants.filter(({ member }) => isPeer(member))
  const outsiders = members.filter((member) => !isPeer(member) || !takesPart(member, closedRound))
  const taken = new Set(outsiders.flatMap(({ session }) => holdings.get(session) ?? []))
  const available = group.names.filter((name) => !taken.has(name))
  const { incoming, outgoing } = tradesOf(group, state, { participants, availableCount: available.length })
  const pool = [...available.filter((name) => !outgoing.has(name)), ...incoming]
  const staying = peers.map((peer) => ({ ...peer, held: peer.held.filter((name) => !outgoing.has(name)) }))
  const assignment = assign(pool, staying)
  assignOverflow(pool, assignment)
  return new Map([...assignment].map(([{ member }, names]) => [member.session, names]))
}

/** The partitions of each session, longest held first. */
function holdingsOf({ holders }: Snapshot): ReadonlyMap<string | null, readonly string[]> {
  const holdings = new Map<string | null, string[]>()
  for (const [name, { session }] of [...holders].sort(([, a], [, b]) => a.token - b.token)) {
    const names = holdings.get(session)
    if (names === undefined) holdings.set(session, [name])
    else names.push(name)
  }
  return holdings
}

export function takesPart(member: Member, closedRound: number): boolean {
  return member.status !== undefined && member.status !== 'joining' && !isUnresponsive(member, closedRound)
}

export function maxOf({ maxPartitions }: Member): number {
  return maxPartitions ?? Infinity
}

/**
 * Whether a member on probation may be the restarted process of an unresponsive one. It is then a standby, or each turn
 * of a crash loop would take more partitions from the healthy workers.
 */
function mayBeRestart(member: Member, state: Snapshot, holdings: ReadonlyMap<string | null, unknown>): boolean {
  if (member.status !== 'probation') return false
  const { members, closedRound } = state
  const crashed = members.filter((other) => other.token < member.token && isUnresponsive(other, closedRound))
  // The partitions that a crashed member still blocks count as the share of the newest process. Processes in a crash
  // loop do not overlap, so a member that has answered a later one is not the newest.
  const isNewest = !members.some((later) => later.token > member.token && later.round <= member.round)
  if (isNewest && crashed.some(({ session }) => holdings.has(session))) return true
  // A host identifies a worker only if no other worker is running on it.
  const neighbors = members.filter((other) => other.token < member.token && hostOf(other) === hostOf(member))
  return neighbors.length > 0 && neighbors.every((neighbor) => crashed.includes(neighbor))
}

/** The default owner is `<host>:<pid>`. */
function hostOf({ owner }: Member): string | undefined {
  return owner?.replace(/:\d+$/, '')
}

/** The partitions that the peers should request from members with other lists, and those that they should let go. */
function tradesOf(
  group: Group,
  { queues }: Snapshot,
  { participants, availableCount }: { participants: readonly Participant[]; availableCount: number },
): { incoming: readonly string[]; outgoing: ReadonlySet<string> } {
  const others = participants.filter(({ member }) => member.digest !== group.digest)
  if (others.length === 0) return { incoming: [], outgoing: new Set() }
  const otherSessions = new Set<string | null>(others.map(({ member }) => member.session))
  const isRequested = (name: string): boolean =>
    [...(queues.get(name)?.values() ?? [])].some((s) => otherSessions.has(s))
  const total = availableCount + others.reduce((sum, { locked }) => sum + locked.length, 0)
  const incoming: string[] = []
  const outgoing: string[] = []
  let room = -availableCount
  for (const [{ member, locked, held }, size] of sharesOf(total, participants)) {
    const kept = new Set(held)
    const newestFirst = [...locked.filter((name) => !kept.has(name)), ...held.toReversed()]
    const surplus = Math.max(0, locked.length - size)
    if (otherSessions.has(member.session))
      incoming.push(...newestFirst.filter((name) => group.partitions.has(name)).slice(0, surplus))
    else {
      outgoing.push(...newestFirst.filter(isRequested).slice(0, surplus))
      room += size
    }
  }
  // A request may never be granted, so it must not use up the room for a partition that is available.
  return { incoming: incoming.slice(0, Math.max(0, room)), outgoing: new Set(outgoing) }
}

/** Gives the partitions for which no active member has room to the standbys. A failing partition stays where it is. */
function assignOverflow(pool: readonly string[], assignment: ReadonlyMap<Participant, string[]>): void {
  const standbys = [...assignment].filter(([{ isStandby }]) => isStandby)
  if (standbys.length === 0) return
  const assigned = new Set([...assignment.values()].flat())
  const overflow = new Set(pool.filter((name) => !assigned.has(name)))
  const canTake = (name: string, [{ member }, names]: [Participant, string[]]): boolean =>
    names.length < maxOf(member) && !member.hung.includes(name)
  for (const standby of standbys) {
    const [{ locked }, names] = standby
    for (const name of locked) if (canTake(name, standby) && overflow.delete(name)) names.push(name)
  }
  for (const name of overflow) {
    const [leastLoaded] = standbys
      .filter((standby) => canTake(name, standby))
      .sort(([, a], [, b]) => a.length - b.length)
    leastLoaded?.[1].push(name)
  }
}
