// One simulated process with libuv's event loop. Each iteration fires due timers, then reads everything that has
// arrived (frames, completed writes, client requests), then runs deferred callbacks. A stall may occur between any two
// phases. Frames that arrive during a pause wait in the sockets and are read only after the timers have fired. A node
// that ignored this order would expire every session after a pause (DESIGN 7, H2, H5).
import type { Failure, Host, Report, Timer } from '../../../../src/node/host/host.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'

/** How a process's monotonic clock differs from virtual time. */
export interface ClockSkew {
  rate: number
  offset: number
}

export interface ProcessFaults {
  /** The probability of a stall after a phase of the loop, and its maximum length. */
  stallChance: number
  stallMsMax: number
}

/** Thrown from an I/O call to end the process in the middle of an operation. */
export class ProcessEnd extends Error {
  override readonly name = 'ProcessEnd'
  readonly failure: Failure | null

  constructor(failure: Failure | null) {
    super(failure?.message ?? 'crash')
    this.failure = failure
  }
}

export interface ProcessEvents {
  ended(failure: Failure | null): void
  afterTurn(): void
  report(report: Report): void
  /** Receives an uncaught error, after which the process ends. Without this handler, the error ends the simulation. */
  readonly threw?: ((error: unknown) => void) | undefined
}

interface LoopTimer {
  /** The due time on the process's own clock. */
  readonly due: number
  readonly fire: () => void
}

/** The phases of the event loop: timers, poll, and deferred callbacks. */
const phases = 3
const longGapMs = 5000

export class SimProcess implements Host {
  alive = true
  /** The number of I/O calls until a planned crash; null if none is planned. */
  crashCountdown: number | null = null
  /** When the loop last ran again after five seconds or more, on the process's own clock. */
  longGapEndedAt = -Infinity
  #ranAt = Infinity
  /** Preset values that `random` returns first. */
  readonly #presetRandoms: number[]
  readonly #wallClock: (() => number) | null
  readonly #timeline: Timeline
  readonly #random: Random
  readonly #clock: ClockSkew
  readonly #faults: ProcessFaults
  readonly #events: ProcessEvents
  #timers: LoopTimer[] = []
  #arrived: (() => void)[] = []
  #deferred: (() => void)[] = []
  #pausedUntil = 0
  /** The end of the current suspension, during which the process's clock is stopped. */
  #asleepUntil = 0
  #phase: 'idle' | 'running' = 'idle'
  #wake = Infinity
  /** The time of a timer wake-up that is already on the timeline. It stays valid when other events come first. */
  #armedAt = Infinity
  /** One closure for all wake-ups, because a simulation has millions of them. */
  readonly #awake: () => void

  constructor(deps: {
    timeline: Timeline
    random: Random
    clock: ClockSkew
    faults: ProcessFaults
    events: ProcessEvents
    drawn?: readonly number[]
    wallClock?: (() => number) | null
  }) {
    this.#wallClock = deps.wallClock ?? null
    this.#presetRandoms = [...(deps.drawn ?? [])]
    this.#timeline = deps.timeline
    this.#random = deps.random
    this.#clock = deps.clock
    this.#faults = deps.faults
    this.#events = deps.events
    this.#awake = () => {
      if (this.#armedAt === this.#timeline.now) this.#armedAt = Infinity
      // This wake-up may have been replaced by an earlier one.
      if (this.#wake === this.#timeline.now && this.#phase === 'idle') this.#iterate()
    }
  }

  // ---- the Host interface, used by the node

  now(): number {
    return this.#timeline.now * this.#clock.rate + this.#clock.offset
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const timer = { due: this.now() + delayMs, fire }
    this.#timers.push(timer)
    this.#schedule()
    return {
      cancel: () => {
        this.#drop(timer)
      },
    }
  }

  defer(run: () => void): void {
    this.#deferred.push(run)
    this.#schedule()
  }

  random(): number {
    return this.#presetRandoms.shift() ?? this.#random.next()
  }

  newDiskId(): string {
    const drawn = Array.from({ length: 4 }, () => this.#random.whole(0, 0xffffffff).toString(16).padStart(8, '0')).join(
      '',
    )
    if (this.#wallClock === null) return drawn
    return Math.floor(this.#wallClock()).toString(16).padStart(12, '0') + drawn.slice(12)
  }

  report(report: Report): void {
    this.#events.report(report)
  }

  fatal(failure: Failure): void {
    throw new ProcessEnd(failure)
  }

  // ---- controls, used by the simulation

  /** Queues a socket or disk event for the next poll phase. */
  arrive(run: () => void): void {
    if (!this.alive) return
    this.#arrived.push(run)
    this.#schedule()
  }

  /** Every simulated I/O call must call this first. It crashes the process when the crash countdown reaches zero. */
  crashPoint(): void {
    if (this.crashCountdown === null) return
    if (this.crashCountdown-- <= 0) throw new ProcessEnd(null)
  }

  /** Pauses the process, as SIGSTOP does. Nothing runs before `until`, and incoming events are queued. */
  pauseUntil(until: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, until)
  }

  /** Suspends the machine. Its monotonic clock stops, so no time has passed for the process when it wakes up. */
  suspendUntil(until: number): void {
    const since = Math.max(this.#timeline.now, this.#asleepUntil)
    // The clock is set back at once, because nothing reads it before the machine wakes up.
    this.#clock.offset -= Math.max(0, until - since) * this.#clock.rate
    this.#asleepUntil = Math.max(since, until)
    this.pauseUntil(until)
  }

  /** SIGCONT, or the machine wakes up early. */
  resume(): void {
    const { now } = this.#timeline
    this.#clock.offset += Math.max(0, this.#asleepUntil - now) * this.#clock.rate
    this.#asleepUntil = Math.min(this.#asleepUntil, now)
    this.#pausedUntil = now
    this.#schedule()
  }

  get isPaused(): boolean {
    return this.#timeline.now < this.#pausedUntil
  }

  /** Ends the process from outside: SIGKILL, or a power cut. */
  kill(): void {
    this.#end(null)
  }

  /** Runs `begin` as the first thing that the process does. */
  begin(begin: () => void): void {
    this.#guard(begin)
    this.#schedule()
  }

  #schedule(): void {
    if (!this.alive || this.#phase === 'running') return
    const { now } = this.#timeline
    const soon = this.#arrived.length > 0 || this.#deferred.length > 0
    const at = Math.max(this.#pausedUntil, soon ? now + 0.02 : this.#nextTimerAt())
    if (at >= this.#wake || at === Infinity) return
    this.#wake = at
    if (!soon && at === this.#armedAt) return
    if (!soon) this.#armedAt = at
    this.#timeline.at(at, this.#awake)
  }

  #nextTimerAt(): number {
    let due = Infinity
    for (const timer of this.#timers) due = Math.min(due, timer.due)
    return Math.max(this.#timeline.now, (due - this.#clock.offset) / this.#clock.rate)
  }

  #iterate(): void {
    this.#wake = Infinity
    if (!this.alive) return
    if (this.isPaused) return this.#schedule()
    this.#phase = 'running'
    this.#runPhases(0)
  }

  /** Runs the phases of the loop from the given one on, with an occasional stall after one of them. */
  #runPhases(first: number): void {
    const { stallChance, stallMsMax } = this.#faults
    for (let phase = first; phase < phases && this.alive; phase++) {
      this.#guarded(phase)
      if (this.alive && stallChance > 0 && this.#random.chance(stallChance)) {
        this.pauseUntil(this.#timeline.now + Math.min(stallMsMax, this.#random.exponential(stallMsMax / 4)))
      }
      if (this.isPaused && this.alive) return this.#resumeLater(phase + 1)
    }
    this.#phase = 'idle'
    this.#schedule()
  }

  /** Resumes the loop after the pause, which may be prolonged meanwhile. */
  #resumeLater(phase: number): void {
    this.#timeline.at(this.#pausedUntil, () => {
      if (this.isPaused && this.alive) this.#resumeLater(phase)
      else this.#runPhases(phase)
    })
  }

  #guarded(phase: number): void {
    const now = this.now()
    if (now - this.#ranAt >= longGapMs) this.longGapEndedAt = now
    this.#ranAt = now
    try {
      if (phase === 0) this.#fireTimers()
      else if (phase === 1) this.#poll()
      else this.#check()
    } catch (error) {
      this.#endedBy(error)
    }
  }

  #fireTimers(): void {
    const limit = this.now() + 1e-6
    if (!this.#timers.some((timer) => timer.due <= limit)) return
    const due = this.#timers.filter((timer) => timer.due <= limit).sort((a, b) => a.due - b.due)
    // An earlier timer's callback may have canceled this timer.
    for (const timer of due) if (this.#drop(timer)) timer.fire()
  }

  /** Removes a timer, and returns whether it was still pending. */
  #drop(timer: LoopTimer): boolean {
    const place = this.#timers.indexOf(timer)
    if (place < 0) return false
    this.#timers.splice(place, 1)
    return true
  }

  #poll(): void {
    // Events that arrive during this phase wait for the next iteration.
    const arrived = this.#arrived
    if (arrived.length > 0) this.#arrived = []
    for (const run of arrived) run()
  }

  #check(): void {
    const deferred = this.#deferred
    // The node runs its turns as deferred callbacks. Without one it has only seen a write complete, which is no turn.
    if (deferred.length === 0) return
    this.#deferred = []
    for (const run of deferred) run()
    this.#events.afterTurn()
  }

  #guard(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.#endedBy(error)
    }
  }

  #endedBy(error: unknown): void {
    if (error instanceof ProcessEnd) return this.#end(error.failure)
    if (this.#events.threw === undefined) throw error
    this.#events.threw(error)
    this.#end(null)
  }

  #end(failure: Failure | null): void {
    if (!this.alive) return
    this.alive = false
    this.#timers = []
    this.#arrived = []
    this.#deferred = []
    this.#events.ended(failure)
  }
}
