// Runs the lease manager and the renewer in one thread, connected by two queues. Simulations use this, and so do the CLI and a
// process that cannot start a worker thread, although a blocked event loop then loses its leases.
import { queueMicrotask } from '../../../base/real-timers.ts'
import type { FromRenewer, ToRenewer } from './messages.ts'
import { RenewingLeaseManager } from './lease-manager.ts'
import type { LeaseManager, RenewalOptions, LinkEvents, RenewerLink } from './lease-manager.ts'
import { Renewer, sendBy } from './renewer.ts'
import type { RenewerDeps } from './renewer.ts'
import type { Platform } from '../../calls/platform.ts'

export interface SameThreadDeps {
  readonly environment: Pick<Platform, 'clock' | 'setTimer' | 'random' | 'exchange'>
  /** The actions of `onLost`: a normal exit, and an immediate kill. */
  readonly exit: (code: number) => void
  readonly kill: () => void
}

export function sameThreadLeaseManager(
  options: RenewalOptions,
  { environment, exit, kill }: SameThreadDeps,
): LeaseManager {
  const { clock, random } = environment
  const setTimer = (delayMs: number, fire: () => void) => environment.setTimer(delayMs, fire)
  const send = sendBy((request) => environment.exchange(request))
  return new RenewingLeaseManager({
    clock,
    setTimer,
    connect: (events) => renewInThisThread(options, { clock, random, setTimer, send, kill }, events),
    exit,
  })
}

/** Runs the renewer in this thread. */
export function renewInThisThread(
  options: RenewalOptions,
  deps: Omit<RenewerDeps, 'receive' | 'post'>,
  events: LinkEvents,
): RenewerLink {
  const { toRenewer, fromRenewer }: { toRenewer: ToRenewer[]; fromRenewer: FromRenewer[] } = {
    toRenewer: [],
    fromRenewer: [],
  }
  let isClosed = false
  const renewer = new Renewer(options, {
    ...deps,
    receive: () => toRenewer.shift(),
    post: (message) => {
      fromRenewer.push(message)
      queueMicrotask(() => {
        const first = fromRenewer.shift()
        if (first !== undefined) events.received(first)
      })
    },
  })
  return {
    post: (message) => {
      if (isClosed) return
      toRenewer.push(message)
      queueMicrotask(() => renewer.run())
    },
    receive: () => fromRenewer.shift(),
    close: async () => {
      isClosed = true
      renewer.stop()
    },
  }
}
