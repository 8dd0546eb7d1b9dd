// The one measure of a node's health (DESIGN 3). Twice a second, a node samples the delays of its disk, its CPU and its
// links, and reports them to the other members. Every verdict compares the node with a quorum, so a cluster whose
// nodes are equally slow keeps its leader and stays ready. Durations are counted in samples, so that one long pause of
// the process does not look like a lasting fault.
import type { SlownessCause } from '../../base/enums.ts'
import type { NodeId } from '../../base/ids.ts'
import { stalledAfterMs } from '../../base/timeouts.ts'
import type { Delays, HealthReport } from '../../codec/health-frame.ts'
import { slowWriteMs } from '../../raft/election.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { Host, Timer } from '../host/host.ts'
import { runAfterBacklog } from '../host/stalls.ts'
import { DelayWindow, linkMsOf, sampleMs, slowMinMs } from './delays.ts'
import type { Excess, MemberHealth, Sample } from './delays.ts'
import { LastHandover } from './last-handover.ts'
import { LoopMeter } from './loop-meter.ts'

/** The timer that detects pauses. Any pause that slows cluster time makes it late by `slowMinMs`. */
const tickMs = 100
/**
 * Heartbeats usually cause a turn more often than `tickMs`, which proves that there was no pause. So the timer runs only
 * for this long after a longer gap, and a quiet node saves a tenth of its CPU time.
 */
const tickingMs = 3000
/**
 * A node is quiet if this much time has passed since its previous turn. It then takes a nearly due sample during the turn,
 * which saves a wakeup and sends the reports together with a heartbeat.
 */
const quietGapMs = 50
const reportValidMs = 3000
const stalledSamples = stalledAfterMs / sampleMs
/** A follower with a longer round trip to its leader would miss the timeouts of calls. */
const roundTripMaxMs = 1500
/** The delay from which a slow follower is unready. A distant region or a slower disk may be deliberate. */
const unreadyFromMs: Delays = { disk: slowWriteMs, cpu: slowMinMs, link: 1000 }
const unknownHealth: MemberHealth = {
  ...{ roundTripMs: Infinity, localMs: Infinity, delayMs: Infinity, lagMs: 0, canLead: false, relievedMs: 0 },
  delays: { disk: Infinity, cpu: Infinity, link: Infinity, local: Infinity },
}

export interface Slowness {
  readonly cause: SlownessCause
  /**
   * - `slow`: the node is clearly slower than a quorum. It hands over leadership.
   * - `unready`: it also fails `/readyz`, but still serves the clients that come.
   * - `stalled`: it does not keep up with its leader, so it also ends its waits and event streams.
   */
  readonly level: 'slow' | 'unready' | 'stalled'
  readonly reason: string
}

const causeTexts: Readonly<Record<SlownessCause, string>> = {
  disk: 'its disk is slow',
  cpu: 'it gets too little CPU time',
  link: 'its links to other members are slow or down',
}

function slownessOf(cause: SlownessCause, level: Slowness['level']): Slowness {
  const state = level === 'stalled' ? 'cannot keep up with the leader' : 'is slower than the others'
  return { cause, level, reason: `this node ${state}: ${causeTexts[cause]}` }
}

export interface HealthDeps {
  readonly self: NodeId
  readonly host: Host
  readonly core: Pick<RaftDriver, 'raft' | 'disk' | 'step'>
  readonly fitness: {
    readonly hasCaughtUp: boolean
    readonly canLead: boolean
    successor(): NodeId | null
    fasterSuccessor(excess: Excess): NodeId | null
  }
  isConnected(member: NodeId): boolean
  send(to: NodeId, report: HealthReport): void
  /** Called after every sample in which the node is stalled. */
  stalled(): void
  /** Called after every sample. */
  sampled(): void
}

export class Health {
  /** Null while the node is healthy. */
  slowness: Slowness | null = null
  /** What this node last reported to the other members. */
  reported: Pick<MemberHealth, 'delayMs' | 'relievedMs'> = unknownHealth
  readonly #deps: HealthDeps
  readonly #loop: LoopMeter
  readonly #window = new DelayWindow()
  readonly #lastHandover = new LastHandover()
  readonly #received = new Map<NodeId, { readonly report: HealthReport; readonly at: number }>()
  /** The members whose process has sent a report, however long ago. */
  readonly #reporters = new Set<NodeId>()
  /** The leader's commit index at each of the last samples, oldest first. */
  #leaderCommits: readonly number[] = []
  /** Consecutive samples without a usable link to the leader. */
  #unlinkedSamples = 0
  #timer: Timer | null = null
  #tickAt = Infinity
  #sampleAt = -Infinity
  #turnAt = -Infinity
  #ticksUntil = -Infinity

  constructor(deps: HealthDeps) {
    this.#deps = deps
    this.#loop = new LoopMeter(deps.host)
    this.#tickLater(deps.host.now())
  }

  /** Why a member is slow according to its own report; null if it is not, or has sent none. */
  causeOf(member: NodeId): SlownessCause | null {
    return (member === this.#deps.self ? this.slowness : this.#received.get(member)?.report)?.cause ?? null
  }

  of(member: NodeId): MemberHealth {
    const last = this.#received.get(member)
    if (last === undefined) return unknownHealth
    const { echo, delays } = last.report
    const roundTripMs = echo === null ? Infinity : last.at - echo
    const ms = last.report.delayMs ?? Infinity
    return { ...last.report, roundTripMs, delayMs: ms, delays: delays ?? unknownHealth.delays }
  }

  /** What to add to the timeout for a response from the members: the longest round trip to one of them, up to 1 s. */
  get allowanceMs(): number {
    const measured = [...this.#received.values()].map(({ report, at }) => at - (report.echo ?? at))
    return Math.min(Math.max(0, ...measured), unreadyFromMs.link)
  }

  /** The other members to which the round trip is unknown, or long enough to make a follower unready. */
  get slowLinks(): readonly NodeId[] {
    const { self, core } = this.#deps
    return core.raft.members.filter((member) => member !== self && this.of(member).roundTripMs >= unreadyFromMs.link)
  }

  receive(from: NodeId, report: HealthReport): void {
    this.#reporters.add(from)
    this.#received.set(from, { report, at: this.#deps.host.now() })
  }

  /** Forgets the report of a process that has ended, whose clock means nothing to its successor. */
  gone(member: NodeId): void {
    this.#reporters.delete(member)
    this.#received.delete(member)
  }

  turn(now: number): void {
    this.#loop.observe(now, this.#tickAt)
    const gapMs = now - this.#turnAt
    this.#turnAt = now
    if (this.#timer === null || this.#deps.core.raft.members.length === 1) return
    if (gapMs >= tickMs) this.#ticksUntil = now + tickingMs
    if (now < this.#ticksUntil) {
      if (this.#tickAt > now + tickMs) this.#tickLater(now)
    } else if (gapMs >= quietGapMs && this.#sampleAt < now + tickMs) {
      this.#planNextSample(now)
      this.#tickLater(now)
      this.#sample(now)
    }
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.slowness = null
  }

  #planNextSample(now: number): void {
    this.#sampleAt = Math.max(this.#sampleAt + sampleMs, now + tickMs)
  }

  #tickLater(now: number): void {
    const { host, core } = this.#deps
    const untilSampleMs = now < this.#ticksUntil ? 0 : this.#sampleAt - now
    const delayMs = core.raft.members.length > 1 ? Math.max(tickMs, untilSampleMs) : 2 * sampleMs
    this.#tickAt = now + delayMs
    this.#timer?.cancel()
    this.#timer = host.setTimer(delayMs, () => this.#tick())
  }

  #tick(): void {
    const { host } = this.#deps
    const now = host.now()
    const dueAt = this.#tickAt
    this.#loop.observe(now, dueAt)
    // A timer may fire up to a millisecond early.
    const isDue = now + 1 >= this.#sampleAt
    if (isDue) this.#planNextSample(now)
    this.#tickLater(now)
    if (!isDue) return
    // A sample needs the reports that arrived during a pause.
    runAfterBacklog(host, { dueAt, minMs: tickMs }, () => {
      if (this.#timer !== null) this.#sample(host.now())
    })
  }

  #sample(now: number): void {
    for (const [member, { at }] of this.#received) if (now - at > reportValidMs) this.#received.delete(member)
    const { self, core } = this.#deps
    const own = { ...unknownHealth, roundTripMs: 0, localMs: 0 }
    const sample = {
      ...this.#loop.sample(),
      diskMs: core.disk.recentWriteMs(2 * sampleMs),
      voters: core.raft.voters.map((voter) => (voter === self ? own : this.of(voter))),
      isLeader: core.raft.role.kind === 'leader',
    }
    this.#window.add(sample)
    this.#setSlowness(this.#checkProgress(sample) ?? this.#gradeExcess(sample))
    if (this.slowness?.level === 'stalled') this.#deps.stalled()
    this.#chooseSuccessor(now)
    this.#sendReports(now, sample)
    this.#deps.sampled()
  }

  /** A leader stays ready, because every call passes through it anyway. */
  #gradeExcess({ isLeader }: Sample): Slowness | null {
    if (this.#window.excess === null) return null
    const { cause, ms, isDispensable } = this.#window.excess
    return slownessOf(cause, ms >= unreadyFromMs[cause] && isDispensable && !isLeader ? 'unready' : 'slow')
  }

  /** Detects a follower that hears its leader, but cannot reach it or does not apply what a majority has committed. */
  #checkProgress({ diskMs, pausedMs, lagMs }: Sample): Slowness | null {
    const { role, appliedIndex } = this.#deps.core.raft
    // Catching up after the start may take long without any fault.
    if (role.kind === 'leader' || !this.#deps.fitness.hasCaughtUp) {
      this.#unlinkedSamples = 0
      return null
    }
    // Behind a congested link, a follower keeps losing and finding its leader. That is no progress.
    if (role.kind !== 'follower' || role.leader === null)
      return this.slowness?.level === 'stalled' ? this.slowness : null
    const linkMs = this.#reporters.has(role.leader) ? linkMsOf(this.of(role.leader), lagMs) : 0
    const isLinked = this.#deps.isConnected(role.leader) && linkMs < roundTripMaxMs
    this.#unlinkedSamples = isLinked ? 0 : this.#unlinkedSamples + 1
    const isBehind = appliedIndex < (this.#leaderCommits.at(-stalledSamples) ?? 0)
    this.#leaderCommits = [...this.#leaderCommits, role.leaderCommit].slice(-stalledSamples)
    if (this.#unlinkedSamples >= stalledSamples) return slownessOf('link', 'stalled')
    if (!isBehind) return null
    if (diskMs - lagMs >= Math.max(slowMinMs, pausedMs)) return slownessOf('disk', 'stalled')
    return slownessOf(lagMs >= slowMinMs ? 'cpu' : 'link', 'stalled')
  }

  #setSlowness(slowness: Slowness | null): void {
    const { host } = this.#deps
    const isChanged = slowness?.level !== this.slowness?.level
    this.slowness = slowness
    if (!isChanged) return
    if (slowness === null) host.report({ level: 'info', message: 'this node no longer counts as slow' })
    else
      host.report({
        level: 'warn',
        message: slowness.reason,
        details: { cause: slowness.cause, health: slowness.level },
      })
  }

  /** Tells the Raft core which voter should lead next, and whether to offer it leadership now. */
  #chooseSuccessor(now: number): void {
    const { core, host, fitness } = this.#deps
    const { role } = core.raft
    const { excess } = this.#window
    if (role.kind !== 'leader') return
    const faster = excess?.isCurrent === true ? fitness.fasterSuccessor(excess) : null
    if (excess !== null && faster !== null) {
      this.#lastHandover.offered(excess, now)
      if (!role.isSlow) host.report({ level: 'warn', message: `offering leadership to ${faster}, which is faster` })
    }
    core.step({
      kind: 'successorChosen',
      to: faster ?? fitness.successor(),
      isFaster: faster !== null,
      now: core.raft.now,
    })
  }

  #sendReports(now: number, { diskMs, pausedMs, lagMs, isLeader }: Sample): void {
    const { self, core, fitness } = this.#deps
    const { leaderOfTerm, members } = core.raft
    const { delays, delayMs } = this.#window.usual
    const relievedMs = this.#lastHandover.sample(
      isLeader || leaderOfTerm === null ? null : this.causeOf(leaderOfTerm),
      now,
    )
    const common = {
      sentAt: Math.round(now),
      lagMs: Math.round(lagMs),
      localMs: Math.round(Math.max(diskMs, pausedMs)),
      delayMs,
      cause: this.causeOf(self),
      canLead: fitness.canLead,
      relievedMs: this.slowness === null && delayMs !== null ? relievedMs : 0,
    }
    this.reported = { delayMs: delayMs ?? Infinity, relievedMs: common.relievedMs }
    for (const member of members) {
      if (member === self) continue
      const last = this.#received.get(member)
      const echo = last === undefined ? null : Math.round(last.report.sentAt + now - last.at)
      this.#deps.send(member, {
        kind: 'healthReport',
        echo,
        delays,
        ...common,
      })
    }
  }
}
