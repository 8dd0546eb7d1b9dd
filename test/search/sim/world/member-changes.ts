// Simulates operators who add, remove and move members, concurrently and through any node. They follow one rule: disks
// that have lost data stay a minority of the voters (data-loss.ts). A removed machine keeps its disk for a while, and
// then waits with an empty one to be added again.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { MemberRequest, MemberResult } from '../../../../src/node/operators/member-requests.ts'
import { committedConfiguration, memberIn } from '../../../../src/raft/configuration.ts'
import type { MembersChanged } from '../../../../src/raft/entry.ts'
import type { RaftState } from '../../../../src/raft/state.ts'
import type { Random } from '../../../support/random.ts'
import type { Machine } from '../machines/machine.ts'
import { addressOf } from '../machines/network.ts'
import type { SimProcess } from '../machines/process.ts'
import { initialMemberCount } from '../scenario/scenario.ts'
import type { OperatedWorld } from './operated-world.ts'
import type { Operator } from './operator.ts'

type WorldWithOperator = OperatedWorld & { readonly operator: Operator }

const rareEvents = {
  add: 'members added',
  promote: 'members promoted',
  remove: 'members removed',
  move: 'members moved',
} as const

export class MemberChanges {
  readonly #world: WorldWithOperator
  readonly #random: Random
  /** The membership according to the committed entries. */
  #members: readonly { readonly id: NodeId; readonly isLearner: boolean }[]
  /** Requests to remove a member that may still be carried out. */
  readonly #removals = new Set<MemberRequest>()
  readonly #removed = new Set<Machine>()
  /** Machines that may learn of a removal that no member has applied yet, or that was undone immediately. */
  readonly #mayLearnOfRemoval = new Set<Machine>()
  /** Requests without a response. A stalled process still executes them, however old they are. */
  readonly #unanswered = new Set<{ readonly by: SimProcess }>()
  #lastPort = 1
  /** Whether this class wipes removed machines and restarts moved ones. Scripted histories do that themselves. */
  #managesMachines = false

  constructor(world: WorldWithOperator) {
    this.#world = world
    this.#random = world.random.fork('member changes')
    this.#members = world.machines
      .slice(0, initialMemberCount(world.scenario))
      .map(({ id }) => ({ id, isLearner: false }))
  }

  get voters(): readonly NodeId[] {
    return this.#members.filter(({ isLearner }) => !isLearner).map(({ id }) => id)
  }

  /** The voters that have no pending removal. */
  get remainingVoters(): readonly NodeId[] {
    return this.voters.filter((id) => ![...this.#removals].some(({ member }) => member === id))
  }

  isMember(machine: Machine): boolean {
    return this.#members.some(({ id }) => id === machine.id)
  }

  /** Whether the machine was removed and still has its old disk. */
  hasRemovedDisk(machine: Machine): boolean {
    return this.#removed.has(machine)
  }

  /** Whether the machine may exit as removed. A removal that was undone justifies only one such exit. */
  mayEndAsRemoved(machine: Machine): boolean {
    return this.hasRemovedDisk(machine) || this.#mayLearnOfRemoval.delete(machine)
  }

  /** Asks some member to add a machine, or to move or remove `victim`. */
  change(victim: Machine, random: Random): void {
    const { machines, dataLosses } = this.#world
    this.#managesMachines = true
    const asked = this.#world.machine(random.pick(this.#members).id)
    const spares = machines.filter((machine) => !this.isMember(machine))
    const member = victim.id
    const isForced = random.chance(0.5)
    if (spares.length > 0 && random.chance(0.65)) return this.#add(asked, random.pick(spares), isForced)
    if (random.chance(0.25))
      return this.ask(asked, { kind: 'move', member, address: addressOf(member, ++this.#lastPort), isForced: true })
    const hurt = dataLosses.unrecovered.length
    if (hurt > 0 && hurt * 2 >= this.remainingVoters.filter((id) => id !== member).length) return
    const request: MemberRequest = { kind: 'remove', member, isForced }
    this.#removals.add(request)
    this.ask(asked, request, ({ kind }) => {
      if (kind !== 'unknown') this.#removals.delete(request)
    })
  }

  ask({ id, process, node }: Machine, request: MemberRequest, done: (result: MemberResult) => void = () => {}): void {
    const replica = node?.replica ?? null
    if (replica === null || process === null) return done({ kind: 'notLeader' })
    const call = { by: process }
    this.#unanswered.add(call)
    process.arrive(() =>
      replica.operators.changeMembers(request, (result) => {
        this.#unanswered.delete(call)
        this.#world.note(`operator: ${request.kind} ${request.member} at ${id}: ${JSON.stringify(result)}`)
        done(result)
      }),
    )
  }

  /** L3: once the faults are over, every machine can be made a voter. */
  addAllMachines(): void {
    const world = this.#world
    const { machines, timeline } = world
    const until = timeline.now + 120_000
    const isWhole = (): boolean =>
      this.voters.length === machines.length &&
      world.leader !== null &&
      ![...this.#unanswered].some(({ by }) => by.alive)
    // The cluster must stay complete for five seconds, because requests with an unknown outcome may still be executed.
    for (let wholeFor = 0; wholeFor < 5; wholeFor = isWhole() ? wholeFor + 1 : 0) {
      assert(
        timeline.now < until,
        () => `L3: only ${this.voters.join(', ')} became voters, and ${world.leader?.id ?? 'nobody'} leads`,
      )
      for (const machine of machines)
        if (!this.isMember(machine) && world.leader !== null) this.#add(world.leader, machine, false)
      world.run(timeline.now + 1000)
    }
  }

  /**
   * Tracks changes that a node has committed but not applied, since other nodes can learn of them while it still reads
   * older entries from disk.
   */
  afterTurn(raft: RaftState): void {
    const { operator, raftChecks } = this.#world
    if (raft.commitIndex <= raftChecks.lastCommitted) return
    const members = committedConfiguration(raft)
    for (const { diskId } of members) operator.submittedDisks.add(diskId)
    for (const { id } of this.#members)
      if (memberIn(members, id) === null) this.#mayLearnOfRemoval.add(this.#world.machine(id))
  }

  committed({ change, member, configuration }: MembersChanged): void {
    const { timeline, operator, machines } = this.#world
    const machine = this.#world.machine(member)
    const named = configuration.find(({ id }) => id === member)
    this.#members = configuration
    this.#world.rareEvents.count(rareEvents[change])
    if (named !== undefined) operator.submittedDisks.add(named.diskId)
    // As docs/operations/membership.md warns, a sole initial member would bootstrap a second cluster after losing its disk.
    for (const each of machines) if (each.flags.members.length === 1) this.configureJoin(each)
    if (!this.#managesMachines) return
    const later = (act: () => void): void => timeline.after(this.#random.exponential(1500), act)
    if (change === 'move') {
      this.configureJoin(machine, named?.address ?? machine.address)
      later(() => this.#restartMoved(machine))
    }
    if (change !== 'remove') return
    for (const request of this.#removals) if (request.member === member) this.#removals.delete(request)
    this.#removed.add(machine)
    this.configureJoin(machine)
    later(() => {
      // A machine that was removed before it had joined can be added again without a wipe.
      if (!this.#removed.delete(machine)) return
      if (this.isMember(machine)) return void this.#mayLearnOfRemoval.add(machine)
      this.#mayLearnOfRemoval.delete(machine)
      operator.discardDisks(machine)
    })
  }

  /** Configures the machine to use `--join` and listen at `address` from its next start. */
  configureJoin(machine: Machine, address = machine.address): void {
    const { machines } = this.#world
    machine.flags = { members: [], addresses: new Map([[machine.id, address]]), join: [] }
    const join = machines.map((each) => each.address)
    for (const each of machines) if (each.flags.members.length === 0) each.flags = { ...each.flags, join }
  }

  /** Restarts the moved machine, and those waiting to be added, which may know only its old address. */
  #restartMoved(moved: Machine): void {
    for (const machine of this.#world.machines)
      if (machine === moved || machine.node?.bootstrapRecord === null) machine.stop()
  }

  #add(asked: Machine, { id, address }: Machine, isForced: boolean): void {
    // The disk of a removed machine is about to be discarded.
    if (this.#removed.has(this.#world.machine(id))) return
    this.ask(asked, { kind: 'add', member: id, address, isForced })
  }
}
