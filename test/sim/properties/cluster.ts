// The simulated cluster of a schedule, with its network and its clients. Time passes in ticks, and after each tick the clients
// react to their responses. Nothing acts from inside the simulator's event loop, so the recorded script repeats a run exactly.
import { assert } from '../../../src/base/assert.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { precondition } from '../../support/harness-error.ts'
import type { Machine } from '../machines/machine.ts'
import { boundFor, electionBoundMs, expiryBoundMs, recoveryBoundMs } from './checker.ts'
import { Client } from './client.ts'
import { hasSucceeded } from './history.ts'
import type { History, Period, Probe } from './history.ts'
import { Network } from './network.ts'
import { isPending, Recorder } from './recorder.ts'
import { clientNames, lockNames, waitMaxMs } from './schedule.ts'
import type { NodeSelector, Schedule } from './schedule.ts'

const defaultTickMs = 10
/** How long the healed and settled cluster may take for a read. */
const readBoundMs = 2500
/** The small snapshots of a schedule take a few round trips, so a transfer that lasts this long has stalled. */
const stalledTransferMs = 1000

export interface Election {
  /** The winner. */
  readonly node: NodeId
  readonly at: number
}

export class Cluster {
  readonly recorder: Recorder
  readonly network: Network
  readonly elections: Election[] = []
  /** The clients of the schedule and of the probes. */
  readonly #clients = new Map<string, Client>()
  readonly #probes: Probe[] = []
  readonly #silences: Period[] = []
  #areClientsSilent = false
  /** The last time at which no node was sending a snapshot. */
  #noTransferAt = 0
  #hasStalledSnapshot = false
  #healedAt = Infinity
  /** Called after every tick. */
  onTick: () => void = () => {}

  constructor(schedule: Schedule) {
    this.recorder = new Recorder(schedule)
    this.network = new Network(this.recorder)
    this.recorder.script.world.onNewLeader = ({ id }) => this.elections.push({ node: id, at: this.recorder.now })
    for (const [position, name] of clientNames.entries()) {
      const usesSessions = schedule.withSession.includes(name)
      const options = { usesSessions, prefersReads: position % 2 === 1, node: this.select(position) }
      this.#clients.set(name, new Client(name, this.recorder, options))
    }
  }

  get machines(): readonly Machine[] {
    return this.recorder.script.world.machines
  }

  get areClientsSilent(): boolean {
    return this.#areClientsSilent
  }

  get history(): History {
    const { calls, reads, now } = this.recorder
    return {
      calls,
      reads,
      now,
      partitions: this.network.partitions,
      probes: this.#probes,
      silences: this.#silences,
      hasStalledSnapshot: this.#hasStalledSnapshot,
      healedAt: this.#healedAt,
    }
  }

  client(name: string): Client {
    const client = this.#clients.get(name)
    precondition(client !== undefined, `there is no client ${name}`)
    return client
  }

  /** Picks one of the candidates. `leader` is the winner of the last election, even if it has stepped down since. */
  select(selector: NodeSelector, candidates = this.recorder.nodes): NodeId {
    const leader = this.elections.at(-1)?.node
    const byRole = { leader, formerLeader: this.elections.findLast(({ node }) => node !== leader)?.node ?? leader }
    const wanted = typeof selector === 'number' ? candidates[selector % candidates.length] : byRole[selector]
    const node = candidates.find((candidate) => candidate === wanted) ?? candidates[0]
    precondition(node !== undefined, 'there is a node to select')
    return node
  }

  /** Lets `ms` pass, or less if `isDone` returns true after a tick. Returns whether it did. */
  pass(ms: number, isDone: () => boolean = () => false, { tickMs = defaultTickMs } = {}): boolean {
    for (let leftMs = ms; leftMs > 0 && !isDone(); leftMs -= tickMs) {
      this.recorder.advance(Math.min(tickMs, leftMs))
      this.network.flap()
      this.#observeTransfers()
      if (!this.#areClientsSilent) for (const name of clientNames) this.client(name).act()
      for (const probe of this.#probes) this.#continueProbe(probe)
      this.onTick()
    }
    return isDone()
  }

  /** Ends all cuts, also those between the clients and the nodes. */
  heal(): void {
    this.network.heal()
    for (const name of clientNames) this.client(name).confine(this.recorder.nodes)
  }

  /** The running nodes in the majority of a clean split, if they are a quorum. Otherwise it is empty. */
  get runningMajority(): readonly NodeId[] {
    const nodes = this.network.majority.filter((node) => this.#isRunning(node))
    return nodes.length > this.machines.length / 2 ? nodes : []
  }

  /** The nodes of a whole network, or of a clean split's majority, if all of them run. Otherwise it is empty. */
  get healthySide(): readonly NodeId[] {
    const nodes = this.network.isWhole ? this.recorder.nodes : this.network.majority
    return nodes.every((node) => this.#isRunning(node)) ? nodes : []
  }

  /** Lets time pass until a new client has got an unused lock at each of these nodes. Returns whether all have. */
  probe(nodes: readonly NodeId[]): boolean {
    const probes = nodes.map((node) => this.#startProbe('majority', node, `unused${this.#probes.length + 1}`))
    return this.#awaitWithin(electionBoundMs, () => probes.every(({ hasHeldLock }) => hasHeldLock))
  }

  /** Silences the clients, and reads their locks before and after the time in which their leases must expire. */
  awaitExpiry(nodes: readonly NodeId[]): void {
    this.#areClientsSilent = true
    // A node's commands apply in order, so no renewal is under way once each node has served a probe.
    if (this.probe(nodes)) {
      const from = this.recorder.now
      this.#readLocks(nodes.slice(0, 1))
      this.pass(expiryBoundMs + defaultTickMs)
      this.#readLocks(nodes.slice(0, 1))
      // Cluster time stands still during an election, which L1 allows for.
      if (this.elections.every(({ at }) => at < from)) this.#silences.push({ from, until: this.recorder.now })
    }
    this.#areClientsSilent = false
  }

  /** Ends every fault, and waits for the recovery. `tell` receives a sentence for each stage. */
  recover(tell: (sentence: string) => void): void {
    tell('All faults end. The clients stop renewing, and release each lock that they have or get.')
    this.#endFaults()
    for (const client of this.#clients.values()) client.finish()
    const hasConverged = this.#awaitWithin(electionBoundMs, () => this.#hasConverged())
    assert(hasConverged, 'L3: the healed nodes did not follow one leader and catch up in time')
    tell('Every lock is read at every node. New clients then request the locks, and the reads are repeated.')
    const { calls, reads, nodes } = this.recorder
    this.#assertReadable()
    for (const [position, node] of nodes.entries())
      this.#startProbe('recovery', node, lockNames[position % lockNames.length] ?? 'a')
    const isQuiet = () =>
      [...this.#clients.values()].every(({ isIdle }) => isIdle) &&
      !calls.some(isPending) &&
      reads.every(({ tracked }) => tracked.token !== 'waiting')
    if (this.#awaitWithin(recoveryBoundMs, isQuiet)) this.#assertReadable()
  }

  /** Lets time pass until `isDone` returns true, or until the bound for this history has passed. */
  #awaitWithin(usualMs: number, isDone: () => boolean): boolean {
    if (this.pass(usualMs + defaultTickMs, isDone)) return true
    return this.pass(boundFor(this.history, usualMs) - usualMs, isDone)
  }

  #observeTransfers(): void {
    const { now, nodes } = this.recorder
    const senders = this.machines.flatMap(({ node }) => node?.replica?.compaction.sender ?? [])
    const isSending = senders.some((sender) => nodes.some((to) => sender.checkpointFor(to) !== null))
    if (!isSending) this.#noTransferAt = now
    if (now - this.#noTransferAt >= stalledTransferMs) this.#hasStalledSnapshot = true
  }

  #isRunning(node: NodeId): boolean {
    const { isUp, process } = this.recorder.script.world.machine(node)
    return isUp && process?.isPaused === false
  }

  #endFaults(): void {
    this.heal()
    for (const { id, isUp, process } of this.machines) {
      if (!isUp) this.recorder.start(id)
      else if (process?.isPaused === true) this.recorder.resume(id)
    }
    this.#healedAt = this.recorder.now
  }

  /** Whether all nodes follow one leader, and have applied the whole log. */
  #hasConverged(): boolean {
    const { leader, raftChecks } = this.recorder.script.world
    return this.machines.every(({ node }) => {
      const replica = node?.replica
      return leader !== null && replica?.leader === leader.id && replica.appliedIndex === raftChecks.lastCommitted
    })
  }

  #assertReadable(): void {
    const areServed = this.#readLocks(this.recorder.nodes)
    assert(areServed, `L3: the healed cluster did not serve a read within ${readBoundMs / 1000} s`)
  }

  /** Reads every lock at these nodes, for the checker to judge. Returns whether all reads succeeded in time. */
  #readLocks(nodes: readonly NodeId[]): boolean {
    const reads = nodes.flatMap((node) => lockNames.map((lock) => this.recorder.read(node, lock)))
    return this.pass(readBoundMs, () => reads.every(hasSucceeded))
  }

  #startProbe(of: Probe['of'], node: NodeId, lock: string): Client {
    const name = `probe${this.#probes.length + 1}`
    const client = new Client(name, this.recorder, { usesSessions: false, node })
    this.#clients.set(name, client)
    client.confine([node])
    const probe = { client: name, node, lock, of, startedAt: this.recorder.now }
    this.#probes.push(probe)
    this.#continueProbe(probe)
    return client
  }

  /** A probe needs a second request if its first grant expires before its node learns of it. */
  #continueProbe({ client: name, node, lock }: Probe): void {
    const client = this.client(name)
    client.act()
    if (client.isIdle && !client.hasHeldLock) client.acquire(lock, node, { waitMs: waitMaxMs, polls: true, holdMs: 0 })
  }
}
