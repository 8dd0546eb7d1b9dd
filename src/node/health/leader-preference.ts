// Moves leadership to a member of `--preferred-leaders`. A leader that is not in its own list transfers leadership to the
// first voter in that list that has been fit for long enough. fitness.ts decides whether the transfer is harmless.
//
// Two rules bound the number of transfers (H93). The voter must be in its own list too, so it never passes leadership
// on, however the lists differ. And the wait grows each time that it fails to keep leadership. The leader decides,
// rather than the preferred node, because a node that crashes in a loop forgets its failures.
import type { NodeId, Term } from '../../base/ids.ts'
import type { DetailedStatus, PreferredLeader, Statuses } from '../../codec/status-frame.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { Host } from '../host/host.ts'
import { sampleMs } from './delays.ts'
import type { Fitness } from './fitness.ts'

const waitMinMs = 10_000
const waitMaxMs = 3_600_000
/** How long a member must be fit, by the number of its attempts to lead. The first may have ended in a planned restart. */
const waitsMs = [waitMinMs, waitMinMs, 60_000, 600_000]
/** All attempts are forgotten once a preferred member has led for this long. */
const stableMs = 600_000

export interface LeaderPreferenceDeps {
  readonly self: NodeId
  readonly preferredLeaders: readonly NodeId[]
  readonly host: Pick<Host, 'report'>
  readonly core: Pick<RaftDriver, 'raft' | 'receive'>
  readonly fitness: Pick<Fitness, 'hasCaughtUp' | 'isFitToLead' | 'whyNoTransferTo'>
  readonly statuses: { collect(done: (statuses: Statuses) => void): void }
  leader(): NodeId | null
}

interface PreferredMember {
  readonly id: NodeId
  /** How long it has been fit without interruption while this node leads. Like all durations, it counts samples. */
  fitMs: number
  /** How often it has become the leader, or this node has tried to make it the leader. */
  attempts: number
  /** The term of the last attempt, so that a transfer and the resulting election count once. */
  attemptTerm: number | null
  loggedObstacle: string | null
}

export class LeaderPreference {
  readonly #deps: LeaderPreferenceDeps
  readonly #members: readonly PreferredMember[]
  /** How long this node has known the current leader. */
  #tenureMs = 0
  #loggedNonMembers = ''

  constructor(deps: LeaderPreferenceDeps) {
    this.#deps = deps
    this.#members = deps.preferredLeaders.map((id) => ({
      id,
      fitMs: 0,
      attempts: 0,
      attemptTerm: null,
      loggedObstacle: null,
    }))
  }

  /** This node's list, as it reports it to the other members. */
  get list(): readonly PreferredLeader[] {
    return this.#members.map((member) => ({ member: member.id, waitMs: waitMsOf(member) }))
  }

  leaderChanged(leader: NodeId, term: Term): void {
    this.#tenureMs = 0
    for (const member of this.#members) {
      member.fitMs = 0
      member.loggedObstacle = null
      if (member.id === leader && member.attemptTerm !== term) countAttempt(member, term)
    }
  }

  /** Call it when the process of a peer has ended, because it may be back before the next sample. */
  gone(peer: NodeId): void {
    const member = this.#members.find(({ id }) => id === peer)
    if (member !== undefined) member.fitMs = 0
  }

  /** Call it after every health sample. */
  sample(): void {
    const { self, preferredLeaders } = this.#deps
    const leader = this.#deps.leader()
    if (preferredLeaders.length === 0 || leader === null) return
    this.#tenureMs += sampleMs
    this.#warnOfNonMembers()
    if (this.#tenureMs === waitMinMs) this.#deps.statuses.collect((statuses) => this.#warnOfOtherLists(statuses))
    if (preferredLeaders.includes(leader)) {
      if (this.#tenureMs >= stableMs) for (const member of this.#members) member.attempts = 0
    } else if (leader === self) {
      this.#watchMembers()
    }
  }

  /** Calls `done` with the voter to which `leader` intends to transfer leadership, or with null if it will stay. */
  findSuccessorOf(leader: NodeId, done: (successor: PreferredLeader | null) => void): void {
    if (this.#members.length === 0) return done(null)
    this.#deps.statuses.collect((statuses) => {
      const status = statuses.get(leader)
      if (status === undefined || idsOf(status).includes(leader)) return done(null)
      const willing = status.preferredLeaders.filter(
        ({ member }) => this.#deps.core.raft.voters.includes(member) && !declines(member, statuses),
      )
      const running = willing.filter(({ member }) => statuses.has(member))
      done(running.sort((a, b) => a.waitMs - b.waitMs)[0] ?? willing[0] ?? null)
    })
  }

  #watchMembers(): void {
    for (const member of this.#members) {
      member.fitMs = this.#deps.fitness.isFitToLead(member.id) ? member.fitMs + sampleMs : 0
      if (!isDue(member)) this.#logObstacle(member, `it must first be a fit voter for ${waitMsOf(member) / 1000} s`)
    }
    if (this.#members.some(isDue)) this.#deps.statuses.collect((statuses) => this.#chooseTarget(statuses))
  }

  #chooseTarget(statuses: Statuses): void {
    const { core, fitness } = this.#deps
    const { role } = core.raft
    if (role.kind !== 'leader' || role.transfer !== null) return
    for (const member of this.#members.filter(isDue)) {
      const obstacle = declines(member.id, statuses)
        ? 'its own --preferred-leaders does not name it'
        : fitness.whyNoTransferTo(member.id, statuses)
      if (obstacle === null) return this.#transferTo(member)
      this.#logObstacle(member, obstacle)
    }
  }

  #transferTo(target: PreferredMember): void {
    const { core, host } = this.#deps
    countAttempt(target, core.raft.currentTerm + 1)
    // A failed transfer pauses proposals for an election timeout, so the next member must not be tried at once.
    for (const member of this.#members) member.fitMs = 0
    host.report({
      level: 'info',
      message: `transferring leadership to ${target.id}, because it is a preferred leader and this node is not`,
    })
    core.receive({ kind: 'transferLeadership', to: target.id })
  }

  #logObstacle(member: PreferredMember, obstacle: string): void {
    if (obstacle === member.loggedObstacle) return
    member.loggedObstacle = obstacle
    const message = `the preferred leader ${member.id} cannot take over yet, because ${obstacle}`
    this.#deps.host.report({ level: 'info', message })
  }

  /** An unknown ID is no error, because members can be added and removed while the node runs. */
  #warnOfNonMembers(): void {
    const { preferredLeaders, core, fitness, host } = this.#deps
    if (!fitness.hasCaughtUp) return
    const { members } = core.raft
    const nonMembers = preferredLeaders.filter((id) => !members.includes(id)).join(', ')
    if (nonMembers !== '' && nonMembers !== this.#loggedNonMembers)
      host.report({
        level: 'warn',
        message: `--preferred-leaders names ${nonMembers}, but the members are ${members.join(', ')}. Correct the list, unless a member is about to be added`,
      })
    this.#loggedNonMembers = nonMembers
  }

  #warnOfOtherLists(statuses: Statuses): void {
    const own = this.#deps.preferredLeaders.join()
    const differences = [...statuses].flatMap(([member, status]) => {
      const list = idsOf(status).join()
      return list === own ? [] : [`${member} has ${list === '' ? 'none' : list}`]
    })
    if (differences.length === 0) return
    this.#deps.host.report({
      level: 'warn',
      message: `--preferred-leaders is ${own} on this node, but ${differences.join(' and ')}. Give all nodes the same list, because each leader follows its own`,
    })
  }
}

function countAttempt(member: PreferredMember, term: number): void {
  member.attempts += 1
  member.attemptTerm = term
}

function waitMsOf({ attempts }: PreferredMember): number {
  return waitsMs[attempts] ?? waitMaxMs
}

function isDue(member: PreferredMember): boolean {
  return member.fitMs >= waitMsOf(member)
}

function idsOf({ preferredLeaders }: DetailedStatus): readonly NodeId[] {
  return preferredLeaders.map(({ member }) => member)
}

/** Whether a member has reported a list without itself. */
function declines(member: NodeId, statuses: Statuses): boolean {
  const status = statuses.get(member)
  return status !== undefined && !idsOf(status).includes(member)
}
