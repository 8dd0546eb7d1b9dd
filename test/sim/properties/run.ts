// Runs a schedule on a simulated cluster, heals the cluster, and checks that it recovers: it has a leader, all members
// are up to date, every call gets a response, and a new client can get the lock through every node. Every effective
// step is recorded as a line of TypeScript, so a failure can be pasted into a scripted history.
import { assert, unreachable } from '../../../src/base/assert.ts'
import type { Machine } from '../machines/machine.ts'
import { Script } from '../world/script.ts'
import { ScheduleClients, waitMs } from './clients.ts'
import { beliefsOf, violationsIn } from './checker.ts'
import type { Call } from './checker.ts'
import type { Schedule, Step, NodeSelector } from './schedule.ts'

export interface ScheduleResult {
  readonly calls: readonly Call[]
  readonly leaders: number
  /** The number of grants that the schedule's clients received. */
  readonly grants: number
}

/** Thrown when a schedule violates a guarantee. */
export class ScheduleFailed extends Error {
  override readonly name = 'ScheduleFailed'
  /** The schedule as TypeScript for a scripted history. */
  readonly script: string

  constructor(reason: string, script: string, cause: unknown) {
    super(reason, { cause })
    this.script = script
  }
}

/** Runs the schedule and checks its history. */
export function runSchedule(schedule: Schedule): ScheduleResult {
  const runner = new ScheduleRunner(schedule)
  try {
    return runner.play()
  } catch (cause) {
    const reason = cause instanceof Error ? (cause.message.split('\n')[0] ?? '') : String(cause)
    throw new ScheduleFailed(reason, [...runner.lines, `// ${reason}`].join('\n'), cause)
  }
}

class ScheduleRunner {
  readonly lines: string[] = []
  readonly #schedule: Schedule
  readonly #script: Script
  readonly #clients: ScheduleClients

  constructor(schedule: Schedule) {
    this.#schedule = schedule
    this.#script = new Script({ members: schedule.members })
    this.#clients = new ScheduleClients(this.#script, (line) => this.lines.push(line))
  }

  play(): ScheduleResult {
    const script = this.#script
    const { members, withSession, steps } = this.#schedule
    this.lines.push(`const script = new Script(${members === 3 ? '' : '{ members: 5 }'}).bootstrap()`)
    this.lines.push(`const [${script.world.machines.map(({ id }) => id).join(', ')}] = script.world.machines`)
    script.bootstrap()
    for (const name of withSession) this.#clients.openSession(name)
    for (const step of steps) this.#step(step)
    this.#heal()
    this.#checkHistory()
    this.#acquireAtEveryNode()
    this.#checkHistory()
    const { calls } = this.#clients
    const grants = new Set(beliefsOf(calls).map(({ token }) => token))
    return {
      calls,
      leaders: script.world.raftChecks.leaders.size,
      grants: grants.size,
    }
  }

  // ---- steps

  /** Executes a step, unless it does not apply in the current state. */
  #step(step: Step): void {
    switch (step.kind) {
      case 'pass':
        return this.#advance(step.ms)
      case 'isolate':
      case 'cutLink':
      case 'cutOneWay':
      case 'reset':
      case 'heal':
        return this.#network(step)
      case 'crash':
      case 'restart':
      case 'pause':
        return this.#machine(step)
      case 'read':
      case 'ask':
      case 'retry':
      case 'release':
      case 'renew':
      case 'hangUp':
      case 'giveUp':
        return this.#client(step)
      default:
        return unreachable(step)
    }
  }

  #advance(ms: number): void {
    this.lines.push(`script.advance(${ms})`)
    this.#script.advance(ms)
  }

  #network(step: Extract<Step, { kind: 'isolate' | 'cutLink' | 'cutOneWay' | 'reset' | 'heal' }>): void {
    const script = this.#script
    const { network } = script.world
    if (step.kind === 'heal') {
      this.lines.push('script.heal()')
      return script.heal()
    }
    if (step.kind === 'isolate') {
      const at = this.#at(step.at)
      if (at === null) return
      this.lines.push(`script.isolate(${at.id})`)
      return script.isolate(at)
    }
    const [from, to] = [this.#at(step.from), this.#at(step.to)]
    if (from === null || to === null || from === to) return
    if (step.kind === 'cutLink') {
      this.lines.push(`script.isolate(${from.id}, [${to.id}])`)
      script.isolate(from, [to])
    } else if (step.kind === 'cutOneWay') {
      this.lines.push(`script.world.network.cut(${from.id}.id, ${to.id}.id)`)
      network.cut(from.id, to.id)
    } else {
      this.lines.push(`script.world.network.reset(${from.id}.id, ${to.id}.id)`)
      network.reset(from.id, to.id)
    }
  }

  #machine(step: Extract<Step, { kind: 'crash' | 'restart' | 'pause' }>): void {
    const at = this.#at(step.at)
    // Only a running machine can crash or freeze, and only a stopped one can start.
    if (at === null || at.isUp === (step.kind === 'restart')) return
    if (step.kind === 'crash') {
      this.lines.push(`${at.id}.crash(${step.dark})`)
      at.crash(step.dark)
    } else if (step.kind === 'restart') {
      this.lines.push(`${at.id}.start()`)
      at.start()
    } else {
      this.lines.push(`${at.id}.process?.pauseUntil(script.now + ${step.ms})`)
      at.process?.pauseUntil(this.#script.now + step.ms)
    }
  }

  #client(step: Extract<Step, { kind: 'read' | 'ask' | 'retry' | 'release' | 'renew' | 'hangUp' | 'giveUp' }>): void {
    const clients = this.#clients
    if (step.kind === 'hangUp') return clients.hangUp(step.client)
    if (step.kind === 'giveUp') return clients.giveUp(step.client)
    const at = this.#at(step.at)
    if (at?.isUp !== true) return
    if (step.kind === 'read') clients.read(at)
    else if (step.kind === 'ask') clients.ask(step.client, at)
    else if (step.kind === 'retry') clients.retry(step.client, at)
    else if (step.kind === 'release') clients.release(step.client, at)
    else clients.renew(step.client, at)
  }

  // ---- recovery

  /** Undoes every fault. A moment later there must be a leader, and all others must be up to date. */
  #heal(): void {
    const { world } = this.#script
    this.lines.push('script.heal()')
    world.network.healAll()
    for (const machine of world.machines) {
      if (machine.process?.isPaused === true) {
        this.lines.push(`${machine.id}.process?.resume()`)
        machine.process.resume()
      }
      if (!machine.isUp) {
        this.lines.push(`${machine.id}.start()`)
        machine.start()
      }
    }
    const converged = () =>
      world.leader !== null &&
      world.machines.every(({ node }) => {
        const replica = node?.replica
        return replica?.leader === world.leader?.id && replica?.appliedIndex === world.raftChecks.lastCommitted
      })
    this.lines.push("script.until(() => script.isSettled, 'healed')")
    this.#script.until(converged, 'L3: the healed cluster has a leader, and all follow', 10_000)
    this.#readAll()
  }

  /** S3: reads the holder at every node. The checker then requires it to be the client that relies on the lock. */
  #readAll(): void {
    const { machines } = this.#script.world
    for (const machine of machines) this.#clients.read(machine)
    this.#advance(2500)
    const asked = this.#clients.calls.slice(-machines.length)
    const answered = asked.every(
      ({ kind, tracked }) => kind === 'read' && tracked.token !== 'failed' && tracked.repliedAt < Infinity,
    )
    assert(answered, 'L3: reads are answered within 2.5 s')
  }

  /** L1, L3: once every holder has released the lock or expired, a new client must get it through every node. */
  #acquireAtEveryNode(): void {
    const script = this.#script
    const { machines } = script.world
    this.#clients.releaseAll(script.leader)
    // Nothing is renewed any more, so waiting calls time out, or are granted and then expire.
    this.#advance(waitMs + 7000)
    const [silent] = this.#clients.unanswered
    assert(silent === undefined, () => `L3: a call to ${silent?.kind} was never answered`)
    for (const machine of machines) {
      this.lines.push(`script.release(${machine.id}, script.hold(${machine.id}, { ttlMs: 600_000 }))`)
      const granted = script.hold(machine, { ttlMs: 600_000 })
      const others = [...script.world.lockChecks.lifetimes.grants.keys()]
      assert(
        others.every((token) => token <= granted.token),
        () => `S2: token ${granted.token} is not the greatest`,
      )
      const reply = script.release(machine, granted)
      assert(reply.kind === 'outcome' && reply.result.kind === 'released', () => `L1: ${machine.id} does not release`)
    }
    this.#readAll()
  }

  #checkHistory(): void {
    const [violation] = violationsIn(this.#clients.calls)
    assert(violation === undefined, violation ?? '')
  }

  #at(where: NodeSelector): Machine | null {
    const { machines, leader } = this.#script.world
    return where === 'leader' ? leader : (machines[where % machines.length] ?? null)
  }
}
