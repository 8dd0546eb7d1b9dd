// Carries out everything that a schedule does to its simulated cluster, and records it twice: as a history for the checker,
// and as lines of TypeScript that repeat the run in a scripted test.
import { unreachable } from '../../../../src/base/assert.ts'
import { asLockName, asRequestId, asToken } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import type { CompactionOptions } from '../../../../src/node/checkpoints/compaction.ts'
import type { CallOptions, Exchange } from '../machines/frontend.ts'
import type { HeldFrame } from '../machines/link.ts'
import type { Scenario } from '../scenario/parameters.ts'
import { Script } from '../world/script.ts'
import type { TrackedCall } from '../world/script.ts'
import type { Call, Read, Request } from './history.ts'
import { conditions, ttlMs, usualNetwork } from './schedule.ts'
import type { Schedule } from './schedule.ts'

export class Recorder {
  readonly script: Script
  readonly nodes: readonly NodeId[]
  readonly calls: Call[] = []
  readonly reads: Read[] = []
  readonly #lines: string[] = []
  /** The time that has passed since the last line. */
  #unprintedMs = 0
  #streamCount = 0
  readonly #connections = new Map<Call, { readonly variable: string; readonly tracked: TrackedCall }>()

  constructor({ members, seed, conditions: names }: Schedule, { isClientsOnly }: { isClientsOnly: boolean }) {
    const scenario: Partial<Scenario> = { members, network: usualNetwork, ...(isClientsOnly && { skipsChecks: true }) }
    for (const name of names) Object.assign(scenario, conditions[name].scenario)
    this.script = new Script(scenario, `${seed}`)
    this.nodes = this.script.world.machines.map(({ id }) => id)
    this.#print(`const script = new Script(${JSON.stringify(scenario)}, '${seed}').bootstrap()`)
    this.#print(`const [${this.nodes.join(', ')}] = script.world.machines`)
  }

  get now(): number {
    return this.script.now
  }

  /** The run so far, as the body of a test in test/search/sim/histories. */
  get source(): string {
    const rest = this.#unprintedMs > 0 ? [`script.advance(${this.#unprintedMs})`] : []
    return [...this.#lines, ...rest].join('\n')
  }

  advance(ms: number): void {
    this.#unprintedMs += ms
    this.script.advance(ms)
  }

  // ---- faults

  cut(from: NodeId, to: NodeId): void {
    this.#print(`script.world.network.cut(${from}.id, ${to}.id)`)
    this.script.world.network.cut(from, to)
  }

  heal(from: NodeId, to: NodeId): void {
    this.#print(`script.world.network.heal(${from}.id, ${to}.id)`)
    this.script.world.network.heal(from, to)
  }

  reset(from: NodeId, to: NodeId): void {
    this.#print(`script.world.network.reset(${from}.id, ${to}.id)`)
    this.script.world.network.reset(from, to)
  }

  deliverHeld(): readonly HeldFrame[] {
    this.#print('script.world.network.deliverHeld()')
    return this.script.world.network.deliverHeld()
  }

  crash(node: NodeId, isPowerLoss: boolean): void {
    this.#print(`${node}.crash(${isPowerLoss})`)
    this.script.world.machine(node).crash(isPowerLoss)
  }

  start(node: NodeId): void {
    this.#print(`${node}.start()`)
    this.script.world.machine(node).start()
  }

  pause(node: NodeId, ms: number): void {
    this.#print(`${node}.process?.pauseUntil(script.now + ${ms})`)
    this.script.world.machine(node).process?.pauseUntil(this.now + ms)
  }

  resume(node: NodeId): void {
    this.#print(`${node}.process?.resume()`)
    this.script.world.machine(node).process?.resume()
  }

  // ---- logs and snapshots

  setCompaction(node: NodeId, limits: Partial<CompactionOptions>): void {
    this.#print(`Object.assign(${node}.compaction, ${JSON.stringify(limits)})`)
    Object.assign(this.script.world.machine(node).compaction, limits)
  }

  delayNextSnapshot(node: NodeId, ms: number): void {
    this.#print(`${node}.nextSnapshotDelayMs = ${ms}`)
    this.script.world.machine(node).nextSnapshotDelayMs = ms
  }

  /** Sends a command that changes nothing, and that is no part of the history. */
  appendEntry(node: NodeId): void {
    const command: Command = { kind: 'release', lock: asLockName('filler'), token: asToken(2 ** 40), session: null }
    this.#print(`script.send(${node}, ${sourceOf(command)})`)
    this.script.send(this.script.world.machine(node), command)
  }

  // ---- calls

  read(node: NodeId, lock: string, purpose: Pick<Read, 'follows' | 'isProbe'> = {}): Read {
    this.#print(`script.beginRead(${node}, asLockName('${lock}'))`)
    const tracked = this.script.beginRead(this.script.world.machine(node), asLockName(lock))
    const read = { lock, node, tracked, ...purpose }
    this.reads.push(read)
    return read
  }

  /** Requests a stream of events. The script needs it too, because a listener makes its node poll for commits. */
  listen(node: NodeId, query: Readonly<Record<string, string>>, options: CallOptions<'listen'>): Exchange {
    const variable = `stream${++this.#streamCount}`
    const request = { operation: 'listen', query } as const
    const sink = '{ isFull: false, whenDrained() {}, send() {}, end() {} }'
    const call = `script.world.frontend.call(${node}.id, ${JSON.stringify(request)}, { openStream: () => (${sink}) })`
    this.#print(`const ${variable} = ${call}`)
    const exchange = this.script.world.frontend.call(node, request, options)
    let isOpen = true
    return {
      hangUp: () => {
        if (!isOpen) return
        isOpen = false
        this.#print(`${variable}.hangUp()`)
        exchange.hangUp()
      },
    }
  }

  send(client: string, node: NodeId, request: Request & Pick<Call, 'isRetry'>): Call {
    const variable = `call${this.calls.length + 1}`
    const { tracked, expression } = this.#submit(node, request)
    this.#print(`const ${variable} = ${expression} // ${client}`)
    const call = { ...request, client, node, tracked, isAbandoned: false }
    this.calls.push(call)
    this.#connections.set(call, { variable, tracked })
    return call
  }

  /** Disconnects the client from a call, unless the call has ended. */
  hangUp(call: Call): void {
    const connection = this.#connections.get(call)
    if (connection === undefined || !isPending(call)) return
    this.#print(`${connection.variable}.hangUp()`)
    connection.tracked.hangUp()
    call.isAbandoned = true
  }

  #submit(node: NodeId, request: Request): { tracked: TrackedCall; expression: string } {
    const { script } = this
    const machine = script.world.machine(node)
    const send = (command: Command) => ({
      tracked: script.send(machine, command),
      expression: `script.send(${node}, ${sourceOf(command)})`,
    })
    switch (request.kind) {
      case 'acquire': {
        const { session, waitMs, pollMs } = request
        const fields = {
          lock: asLockName(request.lock),
          requestId: asRequestId(request.requestId),
          waitMs,
          pollMs,
          ...(session === null ? { ttlMs } : { session }),
        }
        return { tracked: script.acquire(machine, fields), expression: `script.acquire(${node}, ${sourceOf(fields)})` }
      }
      case 'openSession': {
        const expression = `script.beginSession(${node}, ${ttlMs}, asRequestId('${request.requestId}'))`
        return { tracked: script.beginSession(machine, ttlMs, asRequestId(request.requestId)), expression }
      }
      case 'renewSession': {
        const expression = `script.renew(${node}, asSessionId('${request.session}'))`
        return { tracked: script.renew(machine, request.session), expression }
      }
      case 'closeSession':
        return send({ kind: 'closeSession', session: request.session })
      case 'renewGrant':
        return send({ kind: 'renewGrant', lock: asLockName(request.lock), token: request.token, ttlMs: null })
      case 'release':
        return send({ kind: 'release', lock: asLockName(request.lock), token: request.token, session: null })
      default:
        return unreachable(request)
    }
  }

  #print(line: string): void {
    if (this.#unprintedMs > 0) this.#lines.push(`script.advance(${this.#unprintedMs})`)
    this.#unprintedMs = 0
    this.#lines.push(line)
  }
}

/** Whether the client still waits for the response. */
export function isPending({ tracked, isAbandoned }: Call): boolean {
  return tracked.reply === null && !isAbandoned
}

/** The functions that give these fields their branded types. */
const brands: Readonly<Record<string, string>> = {
  lock: 'asLockName',
  requestId: 'asRequestId',
  session: 'asSessionId',
  token: 'asToken',
}

function sourceOf(fields: object): string {
  const sources = Object.entries(fields).map(([name, value]) => {
    const literal = typeof value === 'string' ? `'${value}'` : `${value}`
    return `${name}: ${value !== null && name in brands ? `${brands[name]}(${literal})` : literal}`
  })
  return `{ ${sources.join(', ')} }`
}
