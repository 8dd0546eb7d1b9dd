// Abort signals that check their deadline whenever they are read. A timer alone would abort them too late: it is overdue
// after a pause, and never fires while the event loop is blocked.
//
// They remain native signals, because `fetch`, `AbortSignal.any` and many libraries accept no other. They are no
// subclass, because some libraries also compare the name of the constructor.
import { allowManyListeners } from '../runtime/stop-signal.ts'

/** Reading the remaining time of a lease aborts its signals if the deadline has passed. */
interface Lease {
  remainingMs(): number
}

const lease = Symbol('lease')

type LiveSignal = AbortSignal & { [lease]: Lease }

function read(signal: LiveSignal, property: 'aborted' | 'reason'): unknown {
  if (!Reflect.get(AbortSignal.prototype, 'aborted', signal)) signal[lease].remainingMs()
  return Reflect.get(AbortSignal.prototype, property, signal)
}

const livePrototype: object = Object.create(AbortSignal.prototype, {
  aborted: {
    configurable: true,
    get(this: LiveSignal): unknown {
      return read(this, 'aborted')
    },
  },
  reason: {
    configurable: true,
    get(this: LiveSignal): unknown {
      return read(this, 'reason')
    },
  },
  throwIfAborted: {
    configurable: true,
    writable: true,
    value(this: LiveSignal): void {
      if (this.aborted) throw this.reason
    },
  },
})

/** Returns a controller whose signal checks the lease on each read. The caller must abort it when the lease is lost. */
export function createLiveController(checked: Lease): AbortController {
  const controller = new AbortController()
  allowManyListeners(controller.signal)
  const signal: LiveSignal = Object.setPrototypeOf(controller.signal, livePrototype)
  signal[lease] = checked
  return controller
}
