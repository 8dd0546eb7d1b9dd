// Logs conditions that develop over time: quorum loss and recovery, peers that cannot reach this node, and a slow disk.
import type { NodeId } from '../../base/ids.ts'
import { slowWriteMs } from '../../raft/election.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { Host } from '../host/host.ts'
import type { Peers } from '../links/peers.ts'
import type { Roster } from '../membership/roster.ts'

/**
 * Election timeouts without a leader before an outage is logged. This outlasts a split vote and the timeout of dead
 * links.
 */
const electionTimeouts = 3
const slowReportEveryMs = 60_000

export interface OutageLoggerDeps {
  readonly host: Host
  readonly core: RaftDriver
  leader(): NodeId | null
  readonly peers: Pick<Peers, 'isConnected' | 'isCalledBy'>
  readonly roster: Pick<Roster, 'givenAddress'>
}

export class OutageLogger {
  readonly #deps: OutageLoggerDeps
  #leaderlessSince: number | null = null
  #isReported = false
  #slowReportedAt = -Infinity

  constructor(deps: OutageLoggerDeps) {
    this.#deps = deps
  }

  turn(now: number): void {
    const leader = this.#deps.leader()
    if (leader === null) this.#withoutLeader(now)
    else this.#withLeader(leader, now)
    this.#watchDisk(now)
  }

  #withoutLeader(now: number): void {
    const { host, core, peers, roster } = this.#deps
    const { self, voters, options } = core.raft
    this.#leaderlessSince ??= now
    if (this.#isReported || now - this.#leaderlessSince < electionTimeouts * options.electionTimeoutMaxMs) return
    this.#isReported = true
    const others = voters.filter((member) => member !== self)
    const unreachable = others.filter((member) => !peers.isConnected(member))
    const notDialing = others.filter((member) => peers.isConnected(member) && !peers.isCalledBy(member))
    const details = { voters: voters.join(), unreachable: unreachable.join() }
    const report = (why: string, advice = ''): void =>
      host.report({ level: 'error', message: `${why}: this node cannot grant or renew locks${advice}`, details })
    if (unreachable.length * 2 >= voters.length) return report('quorum lost')
    if (notDialing.length === 0) return report('no leader is known')
    report(
      `some voters are reachable, but cannot connect to this node (${notDialing.join(', ')})`,
      `. If its peer address has changed, run: holdfast members move ${self} ${roster.givenAddress ?? ''}`,
    )
  }

  #withLeader(leader: NodeId, now: number): void {
    if (this.#isReported) {
      const details = { leader, outageMs: Math.round(now - (this.#leaderlessSince ?? now)) }
      this.#deps.host.report({ level: 'warn', message: 'quorum restored', details })
    }
    this.#leaderlessSince = null
    this.#isReported = false
  }

  #watchDisk(now: number): void {
    const { host, core } = this.#deps
    const { underWayMs } = core.disk
    if (underWayMs < slowWriteMs || now - this.#slowReportedAt < slowReportEveryMs) return
    this.#slowReportedAt = now
    host.report({
      level: 'warn',
      message: 'the disk is slow: a log write has not completed yet',
      details: { afterMs: Math.round(underWayMs) },
    })
  }
}
