// Tells a rotated key that arrives late from a wrong key. `schedule` and `work` wait for the first, because an exit would
// stop commands whose leases are still valid. They exit for the second, because a service manager sees only exit codes.
import { elapsedMs } from '../../client/runtime/clock.ts'
import type { Time } from '../../client/runtime/clock.ts'
import { categoryOf, isHoldfastError } from '../../client/types/errors.ts'
import { durationText } from '../output/durations.ts'

/** Kubernetes can take more than a minute to update a mounted secret. */
const lateKeyMaxMs = 300_000
const probeEveryMs = 1000

export interface KeyRotationOptions {
  /** Sends any request with the current content of the key file. */
  readonly probe: () => Promise<unknown>
  readonly hasRunningCommands: () => boolean
  readonly time: Time
  readonly warn: (message: string) => void
}

export function isKeyRejection(error: unknown): boolean {
  return isHoldfastError(error) && error.code === 'unauthenticated'
}

export class KeyRotation {
  readonly #options: KeyRotationOptions
  readonly #wasValidAtStart: Promise<boolean>
  #waiting: Promise<boolean> | null = null

  constructor(options: KeyRotationOptions) {
    this.#options = options
    this.#wasValidAtStart = this.#isValid()
  }

  /** Call this when the key has been rejected. Resolves with whether a valid key has arrived in time. */
  awaitValidKey(): Promise<boolean> {
    this.#waiting ??= this.#wait().finally(() => (this.#waiting = null))
    return this.#waiting
  }

  async #wait(): Promise<boolean> {
    const { hasRunningCommands, time, warn } = this.#options
    if (!(await this.#wasValidAtStart)) return false
    warn(`the access key is no longer valid; waiting up to ${durationText(lateKeyMaxMs)} for a new one in its file`)
    const from = time.clock.now()
    while (!(await this.#isValid())) {
      if (elapsedMs({ from, to: time.clock.now() }) >= lateKeyMaxMs && !hasRunningCommands()) return false
      await this.#pause()
    }
    warn('the access key is valid again')
    return true
  }

  /** Probes until a node responds. A node checks the key first, so any other rejection shows that the key is valid. */
  async #isValid(): Promise<boolean> {
    for (;;) {
      try {
        await this.#options.probe()
        return true
      } catch (error) {
        const category = categoryOf(error)
        if (isKeyRejection(error) || category === 'canceled') return false
        if (category !== 'outage') return true
      }
      await this.#pause()
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#options.time.setTimer(probeEveryMs, resolve))
  }
}
