// Executes the steps of a schedule, and describes each in a sentence that names the nodes that it really concerned.
import { unreachable } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { outcomeOf } from '../world/script.ts'
import type { Client } from './client.ts'
import type { Cluster } from './cluster.ts'
import { hasSucceeded, resultOf } from './history.ts'
import type { Call } from './history.ts'
import { awaitExpiry, compareView, probeMajority } from './liveness.ts'
import { clientNames, waitMaxMs } from './schedule.ts'
import type { NodeEvent } from './nodes.ts'
import type {
  AcquireStep,
  ClientStep,
  MachineStep,
  NetworkStep,
  PartitionStep,
  RepeatStep,
  StallCampaignStep,
  Step,
} from './schedule.ts'
import { between, directions, groupInWords, layoutOf } from './shapes.ts'
import { listInWords, timedLine, timeInWords } from './words.ts'

export class StepRunner {
  readonly #cluster: Cluster
  /** A sentence also tells what came of its step, so it is composed when the run has ended. */
  readonly #narration: { readonly at: number; readonly compose: () => string }[] = []

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** One line for each step that has had an effect, with its virtual time. */
  get sentences(): readonly string[] {
    return this.#narration.map(({ at, compose }) => timedLine(at, compose()))
  }

  /** Skips a step that does not apply in the current state. */
  execute(step: Step): void | Promise<void> {
    switch (step.kind) {
      case 'pass':
        return this.#pass(step.ms)
      case 'awaitElection':
        return this.#awaitEvent(this.#cluster.nodes.elections, 'wins an election', step.ms)
      case 'awaitCampaign':
        return this.#awaitEvent(this.#cluster.nodes.campaigns, 'becomes a candidate', step.ms)
      case 'trimLog':
        return this.#trimLog(step.loadMs)
      case 'awaitSnapshot':
        return this.#awaitEvent(this.#cluster.nodes.snapshots, 'gets a snapshot', step.ms)
      case 'probeMajority':
        return this.#probeMajority()
      case 'silence':
        return this.#silence()
      case 'moveView':
        return this.#moveView(this.#cluster.select(step.at))
      case 'compareView':
        return this.#compareView()
      case 'partition':
        return this.#partition(step)
      case 'stallCampaign':
        return this.#stallCampaign(step)
      case 'centerOn':
        return this.#centerOn(this.#cluster.select(step.at))
      case 'isolate':
      case 'cutLink':
      case 'cutOneWay':
      case 'reset':
      case 'heal':
        return this.#changeLinks(step)
      case 'deliverHeld':
        return this.#deliverHeld()
      case 'crash':
      case 'restart':
      case 'pause':
        return this.#changeMachines(step)
      case 'read':
        return this.#read(step.lock, this.#cluster.select(step.at))
      case 'readEverywhere':
        return this.#readEverywhere(step.lock)
      case 'acquire':
        return this.#acquire(step)
      case 'repeat':
        return this.#actAsClient(step, (client, node) => client.repeat(step.call, node))
      case 'retry':
      case 'release':
      case 'renew':
      case 'hangUp':
      case 'giveUp':
      case 'closeSession':
      case 'reuseSession':
      case 'kill':
        return this.#actAsClient(step, (client, node) => client.perform(step.kind, step.lock, node))
      default:
        return unreachable(step)
    }
  }

  #tell(compose: () => string): void {
    this.#narration.push({ at: this.#cluster.recorder.now, compose })
  }

  async #pass(ms: number): Promise<void> {
    this.#tell(() => `${ms} ms pass.`)
    await this.#cluster.pass(ms)
  }

  /** Lets time pass until the list of events grows, but for at most `ms`. */
  async #awaitEvent(events: readonly NodeEvent[], eventInWords: string, ms: number): Promise<void> {
    const count = events.length
    const endsAt = this.#cluster.recorder.now + ms
    this.#tell(() => {
      const next = events[count]
      return next !== undefined && next.at <= endsAt
        ? `Time passes until ${next.node} ${eventInWords}.`
        : `${ms} ms pass.`
    })
    // Short ticks let the next steps meet a leader that has committed nothing yet, or a snapshot that is under way.
    await this.#cluster.pass(ms, () => events.length > count, { tickMs: 1 })
  }

  async #probeMajority(): Promise<void> {
    const nodes = this.#cluster.runningMajority
    if (nodes.length === 0) return
    this.#tell(
      () => `New clients request unused locks at ${groupInWords(nodes)}, and the split lasts until they have them.`,
    )
    await probeMajority(this.#cluster, nodes)
  }

  async #silence(): Promise<void> {
    const nodes = this.#cluster.healthySide
    if (nodes.length === 0) return
    this.#tell(
      () => `The clients stay silent for longer than the TTL. The locks are read at ${nodes[0]} before and after that.`,
    )
    await awaitExpiry(this.#cluster, nodes)
  }

  #moveView(node: NodeId): void {
    this.#tell(() => `The view loses its connection, and turns to ${node}.`)
    this.#cluster.viewer.moveTo(node)
  }

  async #compareView(): Promise<void> {
    const { network, nodes, viewer, healthySide } = this.#cluster
    if (!network.isWhole || healthySide.length === 0 || !nodes.haveConverged || !viewer.isSynced) return
    this.#tell(() => 'The view is compared with reads of all locks.')
    await compareView(this.#cluster)
  }

  #partition(step: PartitionStep): void {
    const cluster = this.#cluster
    const { nodes } = cluster.recorder
    const leader = cluster.select('leader')
    const layout = layoutOf(step, nodes, leader)
    cluster.network.partition(step.shape, layout)
    const confinedTo = new Map<readonly NodeId[], string[]>()
    for (const name of clientNames) {
      const client = cluster.client(name)
      const sideByRole = client.hasGrant ? 0 : 1
      const index = step.confined === 'holdersApart' ? sideByRole : step.confined[name]
      const side = index === undefined ? undefined : layout.sides[index % layout.sides.length]
      client.confine(side ?? nodes)
      if (side !== undefined) confinedTo.set(side, [...(confinedTo.get(side) ?? []), name])
    }
    const confinements = Array.from(confinedTo, ([side, names]) => confinementInWords(names, side))
    const sentences = [layout.sentence, `${leader} was the leader.`, ...confinements]
    this.#tell(() => sentences.join(' '))
  }

  #stallCampaign({ blocks, supporter }: StallCampaignStep): void {
    const cluster = this.#cluster
    const candidate = cluster.select('candidate')
    const others = cluster.recorder.nodes.filter((node) => node !== candidate)
    const reached = supporter === null || others.length < 4 ? null : cluster.select(supporter, others)
    const voters = others.filter((node) => node !== reached)
    const group = groupInWords(voters)
    const { cuts, sentence } = {
      requests: { cuts: directions([candidate], voters), sentence: `Nothing gets from ${candidate} to ${group}.` },
      votes: { cuts: directions(voters, [candidate]), sentence: `Nothing gets from ${group} to ${candidate}.` },
      both: { cuts: between([candidate], voters), sentence: `${candidate} is cut off from ${group}.` },
    }[blocks]
    this.#tell(() => sentence)
    cluster.network.cut(cuts)
  }

  #centerOn(center: NodeId): void {
    const others = this.#cluster.recorder.nodes.filter((node) => node !== center)
    this.#tell(() => `The nodes ${groupInWords(others)} are cut off from each other, but not from ${center}.`)
    this.#cluster.network.cut(directions(others, others))
  }

  async #trimLog(loadMs: number): Promise<void> {
    const cluster = this.#cluster
    const { recorder, network } = cluster
    const leader = cluster.select('leader')
    if (!cluster.runningMajority.includes(leader)) return
    const minority = recorder.nodes.filter((node) => !network.majority.includes(node))
    const loading = loadMs === 0 ? '' : ` The next snapshot there takes ${loadMs} ms to load.`
    this.#tell(() => `${leader} trims entries that are missing at ${groupInWords(minority)}.${loading}`)
    for (const node of minority) recorder.delayNextSnapshot(node, loadMs)
    await cluster.trimLogPast(minority, leader)
  }

  #changeLinks(step: Exclude<NetworkStep, { kind: 'partition' | 'stallCampaign' | 'centerOn' | 'deliverHeld' }>): void {
    const cluster = this.#cluster
    const { network, recorder } = cluster
    if (step.kind === 'heal') {
      const reset = step.isReset ? ', but the connections that were cut are reset' : ''
      if (!network.isWhole) this.#tell(() => `The network heals${reset}.`)
      if (step.isReset) network.resetCutLinks()
      return cluster.heal()
    }
    if (step.kind === 'isolate') {
      const node = cluster.select(step.at)
      this.#tell(() => `${node} is cut off from all other nodes.`)
      return network.cut(between([node], recorder.nodes))
    }
    const from = cluster.select(step.from)
    const to = cluster.select(step.to)
    if (from === to) return
    if (step.kind === 'cutLink') {
      this.#tell(() => `${from} and ${to} are cut off from each other.`)
      network.cut(between([from], [to]))
    } else if (step.kind === 'cutOneWay') {
      this.#tell(() => `Nothing gets from ${from} to ${to}.`)
      network.cut([[from, to]])
    } else {
      this.#tell(() => `The connections between ${from} and ${to} are reset.`)
      recorder.reset(from, to)
    }
  }

  #deliverHeld(): void {
    const frames = this.#cluster.network.deliverHeld()
    const ways = new Set(frames.map(({ sender, receiver }) => `from ${sender.node} to ${receiver.node}`))
    if (ways.size > 0) this.#tell(() => `The messages that cuts have held arrive ${listInWords([...ways])}.`)
  }

  #changeMachines(step: MachineStep): void {
    const { recorder } = this.#cluster
    const { stopped } = this.#cluster.nodes
    if (step.kind === 'restart') {
      if (stopped.length > 0)
        this.#tell(() => `${listInWords(stopped)} ${stopped.length > 1 ? 'start' : 'starts'} again.`)
      for (const node of stopped) recorder.start(node)
      return
    }
    const node = this.#cluster.select(step.at)
    if (stopped.includes(node)) return
    if (step.kind === 'crash') {
      this.#tell(() => `${node} ${step.isPowerLoss ? 'loses power' : 'is killed'}.`)
      recorder.crash(node, step.isPowerLoss)
    } else {
      this.#tell(() => `${node} freezes for ${step.ms} ms.`)
      recorder.pause(node, step.ms)
    }
  }

  #read(lock: string, node: NodeId): void {
    const read = this.#cluster.recorder.read(node, lock)
    this.#tell(() => {
      const { token, repliedAt } = read.tracked
      const shown = token === null ? 'no holder' : `token ${token}`
      const result = hasSucceeded(read) ? ` It shows ${shown} at ${timeInWords(repliedAt)}.` : ''
      return `A read of lock ${lock} is sent to ${node}.${result}`
    })
  }

  #readEverywhere(lock: string): void {
    const { recorder } = this.#cluster
    for (const node of recorder.nodes) recorder.read(node, lock)
    this.#tell(() => `A read of lock ${lock} is sent to every node.`)
  }

  #acquire({ client: name, lock, at, waitMs, polls, holdMs }: AcquireStep): void {
    const client = this.#cluster.client(name)
    const node = this.#cluster.select(at, client.reachable)
    const { isDuplicate, attempts } = client.acquire(lock, node, { waitMs, polls, holdMs })
    if (isDuplicate) return this.#tell(() => `Client ${name} sends its request for lock ${lock} again, to ${node}.`)
    const polling = polls ? '' : ' without polling'
    const waiting = waitMs === waitMaxMs ? polling : ` with a wait of ${waitMs} ms`
    const holding = holdMs === null ? '' : `, to hold it for ${holdMs} ms`
    this.#tell(() => `Client ${name} requests lock ${lock} at ${node}${waiting}${holding}.${outcomeInWords(attempts)}`)
  }

  /** If the step does not apply to its own client, the next client to which it applies takes it. */
  #actAsClient(
    { client: preferred, at }: ClientStep | RepeatStep,
    act: (client: Client, node: NodeId) => string | null,
  ): void {
    const first = clientNames.indexOf(preferred)
    for (const name of [...clientNames.slice(first), ...clientNames.slice(0, first)]) {
      const client = this.#cluster.client(name)
      const action = act(client, this.#cluster.select(at, client.reachable))
      if (action !== null) return this.#tell(() => `Client ${name} ${action}.`)
    }
  }
}

function confinementInWords(names: readonly string[], side: readonly NodeId[]): string {
  const subject = names.length > 1 ? `Clients ${listInWords(names)} reach` : `Client ${listInWords(names)} reaches`
  return `${subject} only ${groupInWords(side)}.`
}

function outcomeInWords(attempts: readonly Call[]): string {
  for (const attempt of attempts) {
    const result = resultOf(attempt)
    const at = timeInWords(attempt.tracked.repliedAt)
    if (result?.kind === 'granted') return ` It gets token ${result.token} from ${attempt.node} at ${at}.`
    if (result?.kind === 'rejected') return ` It gets ${outcomeOf(attempt.tracked)} at ${at}.`
  }
  return ''
}
