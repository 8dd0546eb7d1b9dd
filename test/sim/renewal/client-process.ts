// A simulated client process with two event loops on one clock: the user's thread runs the real lease manager, and the
// renewal thread runs the real renewer. Either loop may be blocked, or both stopped. The machine may be suspended,
// which stops its monotonic clock but not its boot-time clock. The network to the nodes may lose or delay messages in
// either direction. The simulator has no HTTP, so the renewer's requests are translated to commands.
import { asLockName, asSessionId, asToken } from '../../../src/base/ids.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import type { Clock } from '../../../src/client/shared/clock.ts'
import type { FromRenewer, ToRenewer } from '../../../src/client/renewal/messages.ts'
import { RenewingLeaseManager } from '../../../src/client/renewal/lease-manager.ts'
import type { LinkEvents, RenewerLink } from '../../../src/client/renewal/lease-manager.ts'
import { Renewer } from '../../../src/client/renewal/renewer.ts'
import type { RenewalCall, RenewalCallbacks } from '../../../src/client/renewal/renewer.ts'
import type { Reply } from '../machines/frontend.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { ClusterTime, LockName, NodeId } from '../../../src/base/ids.ts'
import { SimProcess } from '../machines/process.ts'
import type { Random } from '../engine/random.ts'
import type { World } from '../world/world.ts'

export interface ClientNetwork {
  /** The probabilities that a request and a response are lost. */
  lostRequests: number
  lostResponses: number
  /** The mean one-way delay: normally `baseDelayMs`, and more during a fault. */
  delayMs: number
  readonly baseDelayMs: number
  /** Nodes that the client cannot reach, and that cannot reach the client. */
  readonly cut: Set<NodeId>
  /** Renewals of this lock never arrive at any node, while all others do. */
  swallowed: LockName | null
}

export interface ClientCall {
  readonly node: NodeId
  readonly build: (submittedAt: ClusterTime) => Command
  readonly waitMs: number
  readonly timeoutMs: number
  readonly isSwallowed?: boolean
  readonly onReply: (reply: Reply) => void
}

/** How long a broken connection takes to be noticed. */
const noticeMs = 5

export class ClientProcess {
  readonly main: SimProcess
  readonly worker: SimProcess
  readonly leaseManager: RenewingLeaseManager
  readonly clock: Clock
  readonly network: ClientNetwork
  /** Virtual time at which the last suspension ended. */
  resumedAt = -Infinity
  /** Called first whenever the user's thread runs. */
  onTurn: () => void = () => {}
  readonly #world: World
  readonly #random: Random
  readonly #clockFault: { rate: number; offset: number }
  readonly #toRenewer: ToRenewer[] = []
  readonly #fromRenewer: FromRenewer[] = []

  constructor(world: World, random: Random, { baseDelayMs }: { readonly baseDelayMs: number }) {
    this.#world = world
    this.#random = random
    this.network = {
      lostRequests: 0,
      lostResponses: 0,
      delayMs: baseDelayMs,
      baseDelayMs,
      cut: new Set(),
      swallowed: null,
    }
    const rate = random.between(0.999, 1.001)
    const bootOffset = random.between(0, 1e7)
    this.#clockFault = { rate, offset: random.between(0, 1e7) }
    const { timeline } = world
    this.main = this.#loop('main')
    this.worker = this.#loop('worker')
    this.clock = {
      now: () => ({
        monotonicMs: this.main.now(),
        sinceBootMs: Math.floor((timeline.now * rate + bootOffset) / 10) * 10,
      }),
    }
    this.leaseManager = new RenewingLeaseManager({
      clock: this.clock,
      setTimer: (delayMs, fire) => this.main.setTimer(delayMs, () => this.#turn(fire)),
      connect: (events) => this.#connect(events),
      exit: () => this.kill(),
    })
  }

  get isAlive(): boolean {
    return this.main.alive
  }

  kill(): void {
    this.main.kill()
    this.worker.kill()
  }

  /** Runs a callback on the user's thread as soon as that thread is free. */
  inMain(run: () => void): void {
    this.main.arrive(() => this.#turn(run))
  }

  afterMs(ms: number, run: () => void): void {
    this.main.setTimer(ms, () => this.#turn(run))
  }

  /** Blocks the user's event loop, the renewer's, or, like SIGSTOP, both. */
  pause(which: 'main' | 'worker' | 'both', forMs: number): void {
    const until = this.#world.timeline.now + forMs
    if (which !== 'worker') this.main.pauseUntil(until)
    if (which !== 'main') this.worker.pauseUntil(until)
  }

  suspend(forMs: number): void {
    const { timeline } = this.#world
    timeline.after(forMs, () => {
      this.resumedAt = timeline.now
      this.#clockFault.offset -= forMs * this.#clockFault.rate
      // The clock was set back, so timers fire later than planned; this makes the loops plan their next wake-up again.
      for (const loop of [this.main, this.worker]) loop.setTimer(0, () => {})
    })
    this.pause('both', forMs)
  }

  /** A call from the user's thread. */
  call(call: ClientCall): void {
    this.#exchange(this.main, { ...call, onReply: (reply) => this.#turn(() => call.onReply(reply)) })
  }

  #turn(run: () => void): void {
    this.onTurn()
    run()
  }

  #loop(name: string): SimProcess {
    return new SimProcess({
      timeline: this.#world.timeline,
      random: this.#random.fork(name),
      clock: this.#clockFault,
      faults: { stallChance: 0, stallMsMax: 0 },
      events: { ended: () => {}, afterTurn: () => {}, report: () => {} },
    })
  }

  #connect(events: LinkEvents): RenewerLink {
    const endpoints = this.#world.machines.map(({ id }) => `http://${id}`)
    const renewer = new Renewer(
      { endpoints, followLeader: true },
      {
        clock: this.clock,
        random: () => this.#random.next(),
        setTimer: (delayMs, fire) => this.worker.setTimer(delayMs, fire),
        receive: () => this.#toRenewer.shift(),
        post: (news) => {
          this.#fromRenewer.push(news)
          this.inMain(() => {
            const first = this.#fromRenewer.shift()
            if (first !== undefined) events.received(first)
          })
        },
        send: (call, ends) => this.#sendRenewal(call, ends),
        kill: () => this.kill(),
      },
    )
    return {
      post: (message) => {
        this.#toRenewer.push(message)
        this.worker.arrive(() => renewer.run())
      },
      receive: () => this.#fromRenewer.shift(),
      close: async () => {},
    }
  }

  #sendRenewal({ endpoint, timeoutMs, ...call }: RenewalCall, ends: RenewalCallbacks): { cancel(): void } {
    const command = commandOf(call)
    const isSwallowed = command.kind === 'renewGrant' && command.lock === this.network.swallowed
    const node = this.#world.machines.find(({ id }) => endpoint === `http://${id}`)
    if (node === undefined) throw new Error(`no node at ${endpoint}`)
    return this.#exchange(this.worker, {
      node: node.id,
      build: () => command,
      waitMs: 0,
      timeoutMs,
      isSwallowed,
      onReply: (reply) => {
        const answer = toHttpResponse(command, reply)
        if (answer === null) ends.failed({ why: reply.kind, wasStale: false })
        else ends.answered({ ...answer, cluster: null, leader: this.#leaderUrl })
      },
    })
  }

  get #leaderUrl(): string | null {
    const { leader } = this.#world
    return leader === null ? null : `http://${leader.id}`
  }

  /** Sends a call, and passes its reply to `onReply` once, on the calling loop, unless the call was canceled. */
  #exchange(loop: SimProcess, call: ClientCall): { cancel(): void } {
    const { node, build, waitMs, timeoutMs, isSwallowed = false, onReply } = call
    const { timeline, frontend } = this.#world
    const random = this.#random
    const { lostRequests, lostResponses, delayMs, cut } = this.network
    let isOver = false
    let hangUp = (): void => {}
    const settle = (reply: Reply): void => {
      if (isOver) return
      isOver = true
      timer.cancel()
      onReply(reply)
    }
    const timer = loop.setTimer(timeoutMs, () => {
      hangUp()
      settle({ kind: 'broken' })
    })
    const arrives = (reply: Reply): void => {
      if (reply.kind !== 'broken' && (random.chance(lostResponses) || cut.has(node))) return
      timeline.after(delayMs === 0 ? 0 : random.exponential(delayMs), () => loop.arrive(() => settle(reply)))
    }
    if (!random.chance(lostRequests) && !cut.has(node) && !isSwallowed) {
      // A call that was canceled or timed out meanwhile is not sent.
      timeline.after(delayMs === 0 ? 0 : random.exponential(delayMs), () => {
        if (!isOver) hangUp = hangUpOf(frontend.submit(node, { build, waitMs, reply: arrives }))
      })
    } else if (random.chance(0.3)) {
      timeline.after(noticeMs, () => loop.arrive(() => settle({ kind: 'broken' })))
    }
    return {
      cancel: () => {
        isOver = true
        timer.cancel()
        hangUp()
      },
    }
  }
}

function hangUpOf(exchange: { hangUp(): void }): () => void {
  return () => exchange.hangUp()
}

/** Translates one of the renewer's HTTP requests to a command. */
export function commandOf({ path, body }: { readonly path: string; readonly body: unknown }): Command {
  const fields: Readonly<Record<string, unknown>> = JSON.parse(JSON.stringify(body))
  const { sessions } = { sessions: fields['sessions'] }
  if (path === '/v1/sessions/renew' && Array.isArray(sessions)) {
    return {
      kind: 'renewSessions',
      renewals: sessions.map((session) => ({ session: asSessionId(String(session)), ttlMs: null })),
    }
  }
  const [, name] = /^\/v1\/locks\/([^/]+)\/renew$/.exec(path) ?? []
  if (name === undefined) throw new Error(`no renewal is posted to ${path}`)
  const lock = asLockName(decodeURIComponent(name))
  return { kind: 'renewGrant', lock, token: asToken(Number(fields['token'])), ttlMs: null }
}

/** Translates a node's reply to an HTTP status and body, as src/http does. Returns null if there was no response. */
export function toHttpResponse(
  command: Command,
  reply: Reply,
): { readonly status: number; readonly body: unknown } | null {
  if (reply.kind === 'broken') return null
  if (reply.kind === 'outcome') return ofResult(command, reply.result)
  return { status: 503, body: { code: reply.kind === 'unknown' ? 'outcome_unknown' : 'no_leader' } }
}

function ofResult(command: Command, result: Exclude<Result, { kind: 'queued' }>): { status: number; body: unknown } {
  if (result.kind === 'grantRenewed') return { status: 200, body: result }
  if (result.kind === 'refused') {
    return { status: result.code === 'token_stale' ? 412 : 409, body: { ...result, kind: undefined } }
  }
  if (result.kind !== 'sessionsRenewed') throw new Error(`${command.kind} was answered with ${result.kind}`)
  const renewed = result.renewals.filter((renewal) => !('refusal' in renewal))
  const gone = result.renewals.flatMap((renewal) => ('refusal' in renewal ? [renewal.session] : []))
  return { status: 200, body: { renewed, gone } }
}
