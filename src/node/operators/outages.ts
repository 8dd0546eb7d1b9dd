// Says in the log what no single event tells: that this node has lost the majority, that it has it again, and that its
// disk is slow.
import type { NodeId } from '../../ids.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { Host } from '../host/host.ts'

/** An election with a split vote is no outage, and by then the links to silent members have been given up. */
const electionTimeouts = 3
const slowWriteMs = 400
const slowReportEveryMs = 60_000

export interface OutagesParts {
  readonly host: Host
  readonly core: RaftDriver
  leader(): NodeId | null
  isConnected(member: NodeId): boolean
}

export class Outages {
  readonly #parts: OutagesParts
  #leaderlessSince: number | null = null
  #isReported = false
  #slowReportedAt = -Infinity

  constructor(parts: OutagesParts) {
    this.#parts = parts
  }

  turn(now: number): void {
    const leader = this.#parts.leader()
    if (leader === null) this.#withoutLeader(now)
    else this.#withLeader(leader, now)
    this.#watchDisk(now)
  }

  #withoutLeader(now: number): void {
    const { self, voters, options } = this.#parts.core.raft
    this.#leaderlessSince ??= now
    if (this.#isReported || now - this.#leaderlessSince < electionTimeouts * options.electionTimeoutMaxMs) return
    this.#isReported = true
    const unreachable = voters.filter((member) => member !== self && !this.#parts.isConnected(member))
    const why = unreachable.length * 2 >= voters.length ? 'the majority is lost' : 'no leader has a majority'
    this.#parts.host.report({
      level: 'error',
      message: `${why}: nothing is granted or renewed at this node`,
      details: { voters: voters.join(), unreachable: unreachable.join() },
    })
  }

  #withLeader(leader: NodeId, now: number): void {
    if (this.#isReported) {
      const details = { leader, outageMs: Math.round(now - (this.#leaderlessSince ?? now)) }
      this.#parts.host.report({ level: 'warn', message: 'the majority is back', details })
    }
    this.#leaderlessSince = null
    this.#isReported = false
  }

  #watchDisk(now: number): void {
    const { host, core } = this.#parts
    const { underWayMs } = core.disk
    if (underWayMs < slowWriteMs || now - this.#slowReportedAt < slowReportEveryMs) return
    this.#slowReportedAt = now
    host.report({
      level: 'warn',
      message: 'the disk is slow: a write to the log is not complete yet',
      details: { afterMs: Math.round(underWayMs) },
    })
  }
}
