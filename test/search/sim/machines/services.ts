// Runs the real service layer in the simulated processes. Clients with and without an identity share the nodes, so each
// process has two services: one without an access file, and one that enforces permissions. Every process loads changes of
// the access file in its own time.
import { hash } from 'node:crypto'
import { checkAccessFile } from '../../../../src/access/access-file.ts'
import type { AccessFile, IdentityEntry } from '../../../../src/access/access-file.ts'
import { createKey } from '../../../../src/access/access-keys.ts'
import { Access } from '../../../../src/access/access.ts'
import type { Caller } from '../../../../src/service/auth/authorizer.ts'
import type { EventLoop } from '../../../../src/service/core/time-slice.ts'
import { Service } from '../../../../src/service/service.ts'
import { createLog } from '../../../../src/telemetry/log.ts'
import type { TestIdentity } from '../../../../src/testing/test-identity.ts'
import type { Timeline } from '../engine/timeline.ts'
import type { Machine } from './machine.ts'
import type { SimProcess } from './process.ts'
import { precondition } from '../../../support/harness-error.ts'

/** The identity of a caller that sends no key to the service that enforces permissions. */
export const anonymous = '(anonymous)'

const log = createLog('simulation', 'silent')

type LoggedIn = (service: Service, caller: Caller) => void

export class Services {
  /** Set once the cluster may replicate its identities, after which a change of the file would have no effect. */
  isFileFinal = false
  /** Whether the services use the event loops of their processes, which they need to recognize abandoned commands. */
  usesEventLoops = false
  readonly #timeline: Timeline
  readonly #startedAt = new WeakMap<Service, number>()
  readonly #keys = new Map<string, string>()
  readonly #entries: Record<string, IdentityEntry> = {}
  /** Null until a process loads it, and again after a change. */
  #file: AccessFile | null = null
  readonly #open = new Map<SimProcess, Service>()
  readonly #enforcing = new Map<SimProcess, Service>()
  #draws = 0
  /** Keys enter the replicated log, so they must be the same in every run of a seed. */
  readonly #nextBytes = (size: number): Buffer => hash('sha256', `${this.#draws++}`, 'buffer').subarray(0, size)

  constructor(timeline: Timeline) {
    this.#timeline = timeline
  }

  /** Adds an identity with one key to the access file. */
  addIdentity(identity: string, permissions: TestIdentity): void {
    const { key, ...hashed } = createKey(this.#nextBytes)
    this.#keys.set(identity, key)
    this.#write(identity, { ...permissions, keys: [hashed] })
  }

  /** Revokes the key of an identity, or makes it valid again. */
  setRevoked(identity: string, revoked: boolean): void {
    if (this.isFileFinal) return
    const entry = this.#entries[identity]
    precondition(entry?.keys !== undefined, () => `${identity} is in the access file`)
    this.#write(identity, { ...entry, keys: entry.keys.map((key) => ({ ...key, revoked })) })
  }

  keyOf(identity: string): string | undefined {
    return this.#keys.get(identity)
  }

  /** Authenticates a caller at a running machine. Call it on that process's event loop. */
  logIn(machine: Machine, identity: string | null, then: LoggedIn): void {
    if (identity !== null) return this.logInWith(machine, this.keyOf(identity), then)
    const service = this.#serviceOf(machine, false)
    service.authorizer.identify(undefined, null, (caller) => then(service, caller))
  }

  /** Like `logIn`, at the service that enforces permissions. An unknown key waits for a read barrier. */
  logInWith(machine: Machine, key: string | undefined, then: LoggedIn): void {
    const service = this.#serviceOf(machine, true)
    service.authorizer.identify(key && `Bearer ${key}`, null, (caller) => then(service, caller))
  }

  /** When the last long stall of a service ended. A service starts with its first call, and knows of no earlier stall. */
  stallEndedAt(service: Service, { longGapEndedAt }: SimProcess): number {
    return longGapEndedAt > (this.#startedAt.get(service) ?? Infinity) ? longGapEndedAt : -Infinity
  }

  processEnded(process: SimProcess): void {
    for (const services of [this.#open, this.#enforcing]) {
      services.get(process)?.close()
      services.delete(process)
    }
  }

  #serviceOf({ node, process }: Machine, isEnforcing: boolean): Service {
    precondition(node !== null && process !== null, 'the machine is running')
    const services = isEnforcing ? this.#enforcing : this.#open
    const known = services.get(process)
    if (known !== undefined) return known
    const now = (): number => this.#timeline.now
    const access = isEnforcing ? new Access('require', this.#read(), { directory: '.', now, report() {} }) : undefined
    const service = new Service(node, {
      log,
      access,
      wallClock: now,
      randomBytes: this.#nextBytes,
      after: (ms, fire) => process.setTimer(ms, fire),
      loop: this.usesEventLoops ? loopOf(process) : undefined,
    })
    this.#startedAt.set(service, process.now())
    services.set(process, service)
    return service
  }

  #read(): AccessFile {
    return (this.#file ??= checkAccessFile({ identities: { ...this.#entries } }))
  }

  #write(identity: string, entry: IdentityEntry): void {
    this.#entries[identity] = entry
    this.#file = null
    for (const [process, { authorizer }] of this.#enforcing)
      process.arrive(() => authorizer.access?.update(this.#read()))
  }
}

function loopOf(process: SimProcess): EventLoop {
  return { now: () => process.now(), defer: (run) => process.defer(run), afterTicks: (run) => run() }
}
