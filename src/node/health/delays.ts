// The rule by which a node is slow: one of its delays is clearly longer than the same delay of a quorum without it. As in
// TiKV, that must show in most samples of a window. As in CockroachDB, the delay must exceed both a floor and a multiple.
//
// A late event loop makes writes and round trips look longer than they are. So a node reports its delays as it measured
// them, and judges itself by what remains without the lag. Both errors are then in the node's favor.
import { slownessCauses } from '../../base/enums.ts'
import type { SlownessCause } from '../../base/enums.ts'
import type { Delays, HealthReport, UsualDelays } from '../../codec/health-frame.ts'
import { majority } from '../../raft/quorum.ts'

export const sampleMs = 500
/** Shorter delays are ordinary on shared machines. */
export const slowMinMs = 100
const slowFactor = 4
const windowSamples = 10
const sustainedSamples = 8

/** A member's latest report, and the round trip to it. A delay that is unknown is infinite. */
export interface MemberHealth extends Pick<HealthReport, 'lagMs' | 'localMs' | 'canLead' | 'relievedMs'> {
  readonly roundTripMs: number
  readonly delays: UsualDelays
  readonly delayMs: number
}

export interface Sample {
  readonly diskMs: number
  readonly pausedMs: number
  readonly lagMs: number
  /** All voters. This node has no round trip, and unknown delays. */
  readonly voters: readonly MemberHealth[]
  readonly isLeader: boolean
}

/** The delay by which a node is slow. */
export interface Excess {
  readonly cause: SlownessCause
  readonly ms: number
  /** Whether the latest sample still shows it. */
  readonly isCurrent: boolean
  /** Whether some quorum is clearly faster in every respect, and so does not need this node. */
  readonly isDispensable: boolean
}

export function isClearlySlower(ms: number, { than }: { readonly than: number }): boolean {
  return ms >= slowMinMs && ms >= slowFactor * than
}

/** The part of a round trip that the two event loops cannot account for. */
export function linkMsOf({ roundTripMs, lagMs }: MemberHealth, ownLagMs: number): number {
  return roundTripMs - lagMs - ownLagMs
}

function delaysOf(delayOf: (cause: SlownessCause) => number): Delays {
  return { disk: delayOf('disk'), cpu: delayOf('cpu'), link: delayOf('link') }
}

export class DelayWindow {
  /** Null unless this node is slow. */
  excess: Excess | null = null
  #measured: readonly UsualDelays[] = []
  /** For each sample, the delays that were clearly longer than a quorum's. The others are 0. */
  #excesses: readonly Delays[] = []

  /** The medians that this node reports. They are null while it hears from no quorum. */
  get usual(): Pick<HealthReport, 'delays' | 'delayMs'> {
    const median = (key: keyof UsualDelays): number => Math.round(reachedBy(this.#measured, key, windowSamples / 2))
    const delays = { ...delaysOf(median), local: median('local') }
    const delayMs = Math.max(delays.link, delays.local)
    return delayMs === Infinity ? { delays: null, delayMs: null } : { delays, delayMs }
  }

  add({ diskMs, pausedMs, lagMs, voters, isLeader }: Sample): void {
    const responseMs = ({ roundTripMs, localMs }: MemberHealth): number => roundTripMs + localMs
    const quorum = voters.toSorted((a, b) => responseMs(a) - responseMs(b)).slice(0, majority(voters.length))
    const ofQuorum = (delayOf: (voter: MemberHealth) => number): number => Math.max(0, ...quorum.map(delayOf))
    const link = ofQuorum(({ roundTripMs }) => roundTripMs)
    const local = Math.max(diskMs, pausedMs, ...quorum.map(({ localMs }) => localMs))
    const measured = { disk: diskMs, cpu: pausedMs, link, local }
    // A delay counts for as many samples as it lasted. Otherwise a node that is mostly paused, or has just returned, would
    // look faster than those that had to do without it.
    const length = Math.min(1 + Math.floor(Math.max(link, local) / sampleMs), windowSamples)
    this.#measured = [...this.#measured, ...Array.from({ length }, () => measured)].slice(-windowSamples)

    const ownLinkMs = link === Infinity ? 0 : ofQuorum((voter) => linkMsOf(voter, lagMs))
    this.#judge({ disk: diskMs - lagMs, cpu: pausedMs, link: ownLinkMs }, voters, isLeader)
  }

  /**
   * Compares each of this node's delays with the best that a quorum without it has shown. For example, its disk takes
   * 400 ms, and the two other voters report 5 and 60 ms for theirs:
   *
   * 1. Its own delays count as unknown, so the disks of a majority stay within 60 ms.
   * 2. The first voter also reports that no disk or CPU in its fastest quorum takes more than 20 ms. That is `provenMs`.
   * 3. `than` is the lower of the two. 400 ms is at least `slowMinMs` and four times 20 ms, so this sample has an excess.
   * 4. With an excess in eight of the last ten samples, the node is slow. It stays slow while five of them have one.
   * 5. It is also dispensable if some voter's quorum needs at most 100 ms for its disks, its CPUs and its links.
   */
  #judge(own: Delays, voters: readonly MemberHealth[], isLeader: boolean): void {
    // One voter's report proves how fast its quorum is, even if the other members cannot report to us. But a follower
    // with slow links may be part of that quorum, as in a star.
    const longestMs = voters.map(({ delayMs }) => delayMs)
    const quorumMs = (cause: SlownessCause): number =>
      cause === 'link' && !isLeader ? ofMajority(longestMs) : Math.min(...longestMs)
    const latest = delaysOf((cause) => {
      const localsMs = voters.map(({ delays }) => Math.max(delays.local, delays[cause]))
      const provenMs = cause === 'link' ? quorumMs(cause) : Math.min(...localsMs)
      const than = Math.min(ofMajority(voters.map(({ delays }) => delays[cause])), provenMs)
      return isClearlySlower(own[cause], { than }) ? own[cause] : 0
    })
    this.#excesses = [...this.#excesses, latest].slice(-windowSamples)
    // When all nodes slow down together, their medians follow within half a window, which is too soon for a verdict. A
    // verdict takes more evidence to reach than to keep, or it would flap.
    const samples = this.excess === null ? sustainedSamples : windowSamples / 2
    const sustained = delaysOf((cause) => reachedBy(this.#excesses, cause, samples))
    const cause = slownessCauses.reduce((worst, each) => (sustained[each] > sustained[worst] ? each : worst))
    const ms = sustained[cause]
    const isDispensable = isClearlySlower(ms, { than: quorumMs(cause) })
    this.excess = ms === 0 ? null : { cause, ms, isCurrent: latest[cause] > 0, isDispensable }
  }
}

/** The longest delay that `count` samples reach, or 0 if there are fewer. */
function reachedBy<Key extends string>(samples: readonly Record<Key, number>[], key: Key, count: number): number {
  return samples.map((sample) => sample[key]).sort((a, b) => b - a)[count - 1] ?? 0
}

/** The shortest delay that a majority stays within. */
function ofMajority(delaysMs: readonly number[]): number {
  return delaysMs.toSorted((a, b) => a - b)[majority(delaysMs.length) - 1] ?? Infinity
}
