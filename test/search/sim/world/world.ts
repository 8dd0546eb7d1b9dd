// A world is one simulated cluster on virtual time: machines with real nodes, a network, clients, and the checks that
// observe them. It provides the operations on the cluster; faults/ decides when to use them.
import { asLockName, asNodeId } from '../../../../src/base/ids.ts'
import { asError, assert } from '../../../../src/base/assert.ts'
import { decodeFrame } from '../../../../src/codec/frame.ts'
import type { LinkFrame } from '../../../../src/codec/frame.ts'
import type { ClusterId, LockName, NodeId, SessionId, Token } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import type { Limits } from '../../../../src/lockfsm/state/state.ts'
import { backlogsOf } from '../../../modules/lockfsm/backlogs.ts'
import type { Failure, Report } from '../../../../src/node/host/host.ts'
import { firstCounters } from '../../../../src/node/membership/first-counters.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { LogBatch } from '../../../../src/storage/log-store.ts'
import { EventSchedule } from '../scenario/events.ts'
import type { Events } from '../scenario/events.ts'
import { BoundChecks } from '../checks/bounds.ts'
import { checkEpochs } from '../checks/command-order.ts'
import { CompactionChecks } from '../checks/compaction-checks.ts'
import { intruder } from '../checks/intruders.ts'
import { LockChecks } from '../checks/lock-checks.ts'
import { isSameBytes } from '../../../support/same-data.ts'
import { drawCheckFrequency } from '../checks/frequency.ts'
import { TimeChecks } from '../checks/time-checks.ts'
import { RaftChecks } from '../checks/raft-checks.ts'
import type { SharedClientState } from '../clients/caller.ts'
import { HistoryRecorder } from '../../linearizability/recorder.ts'
import { Client } from '../clients/client.ts'
import { Frontend } from '../machines/frontend.ts'
import { RareEventCounter } from '../coverage/rare-events.ts'
import { DataLosses } from './data-loss.ts'
import { Machine } from '../machines/machine.ts'
import { addressOf, SimNetwork } from '../machines/network.ts'
import { modeOf, MessageCounter } from '../coverage/message-cases.ts'
import { MemberChanges } from './member-changes.ts'
import { Operator } from './operator.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import { initialMemberCount } from '../scenario/scenario.ts'
import type { Scenario } from '../scenario/parameters.ts'
import { Timeline } from '../engine/timeline.ts'
import { Trace } from '../engine/trace.ts'
import { ReleasePicker } from '../machines/releases.ts'
import { CausalityChecks } from '../checks/causality.ts'
import { HarnessError, rethrowHarnessError } from '../../../support/harness-error.ts'

/** Small windows, so that nodes often read old entries back from disk. */
const raftOptions = { ...defaultRaftOptions, windowBytesMax: 4096, inflightMessagesMax: 8 }

/** `lock-operator` has no permission on all locks, so it cannot revoke a whole session. */
const sharedIdentities = {
  operator: { operate: ['*'] },
  'lock-operator': { operate: ['lock *'] },
  [intruder]: { hold: ['*'], limit: 0 },
}

/** Overrides for what the seed would draw. */
export interface WorldOverrides {
  /** The planned faults and client jobs; null draws them from the seed. */
  readonly events: Events | null
  /** Selects different random delays for frames, writes and turns. 0 gives the seed's own delays. */
  readonly noise: number
  /**
   * For a cluster that replaces a lost one: its backup, if any, and the wall clock of its machines. Others count from 1.
   */
  readonly restored?: { readonly backup: Restorable | null; readonly wallClock: () => number } | null
}

const drawn: WorldOverrides = { events: null, noise: 0 }

export class World {
  readonly scenario: Scenario
  /** Whether the checks observe the run. Otherwise they stay in their initial state. */
  readonly isChecked: boolean
  readonly timeline = new Timeline()
  readonly random: Random
  readonly #noise: Random
  readonly trace: Trace
  readonly schedule: EventSchedule
  readonly network: SimNetwork
  readonly machines: readonly Machine[]
  readonly #machineById: ReadonlyMap<NodeId, Machine>
  readonly frontend: Frontend
  readonly raftChecks: RaftChecks
  readonly lockChecks: LockChecks
  readonly #compactionChecks: CompactionChecks
  readonly #timeChecks: TimeChecks
  readonly #causality: CausalityChecks
  /** The operations of which a linearizable result was checked. */
  readonly checkedOperations = new Set<string>()
  readonly #boundChecks = new BoundChecks()
  readonly clients: readonly Client[]
  /** Whether most clients have an identity. */
  readonly hasIdentities: boolean
  readonly locks: readonly LockName[]
  /** The clients' calls and responses, for the linearizability check at the end. */
  readonly history = new HistoryRecorder(() => this.timeline.now)
  readonly clientState: SharedClientState = {
    ackedIndex: 0,
    operations: 0,
    grants: 0,
    tokens: new Map(),
    lastRequests: new Map(),
    lastSession: null,
    broken: new Set(),
    closing: false,
    dismissed: false,
  }
  /** Machines that lost a disk that the cluster might already know. They must be rejected permanently. */
  readonly wiped = new Set<NodeId>()
  readonly dataLosses: DataLosses
  readonly operator: Operator
  readonly memberChanges: MemberChanges
  readonly rareEvents = new RareEventCounter()
  readonly messageCounts = new MessageCounter()
  /** Members whose lock table was changed on purpose, which must be detected. */
  readonly tampered = new Set<NodeId>()
  /** The failures with which processes exited on their own. */
  readonly failures = new Map<NodeId, Failure>()
  faults = 0
  /** The virtual time at which faults stop; Infinity until that is known. */
  healedAt = Infinity
  #clusterId: ClusterId | null = null
  /** Called for every process that ends, and for every new leader. */
  onProcessEnd: (machine: Machine) => void = () => {}
  onNewLeader: (machine: Machine) => void = () => {}
  /** Called when a machine begins to receive a snapshot, and when it has adopted the lock table of the snapshot. */
  onSnapshot: (machine: Machine) => void = () => {}
  /** Called when a machine begins to write a membership change. */
  onChange: (machine: Machine) => void = () => {}
  /** Called for every entry when the first member has applied it. */
  onEntry: (entry: Entry) => void = () => {}
  onReport: (report: Report, machine: Machine) => void = () => {}
  /** Called in a run without checks, when an uncaught error ends the process of a node. */
  onUncaughtError: (node: NodeId, error: Error) => void = () => {}
  #latestLeaderTerm = 0
  #lastSent: { readonly bytes: Uint8Array; readonly frame: LinkFrame } | null = null

  constructor(
    seed: number | string,
    scenario: Scenario,
    log: (line: string) => void,
    overrides: WorldOverrides = drawn,
  ) {
    this.scenario = scenario
    this.isChecked = scenario.skipsChecks !== true
    this.random = createRandom(seed)
    this.#noise = overrides.noise === 0 ? this.random : this.random.fork(`noise ${overrides.noise}`)
    this.trace = new Trace(this.timeline, log)
    this.schedule = new EventSchedule(this.timeline, overrides.events)
    this.network = new SimNetwork({
      timeline: this.timeline,
      random: this.#noise.fork('network'),
      faults: scenario.network,
      observer: (from, to, bytes) => this.#sent(from, to, bytes),
    })
    this.machines = this.#createMachines(overrides.restored ?? null)
    this.#machineById = new Map(this.machines.map((machine) => [machine.id, machine]))
    this.memberChanges = new MemberChanges(this)
    this.dataLosses = new DataLosses(
      () => this.memberChanges.remainingVoters,
      this.wiped,
      (machine) => this.raftChecks.hasVoterDisk(machine),
    )
    this.operator = new Operator(this, scenario.restartMs)
    this.#causality = new CausalityChecks(this.machines.map(({ id }) => id))
    const frequency = drawCheckFrequency(this.random.fork('frequency'))
    this.lockChecks = new LockChecks({
      frequency,
      limits: limitsOf(this.scenario),
      isModeled: scenario.isModeled === true,
      now: () => this.timeline.now,
      random: this.random.fork('checks'),
    })
    this.lockChecks.runHistory.onEviction = ({ lock, name }) => {
      this.note(`run ${name} of ${lock} is evicted`)
      this.history.runs.evicted({ lock, run: name })
    }
    this.raftChecks = new RaftChecks(this.machines, (entry) => this.#committed(entry))
    this.#compactionChecks = new CompactionChecks({
      frequency,
      committedAt: (index) => this.raftChecks.committedAt(index),
      isCommittedBy: (term, index) => this.raftChecks.isCommittedBy(term, index),
      isTampered: ({ id }) => this.tampered.has(id),
    })
    this.#timeChecks = new TimeChecks(() => this.timeline.now, scenario.clocks === 'good')
    this.frontend = new Frontend({
      machines: this.machines,
      timeline: this.timeline,
      random: this.#noise.fork('frontend'),
      beginCall: (machine, operation) => this.#beginCall(machine, operation),
    })
    this.frontend.onResponse = (from, { kind, index = 0 }) => this.trace.response(from, kind, index)
    if (scenario.checksOperatorCalls === true) this.#checkOperatorCalls()
    this.hasIdentities = scenario.isModeled !== true && this.random.fork('identities').chance(0.4)
    for (const [name, permissions] of Object.entries(sharedIdentities))
      this.frontend.services.addIdentity(name, permissions)
    this.frontend.services.isFileFinal = (overrides.restored?.backup?.identities ?? null) !== null
    this.frontend.slowResponses = { chance: scenario.slowResponseChance, msMax: 10_000 }
    this.frontend.slowHangUps = { chance: scenario.slowHangUpChance, msMax: 10_000 }
    this.locks = Array.from({ length: scenario.locks }, (_, number) => asLockName(`lock ${number}`))
    this.clients = Array.from({ length: scenario.clients }, (_, number) => this.createClient(`client-${number}`))
  }

  machine(id: NodeId): Machine {
    const machine = this.#machineById.get(id)
    if (machine === undefined) throw new HarnessError(`no machine ${id}`)
    return machine
  }

  /** The machine whose node leads the latest term; null if there is none. */
  get leader(): Machine | null {
    let latest: Machine | null = null
    let term = -1
    for (const machine of this.machines) {
      const raft = machine.node?.replica?.core.raft
      if (raft?.role.kind !== 'leader' || raft.currentTerm <= term) continue
      latest = machine
      term = raft.currentTerm
    }
    return latest
  }

  /** The last entry that a member has applied. Without the checks, only the running members count. */
  get lastApplied(): number {
    if (this.isChecked) return this.lockChecks.index
    return Math.max(...this.machines.map(({ node }) => node?.replica?.appliedIndex ?? 0))
  }

  /** Lets virtual time pass up to `until`, or until `done` returns true. */
  run(until: number, done: () => boolean = () => false): boolean {
    while (!done()) if (!this.timeline.step(until)) return done()
    return true
  }

  note(text: string): void {
    this.trace.note(text)
  }

  createClient(name: string): Client {
    const random = this.random.fork(name)
    const clockRate = this.scenario.clocks === 'good' ? random.between(0.999, 1.001) : null
    const hasIdentity = this.hasIdentities && !this.frontend.services.isFileFinal && random.fork('identity').chance(0.8)
    // No client reaches this limit. It enables the client's share of the memory, which faults make scarce.
    if (hasIdentity) this.frontend.services.addIdentity(name, { hold: ['*'], limit: 100_000 })
    return new Client({
      name,
      identity: hasIdentity ? name : null,
      operator: hasIdentity ? random.fork('operator').pick(['operator', 'lock-operator']) : null,
      leaderTable: () => this.leader?.node?.replica?.table ?? null,
      timeline: this.timeline,
      schedule: this.schedule,
      random,
      frontend: this.frontend,
      checks: this.lockChecks,
      nodes: this.machines.map(({ id }) => id),
      locks: this.locks,
      style: this.scenario.style,
      clockRate,
      shared: this.clientState,
      history: this.history,
      trackGuarantee: (promise) => this.#trackGuarantee(promise, clockRate),
    })
  }

  /**
   * S5: checks that a grant or session lasts for its guaranteed time. Returns that time, or 0 if clock drift is
   * unbounded.
   */
  #trackGuarantee(
    promise: { token: Token | null; session: SessionId | null; sentAt: number; validForMs: number },
    clockRate: number | null,
  ): number {
    const { token, session, sentAt, validForMs } = promise
    const until = clockRate === null ? 0 : sentAt + validForMs / clockRate
    const check = () => this.lockChecks.guarantees.checkValidUntil({ token, session, until })
    check()
    if (token !== null) this.lockChecks.leases.relyOnGrant(token, until)
    if (session !== null) this.lockChecks.leases.relyOnSession(session, until)
    if (until > this.timeline.now) this.timeline.at(until, check)
    return until
  }

  /** S6: a result reflects every entry that was applied anywhere when its call arrived, and has evidence for that. */
  #beginCall(machine: Machine, operation: string): (index: number) => void {
    if (!this.isChecked) return () => {}
    const committed = this.lockChecks.index
    const checkEvidence = this.#causality.begin(machine.id, operation)
    const raft = machine.node?.replica?.core.raft
    if (raft?.role.kind === 'leader' && raft.currentTerm < this.#latestLeaderTerm)
      this.rareEvents.count('calls at a deposed leader')
    for (const each of this.machines) this.#noteVoters(each)
    return (index) => {
      assert(
        index >= committed,
        () => `S6: ${operation} reflects entry ${index}, but ${committed} was committed before`,
      )
      this.#noteVoters(machine)
      checkEvidence()
      this.checkedOperations.add(operation)
    }
  }

  #checkOperatorCalls(): void {
    this.frontend.services.usesEventLoops = true
    this.frontend.onRead = (node, request, arrival) => this.lockChecks.operatorCalls.read(node, request, arrival)
  }

  #noteVoters({ node }: Machine): void {
    const raft = node?.replica?.core.raft
    if (raft?.role.kind === 'leader') this.#causality.leads(raft.voters)
  }

  #createMachines(restored: WorldOverrides['restored']): readonly Machine[] {
    const { members, clocks, stallChance, stallMsMax, writeMs } = this.scenario
    const ids = Array.from({ length: members }, (_, number) => asNodeId(`n${number + 1}`))
    const initialMembers = ids.slice(0, initialMemberCount(this.scenario))
    const random = this.random.fork('programs')
    const faultsMs = restored === null ? this.scenario.faultsMs : 0
    const peerVersions = new ReleasePicker({ timeline: this.timeline, random, faultsMs })
    return ids.map((self) => {
      const random = this.#noise.fork(`machine ${self}`)
      const rate = clocks === 'good' ? random.between(0.999, 1.001) : random.between(0.5, 2)
      return new Machine({
        setup: {
          self,
          members: initialMembers.includes(self) ? initialMembers : [],
          addresses: new Map(
            (initialMembers.includes(self) ? initialMembers : [self]).map((id) => [id, addressOf(id)]),
          ),
          join: initialMembers.includes(self) ? [] : ids.map((id) => addressOf(id)),
          httpUrl: `http://${self}`,
          servesRedis: true,
          limits: limitsOf(this.scenario),
          diskLowBytes: 1,
          restored: restored?.backup ?? null,
          countsFromClock: restored !== null,
          compaction: this.scenario.compaction,
          raft: { ...raftOptions, appendBytesMax: this.scenario.appendBytesMax },
        },
        peerVersions,
        timeline: this.timeline,
        network: this.network,
        random,
        clock: { rate, offset: random.between(0, 1e7) },
        faults: { stallChance, stallMsMax },
        writeMs,
        wallClock: restored?.wallClock ?? null,
        events: {
          afterTurn: (machine) => this.#afterTurn(machine),
          writes: (machine, batch) => this.#writes(machine, batch),
          stateStored: (machine) => {
            this.rareEvents.count('checkpoints')
            if (this.isChecked) this.#compactionChecks.stored(machine)
          },
          ended: (machine, failure) => this.#ended(machine, failure),
          report: (machine, report) => this.#report(machine, report),
          threw: this.isChecked ? undefined : (error) => this.#threw(self, error),
        },
      })
    })
  }

  #committed(entry: Entry): void {
    const founding =
      this.machines.find(({ node }) => (node?.bootstrapRecord ?? null) !== null)?.node?.bootstrapRecord ?? null
    if (entry.index === 1 && founding !== null) this.lockChecks.setFirstCounters(firstCounters(founding))
    this.lockChecks.committed(entry)
    for (const kind of backlogsOf(this.lockChecks.state)) this.rareEvents.count(kind)
    this.#compactionChecks.applied(entry, this.lockChecks.state)
    if (entry.note?.kind === 'membersChanged') this.memberChanges.committed(entry.note)
    this.onEntry(entry)
  }

  #writes(machine: Machine, batch: LogBatch): void {
    this.trace.write(machine.id, batch)
    if (this.isChecked) {
      this.raftChecks.written(machine, batch)
      this.#compactionChecks.written(machine, batch)
    }
    this.rareEvents.written(batch)
    if (batch.entries.some(({ note }) => note?.kind === 'membersChanged')) this.onChange(machine)
  }

  /** Returns a function to call when the frame is read. */
  #sent(from: NodeId, to: NodeId, bytes: Uint8Array): () => void {
    this.trace.frame(from, to, bytes)
    if (!this.isChecked) return () => {}
    const frame = this.#decoded(bytes)
    const sender = this.machine(from)
    const receiver = this.machine(to)
    if (frame.kind === 'forward') {
      checkEpochs(frame, sender.node?.replica?.table)
      this.lockChecks.commandOrder.sent(frame)
      this.lockChecks.forwarding.sent(frame, sender.node?.replica?.table)
      if (sender.process !== null) this.lockChecks.operatorCalls.sent(frame, sender.process.now())
    }
    if (frame.kind === 'forwardRefused') this.lockChecks.forwarding.rejected(frame)
    if (frame.kind === 'hello' || frame.kind === 'welcome')
      this.raftChecks.promises.handshakeSent(sender, frame.from.epoch)
    this.#noteVoters(sender)
    const mergeClocks = this.#causality.sent(sender, to, frame)
    if (frame.kind !== 'raft') {
      return () => {
        mergeClocks()
        receiver.heard(from)
        if (frame.kind === 'forward' && receiver.node?.space.shortage)
          this.lockChecks.commandOrder.readWhileLowOnSpace(frame)
      }
    }
    this.raftChecks.sent(sender, to, frame)
    const { kind } = frame.message
    const senderMode = modeOf(sender, to)
    this.rareEvents.sent(sender, frame.message)
    return () => {
      mergeClocks()
      receiver.heard(from)
      this.rareEvents.received(receiver, frame.message)
      this.messageCounts.received(receiver, { from, kind, senderMode })
    }
  }

  /** A frame that goes to all peers is decoded only once. */
  #decoded(bytes: Uint8Array): LinkFrame {
    const lastSent = this.#lastSent
    if (lastSent !== null && isSameBytes(lastSent.bytes, bytes)) return lastSent.frame
    const frame = decodeFrame(bytes)
    this.#lastSent = { bytes, frame }
    return frame
  }

  #afterTurn(machine: Machine): void {
    this.trace.turn(machine.id)
    const replica = machine.node?.replica
    if (replica === null || replica === undefined) return
    if (this.isChecked) this.#checkTurn(machine, replica.core.raft)
    const { role, currentTerm } = replica.core.raft
    if (role.kind === 'leader' && currentTerm > this.#latestLeaderTerm) {
      this.#latestLeaderTerm = currentTerm
      this.onNewLeader(machine)
    }
    if (!this.isChecked || !replica.hasState || this.tampered.has(machine.id)) return
    this.lockChecks.replicas.compareAt(machine.id, replica.appliedIndex, replica.table)
  }

  #checkTurn(machine: Machine, raft: RaftState): void {
    this.raftChecks.afterTurn(machine)
    this.#timeChecks.afterTurn(machine, raft)
    this.#boundChecks.afterTurn(machine, raft)
    this.#checkMember(machine)
    this.#noteVoters(machine)
    this.memberChanges.afterTurn(raft)
  }

  /** H27: only members of the one cluster serve. A disk that starts empty later must not serve until it is accepted. */
  #checkMember({ id, node, disk }: Machine): void {
    assert(!this.wiped.has(id), () => `H27: ${id} serves with a disk that came too late`)
    const { clusterId = null, members = [] } = node?.bootstrapRecord ?? {}
    this.#clusterId ??= clusterId
    assert(
      clusterId === this.#clusterId,
      () => `H27: ${id} serves in cluster ${clusterId}, others in ${this.#clusterId}`,
    )
    const { meta } = disk.durable()
    const isInitialMember = members.some((member) => member.id === id && member.diskId === meta?.diskId)
    assert(
      isInitialMember || (meta !== null && this.operator.submittedDisks.has(meta.diskId)),
      () => `H27: ${id} serves with a disk that nobody accepted`,
    )
  }

  #threw(node: NodeId, error: unknown): void {
    rethrowHarnessError(error, `the process of ${node}`)
    this.onUncaughtError(node, asError(error))
  }

  #ended(machine: Machine, failure: Failure | null): void {
    if (this.isChecked) this.raftChecks.processEnded(machine)
    if (machine.process !== null) this.frontend.processEnded(machine.process)
    if (failure !== null) this.failures.set(machine.id, failure)
    this.onProcessEnd(machine)
    this.note(`${machine.id} ends${failure === null ? '' : `: ${failure.code}, ${failure.message}`}`)
  }

  #report(machine: Machine, report: Report): void {
    const { message, details } = report
    this.onReport(report, machine)
    if (message.includes('is already a member with a different disk')) this.operator.waitsWithNewDisk(machine)
    this.rareEvents.reported(report, machine.node?.replica?.pendingCommands ?? 0)
    if (message === 'installed a snapshot') {
      this.lockChecks.responses.hasInstalledSnapshot = true
      machine.snapshotsInstalled++
    }
    if (/^(receiving|installed) a snapshot/.test(message)) this.onSnapshot(machine)
    this.note(`${machine.id} ${message} ${details === undefined ? '' : JSON.stringify(details)}`)
  }
}

function limitsOf({ phaseWorkMax }: Scenario): Limits {
  return phaseWorkMax === undefined ? defaultLimits : { ...defaultLimits, phaseWorkMax }
}
