// Lets a test drive a simulated cluster step by step. Network and disk operations take one millisecond, and there are
// no random clients or faults. The checks of the simulator run by default. The tests in histories/ and properties/ use it.
import { assert } from '../../../../src/base/assert.ts'
import { asLockName, asRequestId } from '../../../../src/base/ids.ts'
import type { LockName, RequestId, Sequence, SessionId, Token } from '../../../../src/base/ids.ts'
import { decodePayload } from '../../../../src/codec/command.ts'
import type { Acquire, Command, NumberedCommand } from '../../../../src/lockfsm/state/command.ts'
import type { GrantResult, Result, SessionOpened } from '../../../../src/lockfsm/state/outcome.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { Replica } from '../../../../src/node/replica.ts'
import { liveHolders } from '../../../../src/lockfsm/rules/results.ts'
import { summaryOfView } from '../checks/reads.ts'
import type { ApiResponse } from '../machines/api.ts'
import { attemptTagOf } from '../machines/frontend.ts'
import type { Exchange, Reply } from '../machines/frontend.ts'
import type { Machine } from '../machines/machine.ts'
import type { Scenario } from '../scenario/parameters.ts'
import { World } from './world.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'
import { usualHabits } from '../scenario/habits.ts'

const quiet: Scenario = {
  members: 3,
  clients: 0,
  locks: 1,
  style: {
    tasks: 0,
    thinkMs: 0,
    holdMs: 0,
    waitMs: [0],
    ttlMs: [1000, 1000],
    reads: 0,
    withSession: 0,
    duplicateChance: 0,
    abandonChance: 0,
    timeoutMs: [0],
    delayMaxMs: 0,
    retryMaxMs: 0,
    habits: usualHabits,
  },
  faultsMs: 0,
  faultPauseMs: 0,
  faults: [],
  faultMs: 0,
  network: { delayMinMs: 1, delayMeanMs: 0, loss: 0, duplicate: 0, reorder: 0, backoff: false },
  appendBytesMax: 2048,
  compaction: { entries: 40, logBytes: 4000, records: 60, tailBytes: 2000, heldBytesMax: 20_000 },
  writeMs: [1, 1],
  clocks: 'good',
  stallChance: 0,
  stallMsMax: 0,
  slowResponseChance: 0,
  slowHangUpChance: 0,
  bootstrapCrashes: 0,
  bootstrapWipes: 0,
  bootstrapNetworkFaults: false,
  restores: 0,
}

/** A call and its response. */
export interface TrackedCall extends Exchange {
  /** Null until the response arrives. */
  readonly reply: Reply | null
  readonly sentAt: number
  /** The virtual time of the response; Infinity until it arrives. */
  readonly repliedAt: number
}

/** A read and its response. */
export interface TrackedRead {
  /** The token of the holder; null if there is none. */
  readonly token: Token | null | 'failed' | 'waiting'
  /** The session of the holder, if it has one. */
  readonly session: SessionId | null
  /** The sequence number of the holder; null if there is none. */
  readonly sequence: Sequence | null
  /** Whether the lock has an unclaimed grant. */
  readonly isReserved: boolean
  readonly sentAt: number
  readonly repliedAt: number
}

export class Script {
  readonly world: World
  /** The log lines of the simulation. */
  readonly lines: string[] = []
  /** The committed log. */
  readonly entries: Entry[] = []
  #count = 0

  constructor(change: Partial<Scenario> = {}, seed = 'script') {
    this.world = new World(seed, { ...quiet, ...change }, (line) => this.lines.push(line))
    this.world.onEntry = (entry) => this.entries.push(entry)
  }

  /** Starts all members, and waits until they have bootstrapped the cluster and follow one leader. */
  bootstrap(): this {
    for (const machine of this.world.machines) machine.start()
    this.until(
      () => this.isSettled && this.world.leader?.node?.replica?.table.version === newestClusterVersion,
      'a cluster is founded',
    )
    return this
  }

  /** Whether there is a leader that all running members follow, and all of them have applied everything. */
  get isSettled(): boolean {
    const { machines, leader, lastApplied } = this.world
    return machines.every(({ isUp, node }) => {
      const replica = node?.replica
      return (
        !isUp ||
        (node?.bootstrapRecord === null && node.setup.join.length > 0) ||
        (replica?.leader === leader?.id && replica?.appliedIndex === lastApplied && replica.pendingCommands === 0)
      )
    })
  }

  get now(): number {
    return this.world.timeline.now
  }

  advance(ms: number): void {
    this.world.run(this.now + ms)
  }

  /** Lets time pass until `done` returns true; fails after `withinMs`. */
  until(done: () => boolean, what: string, withinMs = 30_000): void {
    assert(
      this.world.run(this.now + withinMs, done),
      () => `within ${withinMs} ms: ${what}\n${this.lines.slice(-20).join('\n')}`,
    )
  }

  get leader(): Machine {
    const { leader } = this.world
    assert(leader !== null, 'there is a leader')
    return leader
  }

  /** The running machines that do not lead, in the order of their names. */
  get followers(): readonly Machine[] {
    return this.world.machines.filter((machine) => machine.isUp && machine !== this.world.leader)
  }

  /** The first follower. */
  get follower(): Machine {
    const [first] = this.followers
    assert(first !== undefined, 'there is a follower')
    return first
  }

  replicaOf(machine: Machine): Replica {
    const replica = machine.node?.replica ?? null
    assert(replica !== null, () => `${machine.id} is a member`)
    return replica
  }

  // ---- the network

  /** Cuts `machine` off from `others` in both directions. */
  isolate(machine: Machine, others: readonly Machine[] = this.world.machines): void {
    for (const other of others) {
      if (other === machine) continue
      this.world.network.cut(machine.id, other.id)
      this.world.network.cut(other.id, machine.id)
    }
  }

  heal(): void {
    this.world.network.healAll()
  }

  // ---- clients

  /** Submits a command to a node, below its service. The returned object is updated when the response arrives. */
  send(node: Machine, command: Command | ((submittedAt: Acquire['submittedAt']) => Command), waitMs = 0): TrackedCall {
    const call = { reply: null as Reply | null, sentAt: this.now, repliedAt: Infinity }
    let tag: string | null = null
    const exchange = this.world.frontend.submit(node.id, {
      build: (submittedAt) => {
        const built = typeof command === 'function' ? command(submittedAt) : command
        tag = attemptTagOf(built)
        return built
      },
      waitMs,
      reply: (reply) => {
        call.reply = reply
        call.repliedAt = this.now
        if (!this.world.isChecked) return
        if (tag !== null) this.#checkResponse(tag, reply)
        if (reply.kind === 'outcome') this.#checkResult(reply.result, call.sentAt)
      },
    })
    return Object.assign(call, exchange)
  }

  /** S4: an attempt's response matches its outcome in the log, and after "not done" the attempt never takes effect. */
  #checkResponse(tag: string, reply: Reply): void {
    const { responses: answers } = this.world.lockChecks
    if (reply.kind === 'notDone') answers.definitelyNotDone(tag, reply.code)
    if (reply.kind === 'outcome') answers.answered(tag, reply.result)
  }

  /** S3, S5: an acknowledged release has happened, and a grant or session lasts for its guaranteed time. */
  #checkResult(result: Result, sentAt: number): void {
    const { guarantees: promises } = this.world.lockChecks
    if (result.kind === 'released') promises.released(result.token)
    if (result.kind === 'granted' || result.kind === 'grantRenewed' || result.kind === 'sessionOpened') {
      const token = result.kind === 'sessionOpened' ? null : result.token
      const session = result.kind === 'grantRenewed' ? null : result.session
      this.#trackGuarantee({ token, session, until: sentAt + result.validForMs })
    }
    if (result.kind !== 'sessionsRenewed') return
    for (const renewed of result.renewals) {
      if ('rejection' in renewed) continue
      this.#trackGuarantee({ token: null, session: renewed.session, until: sentAt + renewed.validForMs })
    }
  }

  #trackGuarantee(promise: { token: Token | null; session: SessionId | null; until: number }): void {
    const check = () => this.world.lockChecks.guarantees.checkValidUntil(promise)
    check()
    this.world.timeline.at(promise.until, check)
  }

  /** Sends a command and waits for its response. */
  ask(node: Machine, command: Parameters<Script['send']>[1], waitMs = 0): Reply {
    const call = this.send(node, command, waitMs)
    this.until(() => call.reply !== null, 'an answer')
    assert(call.reply !== null, 'it is answered')
    return call.reply
  }

  /** Sends an acquire without waiting for the response. Each attempt has a unique tag for the checks. */
  acquire(node: Machine, request: Partial<Acquire> & { readonly requestId: RequestId }): TrackedCall {
    const waitMs = request.waitMs ?? 60_000
    const pollMs = request.pollMs ?? waitMs
    return this.send(
      node,
      (submittedAt) => ({
        kind: 'acquire',
        isMultiplexed: false,
        ...defaultLockOptions,
        lock: someLock,
        session: null,
        ttlMs: request.session === undefined || request.session === null ? 30_000 : null,
        owner: `attempt ${++this.#count}`,
        metadata: null,
        submittedAt,
        ...request,
        waitMs,
        pollMs,
      }),
      pollMs,
    )
  }

  /** Acquires a lock and waits for the grant. */
  hold(node: Machine, request: Partial<Acquire> = {}): GrantResult {
    const call = this.acquire(node, { requestId: this.requestId(), ...request })
    this.until(() => call.reply !== null, 'the lock is granted')
    return grantOf(call)
  }

  release(node: Machine, { lock, token }: { lock: LockName; token: Token }): Reply {
    return this.ask(node, { kind: 'release', lock, token, session: null })
  }

  /** Opens a session, without waiting for the response. */
  beginSession(node: Machine, ttlMs: number, requestId = this.requestId()): TrackedCall {
    const name = `opening ${++this.#count}`
    return this.send(node, (submittedAt) => ({
      kind: 'openSession',
      supportsRevoke: false,
      requestId,
      ttlMs,
      name,
      metadata: null,
      submittedAt,
    }))
  }

  openSession(node: Machine, ttlMs: number): SessionOpened {
    const call = this.beginSession(node, ttlMs)
    this.until(() => call.reply !== null, 'an answer')
    const { reply } = call
    assert(reply?.kind === 'outcome' && reply.result.kind === 'sessionOpened', 'the session is opened')
    return reply.result
  }

  renew(node: Machine, session: SessionId, ttlMs: number | null = null): TrackedCall {
    return this.send(node, { kind: 'renewSessions', renewals: [{ session, ttlMs }] })
  }

  /** Reads the holder of `lock`, without waiting for the response. */
  beginRead(node: Machine, lock = someLock): TrackedRead {
    const read = {
      token: 'waiting' as TrackedRead['token'],
      session: null as SessionId | null,
      sequence: null as Sequence | null,
      isReserved: false,
      sentAt: this.now,
      repliedAt: Infinity,
    }
    const after = this.world.clientState.ackedIndex
    const reply = (response: ApiResponse<'readLock'>): void => {
      read.token = 'failed'
      read.repliedAt = this.now
      if (response.kind !== 'ok') return
      const facts = summaryOfView(response.body)
      read.token = facts.token
      read.session = response.body.holders[0]?.session ?? null
      read.sequence = response.body.holders[0]?.sequence ?? null
      read.isReserved = response.body.unclaimedCount !== undefined
      if (this.world.isChecked) this.world.lockChecks.reads.checkRead({ lock, index: response.index, after, facts })
    }
    this.world.frontend.call(node.id, { operation: 'readLock', params: { lock } }, { reply })
    return read
  }

  /** Reads the holder of `lock`. Returns its token, null if the lock is free, or 'failed' if the read failed. */
  read(node: Machine, lock = someLock): Token | null | 'failed' {
    const read = this.beginRead(node, lock)
    this.until(() => read.token !== 'waiting', 'an answer to a read')
    return read.token === 'waiting' ? 'failed' : read.token
  }

  requestId(): RequestId {
    return asRequestId(`request-${++this.#count}-0000000000`)
  }

  // ---- the log

  /** The commands of one kind in the committed log, without duplicates. */
  committed(kind: Command['kind']): readonly NumberedCommand[] {
    const found = new Map<string, NumberedCommand>()
    for (const { payload } of this.entries) {
      for (const numbered of decodePayload(payload)) {
        const { node, epoch, number } = numbered.commandId
        if (numbered.command.kind === kind) found.set(`${node}/${epoch}/${number}`, numbered)
      }
    }
    return [...found.values()]
  }

  /** Cluster time of the committed log. */
  get clusterTime(): number {
    return this.world.lockChecks.state.time
  }

  /** The token that holds `lock` according to the committed log. */
  holder(lock = someLock): Token | null {
    const { state } = this.world.lockChecks
    const record = state.locks.get(lock)
    return (record && liveHolders(state, record, 1, Infinity)[0]?.token) ?? null
  }
}

export const someLock = asLockName('lock 0')

/** Summarizes a reply in one word: its error code, or else the kind of its outcome or of the reply itself. */
export function outcomeOf({ reply }: Pick<TrackedCall, 'reply'>): string {
  if (reply === null) return 'waiting'
  if (reply.kind === 'notDone') return reply.code
  if (reply.kind !== 'outcome') return reply.kind
  return reply.result.kind === 'rejected' ? reply.result.code : reply.result.kind
}

export function grantOf(call: TrackedCall): GrantResult {
  const { reply } = call
  assert(reply?.kind === 'outcome' && reply.result.kind === 'granted', () => `granted, not ${outcomeOf(call)}`)
  return reply.result
}
