// The simulated cluster of a schedule, with its network and its clients. Time passes in ticks, and after each tick the clients
// react to their responses. Nothing acts from inside the simulator's event loop, so the recorded script repeats a run exactly.
import type { NodeId } from '../../../../src/base/ids.ts'
import { precondition } from '../../../support/harness-error.ts'
import { Client } from './client.ts'
import type { History, Period, ViewComparison } from './history.ts'
import { Network } from './network.ts'
import { Nodes } from './nodes.ts'
import { Probes } from './probes.ts'
import { Recorder } from './recorder.ts'
import { clientNames } from './schedule.ts'
import type { ClientName, NodeSelector, Schedule } from './schedule.ts'
import { Viewer } from './viewer.ts'

export const usualTickMs = 10

const eagerCompaction = { entries: 2, tailBytes: 0 }
const longTail = { tailBytes: 1_000_000 }
/** A leader with a quorum needs less time than this for three checkpoints, even on a slow disk. */
const trimMaxMs = 600

export class Cluster {
  readonly recorder: Recorder
  readonly network: Network
  readonly nodes: Nodes
  readonly clients: readonly Client[]
  readonly probes: Probes
  readonly viewer: Viewer
  readonly silences: Period[] = []
  readonly comparisons: ViewComparison[] = []
  /** While this is true, only the probes and the viewer act. */
  areClientsSilent = false
  #healedAt = Infinity
  /** Called after every tick. */
  onTick: () => void = () => {}

  constructor(schedule: Schedule, options: { isClientsOnly: boolean }) {
    this.recorder = new Recorder(schedule, options)
    this.network = new Network(this.recorder)
    this.nodes = new Nodes(this.recorder.script.world)
    this.probes = new Probes(this.recorder)
    this.viewer = new Viewer(this.recorder, schedule)
    this.clients = clientNames.map((name, position) => {
      const usesSessions = schedule.withSession.includes(name)
      const node = this.select(position)
      return new Client(name, this.recorder, { usesSessions, prefersReads: position % 2 === 1, node })
    })
  }

  get history(): History {
    const { calls, reads, now } = this.recorder
    return {
      calls,
      reads,
      now,
      partitions: this.network.partitions,
      probes: this.probes.started,
      removals: this.viewer.removals,
      comparisons: this.comparisons,
      silences: this.silences,
      hasStalledSnapshot: this.nodes.hasStalledSnapshot,
      healedAt: this.#healedAt,
    }
  }

  client(name: ClientName): Client {
    const client = this.clients.find((each) => each.name === name)
    precondition(client !== undefined, () => `there is no client ${name}`)
    return client
  }

  /** Picks one of the candidates. `leader` is the winner of the last election, even if it has stepped down since. */
  select(selector: NodeSelector, candidates = this.recorder.nodes): NodeId {
    const { elections, campaigns, snapshots } = this.nodes
    const leader = elections.at(-1)?.node
    const byRole = {
      leader,
      formerLeader: elections.findLast(({ node }) => node !== leader)?.node ?? leader,
      candidate: campaigns.at(-1)?.node,
      snapshotReceiver: snapshots.at(-1)?.node,
    }
    const wanted = typeof selector === 'number' ? candidates[selector % candidates.length] : byRole[selector]
    const node = candidates.find((candidate) => candidate === wanted) ?? candidates[0]
    precondition(node !== undefined, 'there is a node to select')
    return node
  }

  /** The running nodes in the majority of a clean split, if they are a quorum. Otherwise it is empty. */
  get runningMajority(): readonly NodeId[] {
    const running = this.network.majority.filter((node) => this.nodes.isRunning(node))
    return running.length > this.recorder.nodes.length / 2 ? running : []
  }

  /** The nodes of a whole network, or of a clean split's majority, if all of them run. Otherwise it is empty. */
  get healthySide(): readonly NodeId[] {
    const side = this.network.isWhole ? this.recorder.nodes : this.network.majority
    return side.every((node) => this.nodes.isRunning(node)) ? side : []
  }

  /** Lets `ms` pass, or less if `isDone` returns true after a tick. Returns whether it did. */
  async pass(ms: number, isDone: () => boolean = () => false, { tickMs = usualTickMs } = {}): Promise<boolean> {
    for (let leftMs = ms; leftMs > 0 && !isDone(); leftMs -= tickMs) {
      this.recorder.advance(Math.min(tickMs, leftMs))
      this.network.flap()
      this.nodes.observe()
      if (!this.areClientsSilent) for (const client of this.clients) client.act()
      this.probes.act()
      if (this.viewer.isDue) await this.viewer.act()
      this.onTick()
    }
    return isDone()
  }

  /** Fills the leader's log until it has trimmed entries that these nodes lack. The other nodes trim nothing meanwhile. */
  async trimLogPast(laggards: readonly NodeId[], leader: NodeId): Promise<void> {
    const { recorder, nodes } = this
    const isTrimmed = () => laggards.every((node) => nodes.needsSnapshot(node, { from: leader }))
    for (const node of recorder.nodes) recorder.setCompaction(node, node === leader ? eagerCompaction : longTail)
    for (let passedMs = 0; passedMs < trimMaxMs && !isTrimmed(); passedMs += usualTickMs) {
      recorder.appendEntry(leader)
      await this.pass(usualTickMs)
    }
    for (const node of recorder.nodes) recorder.setCompaction(node, recorder.script.world.scenario.compaction)
  }

  /** Ends all cuts, also those between the clients and the nodes. */
  heal(): void {
    this.network.heal()
    for (const client of this.clients) client.confine(this.recorder.nodes)
  }

  /** Heals the network, and lets every node run. */
  endFaults(): void {
    const { recorder, nodes } = this
    this.heal()
    for (const node of nodes.stopped) recorder.start(node)
    for (const node of recorder.nodes) if (!nodes.isRunning(node)) recorder.resume(node)
    this.#healedAt = recorder.now
  }
}
