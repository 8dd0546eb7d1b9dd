// Real nodes on virtual time, each with its own access file and a service that a search calls directly. The searches of
// permissions and of limits use it, because they need every operation of the API, including backups.
import type { AccessFile } from '../../../../src/access/access-file.ts'
import type { RandomBytes } from '../../../../src/access/access-keys.ts'
import { Access } from '../../../../src/access/access.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { Caller } from '../../../../src/service/auth/authorizer.ts'
import { Service } from '../../../../src/service/service.ts'
import { createLog } from '../../../../src/telemetry/log.ts'
import type { Member } from '../../../../src/testing/member.ts'
import { Members } from '../../../../src/testing/members.ts'
import { Partitions } from '../../../../src/testing/memory-network.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import { precondition } from '../../../support/harness-error.ts'
import type { Random } from '../../../support/random.ts'
import { send } from './request.ts'
import type { Listeners, Request, Response } from './request.ts'

const log = createLog('simulation', 'silent')
/** The wall clock at virtual time 0. */
export const startsAt = Date.UTC(2030, 0)

export interface ServiceClusterOptions {
  readonly nodes: number
  readonly random: Random
  /** Null turns access control off. */
  readonly file: AccessFile | null
  readonly restored?: Restorable
}

export interface ConnectionOptions {
  /** The call uses the authentication of an earlier call with its key, as on a multiplexed or Redis connection. */
  readonly isReused?: boolean
  readonly closesAfterMs?: number | undefined
}

interface RunningService {
  readonly service: Service
  /** Each function ends an open call, as a reset connection does. */
  readonly resets: Set<() => void>
  /** The callers of the lasting connections, by their keys. */
  readonly callers: Map<string | null, Caller>
}

export class ServiceCluster implements AsyncDisposable {
  readonly time = new VirtualTime()
  /** The access file with which a node starts. */
  file: AccessFile | null
  readonly #randomBytes: RandomBytes
  readonly #partitions = new Partitions<NodeId>()
  readonly #running = new Map<NodeId, RunningService>()
  readonly #hungWrites = new Map<NodeId, (() => void)[]>()
  #members: Members | null = null

  private constructor({ file, random }: ServiceClusterOptions) {
    this.file = file
    this.#randomBytes = randomBytesFrom(random.fork('keys of the nodes'))
  }

  static async start(options: ServiceClusterOptions): Promise<ServiceCluster> {
    const cluster = new ServiceCluster(options)
    await cluster.#bootstrap(options)
    return cluster
  }

  get members(): Members {
    precondition(this.#members !== null, 'the cluster is bootstrapped')
    return this.#members
  }

  /** The pools that the running nodes count as used. Audit lines are counted per period, and not per open call. */
  get usedQuotas(): readonly string[] {
    return [...this.#running].flatMap(([id, { service }]) =>
      Object.entries(service.quotas.pools)
        .filter(([name, { total, identities }]) => name !== 'audit_lines' && (total !== 0 || identities.length > 0))
        .map(([name, { total, identities }]) => `${total} ${name} at ${id} (${identities.join(', ')})`),
    )
  }

  /** Resolves with the code `broken` if the node is down, or if the connection ends before the response. */
  call({ id }: Member, request: Request, options: Listeners & ConnectionOptions = {}): Promise<Response> {
    const { isReused = false, closesAfterMs, ...listeners } = options
    const running = this.#running.get(id)
    return new Promise((resolve) => {
      let disconnect: (() => void) | undefined
      const end = (response: Response): void => {
        running?.resets.delete(reset)
        this.time.noteActivity()
        resolve(response)
      }
      const isOpen = (): boolean => running?.resets.has(reset) === true
      const reset = (): void => {
        const isNoticed = isOpen() && this.#running.get(id) === running
        end({ code: 'broken', body: {} })
        if (isNoticed) disconnect?.()
      }
      if (running === undefined) return reset()
      running.resets.add(reset)
      if (closesAfterMs !== undefined) this.time.setTimer(closesAfterMs, reset)
      const start = (caller: Caller): void => {
        if (isOpen()) disconnect = send(running.service, caller, request, { end, ...listeners })
      }
      this.time.soon(() => {
        if (isOpen()) logIn(running, { key: request.key, isReused }, start)
      })
    })
  }

  disconnectAll(): void {
    for (const { resets } of this.#running.values()) for (const reset of resets) reset()
  }

  /** Lets time pass until the work has ended. */
  async finish<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false
    const ended = work.finally(() => (hasEnded = true))
    const [result] = await Promise.all([ended, this.time.until(() => hasEnded, 'a call has its response')])
    return result
  }

  reloadFile({ id }: Member): void {
    if (this.file !== null) this.#running.get(id)?.service.authorizer.access?.update(this.file)
  }

  /** This and the next two faults return the function that ends them. */
  isolate({ id }: Member): () => void {
    const heal = this.#partitions.cut([id])
    return () => {
      heal()
      this.members.network.flush()
    }
  }

  hangDisk({ id }: Member): () => void {
    const writes: (() => void)[] = []
    this.#hungWrites.set(id, writes)
    return () => {
      this.#hungWrites.delete(id)
      for (const complete of writes) complete()
    }
  }

  crash(member: Member): () => void {
    const running = this.#running.get(member.id)
    this.#running.delete(member.id)
    running?.service.close()
    for (const reset of running?.resets ?? []) reset()
    // Only an HTTP server would take time to close.
    void member.kill()
    return () => {
      member.start()
      this.#serve(member)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { service } of this.#running.values()) service.close()
    this.time.end()
    await this.members.remove()
  }

  readonly #wallClock = (): number => startsAt + this.time.now()

  async #bootstrap({ nodes, random, file, restored }: ServiceClusterOptions): Promise<void> {
    this.#members = await Members.bootstrap({
      nodes,
      raft: defaultRaftOptions,
      time: this.time,
      chance: createSeededRandom(random.whole(0, 2 ** 31)),
      wallClock: this.#wallClock,
      isCut: (a, b) => this.#partitions.isCut(a, b),
      depsOf: (id) => ({
        access: { readsIdentities: file !== null, configSources: () => [] },
        delayWrite: (complete) => void (this.#hungWrites.get(id)?.push(complete) ?? complete()),
        restored: restored ?? null,
        servesRedis: true,
      }),
    })
    for (const member of this.#members.all) this.#serve(member)
  }

  #serve({ id, node }: Member): void {
    precondition(node !== null, 'the member runs')
    const accessDeps = { directory: '.', now: this.#wallClock, report: () => {} }
    const service = new Service(node, {
      log,
      access: this.file === null ? undefined : new Access('require', this.file, accessDeps),
      wallClock: this.#wallClock,
      randomBytes: this.#randomBytes,
      after: (delayMs, fire) => void this.time.setTimer(delayMs, fire),
    })
    this.#running.set(id, { service, resets: new Set(), callers: new Map() })
  }
}

function logIn(
  { service: { authorizer }, callers }: RunningService,
  { key, isReused }: { readonly key: string | null; readonly isReused: boolean },
  then: (caller: Caller) => void,
): void {
  const known = isReused ? callers.get(key) : undefined
  if (known !== undefined) return then(known)
  authorizer.identify(key === null ? undefined : `Bearer ${key}`, null, (caller) => {
    if (isReused && authorizer.authenticate(caller).kind === 'proven') callers.set(key, caller)
    then(caller)
  })
}

/** Access keys enter the log, so they must be the same in every run of a seed. */
export function randomBytesFrom(random: Random): RandomBytes {
  return (size) => Buffer.from(Array.from({ length: size }, () => random.whole(0, 255)))
}
