// A simulated client process with two event loops on one clock. The user's thread runs the client and its lease manager,
// and the renewal thread runs the renewer. Either loop may be blocked, or both stopped. The machine may be suspended, which
// stops its monotonic clock but not its boot-time clock.
import { RenewingLeaseManager } from '../../../src/client/renewal/lease-manager.ts'
import type {
  LeaseManager,
  LinkEvents,
  RenewalOptions,
  RenewerLink,
} from '../../../src/client/renewal/lease-manager.ts'
import type { FromRenewer, ToRenewer } from '../../../src/client/renewal/messages.ts'
import { Renewer } from '../../../src/client/renewal/renewer.ts'
import type { RenewerDeps } from '../../../src/client/renewal/renewer.ts'
import { suspensionCheckMs } from '../../../src/client/shared/clock.ts'
import type { Clock } from '../../../src/client/shared/clock.ts'
import type { Time } from '../../../src/testing/time.ts'
import type { CallsEvents } from './rare-events.ts'
import { MachineClock, VirtualProcess } from './simulated-process.ts'

/** The time that a resumed thread gets to act, because timers fire on whole milliseconds. */
const reactionMs = 3

export interface ClientMachine {
  /** The rate of its clocks relative to those of the nodes. */
  readonly rate: number
  /** Without a boot-time clock, the machine must not be suspended. */
  readonly hasBootClock: boolean
}

/** The connections of one renewal thread. */
export interface ThreadNetwork extends Pick<RenewerDeps, 'send'> {
  close(): void
}

export interface ThreadDeps extends Pick<RenewerDeps, 'random'> {
  readonly connect: () => ThreadNetwork
  /** Draws the time that a thread after the first needs to start. */
  readonly restartMs: () => number
  /** Terminates the process, as `onLost` demands. */
  readonly end: () => void
  readonly events: CallsEvents
  readonly broken: (error: unknown) => void
}

export class ClientProcess {
  readonly main: VirtualProcess
  readonly renewal: VirtualProcess
  readonly clock: Clock
  /** Renewals of this lock never arrive at any node, while all others do. */
  swallowedLock: string | null = null
  /** The responses to renewals arrive up to this much later than their connection delivers them. */
  renewalDelayMs = 0
  /** Whether a renewal thread is starting or running. */
  hasRenewer = false
  readonly #machineClock: MachineClock
  #renewers = 0

  constructor(name: string, time: Time, { rate, hasBootClock }: ClientMachine) {
    const machineClock = (this.#machineClock = new MachineClock(time, rate))
    this.main = new VirtualProcess(name, time, machineClock)
    this.renewal = new VirtualProcess(`${name} renewing`, time, machineClock)
    const sinceBootMs = () => (hasBootClock ? Math.floor((time.now() * rate) / 10) * 10 : null)
    this.clock = { now: () => ({ monotonicMs: machineClock.now(), sinceBootMs: sinceBootMs() }) }
  }

  get threads(): readonly VirtualProcess[] {
    return [this.main, this.renewal]
  }

  /** Stops the monotonic clock. The caller pauses the threads, and the machine wakes up when one of them resumes. */
  suspend(): void {
    this.#machineClock.suspend()
  }

  /** Whether the thread has had the time to notice a deadline. No timer fires when a suspension ends. */
  canReact(thread: VirtualProcess): boolean {
    const since = Math.max(thread.resumedAt, this.#machineClock.wokeAt + suspensionCheckMs)
    return thread.isRunning && thread.now() > since + reactionMs
  }

  createLeaseManager(options: RenewalOptions, deps: ThreadDeps): LeaseManager {
    const { clock, main } = this
    return new RenewingLeaseManager({
      clock,
      setTimer: (delayMs, fire) => main.setTimer(delayMs, fire),
      setBackgroundTimer: (delayMs, fire) => main.setTimer(delayMs, fire),
      connect: (events) => this.#startRenewer(options, deps, events),
      exit: deps.end,
      killAfter: (delayMs) => main.setTimer(delayMs, deps.end),
    })
  }

  /** Starts a renewer, which does nothing before its thread has started or after its link is closed. */
  #startRenewer(options: RenewalOptions, deps: ThreadDeps, link: LinkEvents): RenewerLink {
    const { clock, main, renewal } = this
    const { random, events, broken } = deps
    const { send, close } = deps.connect()
    const [toRenewer, fromRenewer]: [ToRenewer[], FromRenewer[]] = [[], []]
    this.hasRenewer = true
    const isRestart = this.#renewers++ > 0
    const startMs = isRestart ? deps.restartMs() : 0
    const startsAt = renewal.now() + startMs
    let stage: 'starting' | 'running' | 'ended' = isRestart ? 'starting' : 'running'
    const ifRunning = (run: () => void) => () => (stage === 'running' ? run() : undefined)
    const renewer = new Renewer(options, {
      ...{ clock, random, kill: deps.end },
      setTimer: (delayMs, fire) => renewal.setTimer(delayMs, ifRunning(fire)),
      receive: () => toRenewer.shift(),
      post: (message) => {
        fromRenewer.push(message)
        main.soon(ifRunning(() => fromRenewer.splice(0, 1).forEach((first) => link.received(first))))
      },
      send: (call, callbacks) => {
        if (this.swallowedLock !== null && call.path.includes(`/${encodeURIComponent(this.swallowedLock)}/`))
          return renewal.setTimer(call.timeoutMs, () => callbacks.failed({ why: 'timed out', wasStale: false }))
        if (this.renewalDelayMs === 0) return send(call, callbacks)
        const delayMs = random() * this.renewalDelayMs
        return send(call, {
          answered: (response) => void renewal.setTimer(delayMs, () => callbacks.answered(response)),
          failed: (failure) => callbacks.failed(failure),
        })
      },
    })
    if (isRestart) {
      events.count('renewal threads restarted')
      renewal.setTimer(startMs, () => {
        if (stage === 'ended') return
        stage = 'running'
        main.soon(ifRunning(() => link.started()))
        renewer.run()
      })
    }
    return {
      post: (message) => {
        if (stage === 'ended') broken(new Error(`${main.name} sent ${message.kind} to a thread that has ended`))
        if (message.kind === 'hold' && isRestart) {
          events.count('leases given to a restarted thread')
          if (renewal.now() < startsAt - 1e-6)
            broken(new Error(`a lease of ${main.name} waits for its thread to start`))
        }
        toRenewer.push(message)
        renewal.soon(ifRunning(() => renewer.run()))
      },
      receive: () => fromRenewer.shift(),
      close: async () => {
        // The renewer first cancels its requests, so that closing their connections does not count as a failure.
        renewer.run()
        stage = 'ended'
        this.hasRenewer = false
        close()
      },
    }
  }
}
