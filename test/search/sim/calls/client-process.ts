// A simulated client process with two event loops on one clock. The user's thread runs the client and its lease manager,
// and the renewal thread runs the renewer. Either loop may be blocked, or both stopped. The machine may be suspended, which
// stops its monotonic clock but not its boot-time clock.
import { RenewingLeaseManager } from '../../../../src/client/leases/renewal/lease-manager.ts'
import type {
  LeaseManager,
  LinkEvents,
  RenewalOptions,
  RenewerLink,
} from '../../../../src/client/leases/renewal/lease-manager.ts'
import type { FromRenewer, ToRenewer } from '../../../../src/client/leases/renewal/messages.ts'
import { Renewer } from '../../../../src/client/leases/renewal/renewer.ts'
import type { RenewerDeps } from '../../../../src/client/leases/renewal/renewer.ts'
import { suspensionCheckMs } from '../../../../src/client/runtime/clock.ts'
import type { Clock } from '../../../../src/client/runtime/clock.ts'
import type { Time } from '../../../../src/testing/time.ts'
import { MachineClock, VirtualProcess } from './simulated-process.ts'

/** The time that a resumed thread gets to act, because timers fire on whole milliseconds. */
const reactionMs = 3

export interface ClientMachine {
  /** The rate of its clocks relative to those of the nodes. */
  readonly rate: number
  /** Without a boot-time clock, the machine must not be suspended. */
  readonly hasBootClock: boolean
}

export class ClientProcess {
  readonly main: VirtualProcess
  readonly renewal: VirtualProcess
  readonly clock: Clock
  /** Renewals of this lock never arrive at any node, while all others do. */
  swallowedLock: string | null = null
  /** The responses to renewals arrive up to this much later than their connection delivers them. */
  renewalDelayMs = 0
  readonly #machineClock: MachineClock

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

  /** `end` terminates the process, as `onLost` demands. */
  createLeaseManager(
    options: RenewalOptions,
    deps: Pick<RenewerDeps, 'random' | 'send'> & { readonly end: () => void },
  ): LeaseManager {
    const { clock, main } = this
    return new RenewingLeaseManager({
      clock,
      setTimer: (delayMs, fire) => main.setTimer(delayMs, fire),
      setBackgroundTimer: (delayMs, fire) => main.setTimer(delayMs, fire),
      connect: (events) => this.#startRenewer(options, { ...deps, kill: deps.end }, events),
      exit: deps.end,
      killAfter: (delayMs) => main.setTimer(delayMs, deps.end),
    })
  }

  #startRenewer(
    options: RenewalOptions,
    { random, send, kill }: Pick<RenewerDeps, 'random' | 'send' | 'kill'>,
    events: LinkEvents,
  ): RenewerLink {
    const { clock, main, renewal } = this
    const toRenewer: ToRenewer[] = []
    const fromRenewer: FromRenewer[] = []
    const renewer = new Renewer(options, {
      ...{ clock, random, kill },
      setTimer: (delayMs, fire) => renewal.setTimer(delayMs, fire),
      receive: () => toRenewer.shift(),
      post: (message) => {
        fromRenewer.push(message)
        main.soon(() => fromRenewer.splice(0, 1).forEach((first) => events.received(first)))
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
    return {
      post: (message) => {
        toRenewer.push(message)
        renewal.soon(() => renewer.run())
      },
      receive: () => fromRenewer.shift(),
      close: async () => renewer.run(),
    }
  }
}
